"""The script that logs out dead pods reads the tokens of a real Consul. The scenario `access` adds Kubernetes."""

import json
import time
from base64 import urlsafe_b64encode
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from consul_cluster.resources.consul.acl_tokens import LOGIN_DESCRIPTION
from consul_cluster.resources.jobs import SCRIPTS
from tests.support.dev_agent import DevAgent, dev_agent
from tests.support.image import functions_of

LOGINS = ["sh", "-c", functions_of(SCRIPTS / "log_out.sh") + "logins"]
KEY = rsa.generate_private_key(65537, 2048)


def log_in(agent: DevAgent, method: str, description: str, **meta: str) -> str:
    """Log in by an auth method that needs no Kubernetes. Return the token's accessor ID."""

    def encoded(part: bytes) -> bytes:
        return urlsafe_b64encode(part).rstrip(b"=")

    public = KEY.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    config = {"JWTValidationPubKeys": [public.decode()]}
    agent.api.put(f"acl/auth-method/{method}", json={"Type": "jwt", "Description": description, "Config": config})
    agent.api.put("acl/binding-rule", json={"AuthMethod": method, "BindType": "service", "BindName": "web"})
    signed = b".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "RS256"}, {"exp": time.time() + 99}))
    bearer = signed + b"." + encoded(KEY.sign(signed, padding.PKCS1v15(), hashes.SHA256()))
    login = {"AuthMethod": method, "BearerToken": bearer.decode(), "Meta": meta}
    return agent.api.post("acl/login", json=login, headers={"X-Consul-Token": ""}).json()["AccessorID"]


@pytest.mark.parametrize("zone", ["UTC", "Asia/Kolkata", "America/St_Johns"])
def test_only_logins_that_name_a_pod_count_with_their_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, zone: str
) -> None:
    monkeypatch.setenv("TZ", zone)
    with dev_agent(tmp_path) as agent:
        token = {"CONSUL_HTTP_TOKEN_FILE": str(tmp_path / "management" / "token")}
        environment = token | {"LOGIN_DESCRIPTION": LOGIN_DESCRIPTION}
        assert agent.run(LOGINS, environment) == (0, "[]\n")
        own = log_in(agent, "shop_web", LOGIN_DESCRIPTION, pod="web-0", team="a")
        for meta in ({}, {"team": "a"}, *({"pod": name} for name in ("shop/web-0", "a\nurl = b", "", "a" * 254))):
            log_in(agent, "shop_", LOGIN_DESCRIPTION, **meta)
        log_in(agent, "of_others", "", pod="web-1")
        assert agent.api.get(f"acl/token/{own}").json()["CreateTime"].endswith("Z") is (zone == "UTC")
        code, printed = agent.run(LOGINS, environment)
    created = pytest.approx(time.time(), abs=120)
    assert (code, json.loads(printed)) == (0, [{"id": own, "namespace": "shop", "pod": "web-0", "created": created}])

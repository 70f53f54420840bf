"""`pulumi up --stack dev` in a new clone, with the committed settings and program."""

import ssl

import httpx

from tests.support.consul import wait_for
from tools import toolchain


def test_the_cluster_answers_without_an_edit(clone, consul):
    consul.wait_healthy(servers=3, clients=3)
    consul.consul("kv", "put", "greeting", "hello", pod="consul-client-0")
    assert consul.consul("kv", "get", "greeting") == "hello\n"
    assert clone.outputs()["image"] == toolchain.CONSUL_IMAGE
    # Pulumi itself notes the salt of the user's passphrase.
    assert [line.split(":")[0] for line in clone.changed_lines()] == ["+encryptionsalt"]


def test_the_ingress_serves_the_ui_and_its_api(cluster, clone):
    outputs = clone.outputs()
    host = httpx.URL(outputs["uiUrl"]).host
    trusted = ssl.create_default_context(cadata=outputs["caCertificate"])
    # Not the port of the URL, which the user's own local Kubernetes may have.
    address = f"https://127.0.0.1:{cluster.https_port}"
    with httpx.Client(base_url=address, headers={"Host": host}, verify=trusted, timeout=5) as client:
        wait_for("the UI", lambda: "<title>Consul" in client.get("/ui/", extensions={"sni_hostname": host}).text)
        assert ":8300" in client.get("/v1/status/leader", extensions={"sni_hostname": host}).text

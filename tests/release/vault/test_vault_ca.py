"""Vault as the CA of the mesh, by docs/how-to/addons/vault-ca.md. Each test continues where the last one has ended.

This Vault stores its data in the same Consul, which is the hardest case.
"""

import json
import re
import time
from datetime import datetime

import pytest

from consul_cluster.addons.catalog.names import RUN_DIR
from consul_cluster.addons.vault_ca import SCRIPTS
from consul_cluster.addons.vault_ca.settings import VaultCa
from consul_cluster.addons.vault_ca.vault_access import check_environment, trust
from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.kubernetes.scripts import read_program
from tests.support.add_ons import added
from tests.support.applications import account, application
from tests.support.consul import Consul, server_names, wait_for
from tests.support.gateways import tls_secret
from tests.support.mesh import (
    CURL,
    envoy_metrics,
    no_call_fails,
    one_of,
    roll_out,
    settings_of,
    wait_for_answers,
)
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, running
from tests.support.program_pages import Page
from tests.support.program_pods import apply, named
from tests.support.stack import PROJECT_DIR
from tools import toolchain

PAGE = PROJECT_DIR / "docs/how-to/addons/vault-ca.md"
AUTH, ROLE, POLICY, ROOT, INTERMEDIATE, _, _ = re.findall("```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)

HOST = "vault-active.vault.svc"
TLS = tls_secret("tls", HOST)
VAULT_CA = settings_of(PAGE.name)["vaultCa"] | {"caCertificate": TLS["stringData"]["ca.crt"]}
NAMING = Naming("consul", "consul")


class Vault:
    """One Vault in the namespace `vault`, with the configuration of docs/how-to/programs/vault.md, and TLS."""

    def __init__(self, stack):
        self.namespace, outputs = Consul(stack.kubeconfig, "vault"), stack.outputs()
        files = 'tls_cert_file = "/tls/tls.crt"\ntls_key_file = "/tls/tls.key"'
        config = Page("vault").files["vault.hcl"].replace("tls_disable = true", files)
        volumes = {
            "/consul": {"secret": {"secretName": "consul"}},
            "/tls": {"secret": {"secretName": "tls"}},
            "/config": {"configMap": {"name": "config"}},
            "/usr/bin/vault": {"hostPath": {"path": str(toolchain.part_folder("vault") / "bin/vault")}},
        }
        variables = {
            "CONSUL_HTTP_TOKEN_FILE": "/consul/token",
            "VAULT_API_ADDR": f"https://{HOST}:8200",
            "VAULT_ADDR": "https://127.0.0.1:8200",
            "VAULT_TLS_SERVER_NAME": HOST,
            "VAULT_CACERT": "/tls/ca.crt",
            "HOME": "/",
        }
        command = ["vault", "server", "-config=/config/vault.hcl"]
        self.pod = pod("vault", command, labels={"app": "vault"}, env=variables, volumes=volumes)
        self.pod["spec"] |= {"serviceAccountName": "vault", "automountServiceAccountToken": True}
        secret = {"ca.pem": outputs["caCertificate"], "token": outputs["accessTokens"]["vault"]}
        service = named("Service", "vault-active", spec={"selector": {"app": "vault"}, "ports": [{"port": 8200}]})
        objects = [
            named("Secret", "consul", stringData=secret),
            named("ConfigMap", "config", data={"vault.hcl": config}),
        ]
        apply(self.namespace, named("Namespace", "vault"), account("vault"), TLS, *objects, service, self.pod)
        reviewer = ("--clusterrole=system:auth-delegator", "--serviceaccount=vault:vault")
        self.namespace.kubectl("create", "clusterrolebinding", "vault", *reviewer)
        init = ("vault", "operator", "init", "-key-shares=1", "-key-threshold=1", "-format=json")
        self._keys = json.loads(wait_for("Vault", lambda: self.namespace.run("vault", *init), 120))
        self.unseal()

    def run(self, script):
        with_token = f"read -r VAULT_TOKEN; export VAULT_TOKEN\n{script}"
        return self.namespace.run("vault", "sh", "-ec", with_token, stdin=f"{self._keys['root_token']}\n")

    def unseal(self):
        command, key = ("vault", "write", "sys/unseal", "key=-"), self._keys["unseal_keys_b64"][0]
        wait_for("Vault", lambda: self.namespace.run("vault", *command, stdin=key), 300)
        wait_for("an active Vault", lambda: self.run("vault secrets list"), 180)

    def restart(self):
        self.namespace.kubectl("delete", "pod", "vault")
        apply(self.namespace, self.pod)
        self.unseal()


@pytest.fixture(scope="module")
def vault(stack):
    return Vault(stack)


def use(stack, **changes):
    stack.configure(stack.settings | {"vaultCa": VAULT_CA | changes})


def without_vault(stack):
    return {key: value for key, value in stack.settings.items() if key != "vaultCa"}


def provider(consul):
    return consul.api("connect/ca/configuration")["Provider"]


def wait_for_certificate_of(issuer, mesh):
    """Wait until `store` presents a certificate whose chain names this issuer. The request then fails."""

    def issuers():
        url = f"https://{one_of(mesh, 'store')['status']['podIP']}:20000"
        printed = mesh.run("caller", *CURL, "--insecure", "--write-out", "%{certs}", url, check=False)
        found = re.findall("^Issuer:(.*)", printed, re.MULTILINE)
        # The first of several further certificates is that in which the old CA has signed the new root.
        assert re.search(issuer, found[-1] if ".vault." in found[0] else found[0]), found
        return found

    wait_for(f"a certificate of {issuer}", issuers, 120)


def status(stack):
    return " ".join(consul_cluster(stack, "status", stack.name, check=None).split())


def elect_another(consul):
    """A new leader tries Vault at once."""
    consul.lead(min(server_names(3) - {consul.leader()}))


def check_new_pods_join(mesh):
    """Check that Consul signs certificates, which it tries again at most 256 s after it has failed."""
    name = f"new-{int(time.time())}"
    apply(mesh, account(name), application(name, IDLE, mesh="true"))
    mesh.kubectl("wait", "--for=condition=Ready", "--timeout=330s", f"pod/{name}", timeout=340)
    mesh.kubectl("delete", "pod", name, "--wait=false")
    wait_for_answers(mesh)


def test_an_update_without_a_role_prints_the_role_and_the_policy(stack, consul, vault):
    agents = consul.uids()
    vault.run(AUTH)
    use(stack)
    printed = stack.refused()
    assert "Vault refuses the login at auth/kubernetes with the role consul" in printed
    assert ROLE.strip() in printed
    assert " ".join(POLICY.splitlines()[1:-1]) in printed
    assert (consul.uids(), provider(consul)) == (agents, "consul")


def test_the_check_names_each_step_that_is_missing(consul, vault):
    def check(**changes):
        wanted = VaultCa.model_validate(VAULT_CA | changes)
        variables = check_environment(NAMING, wanted) | trust(wanted) | {"TIMEOUT": "0"}
        arguments = [f"{name}={value}" for name, value in variables.items()]
        program = read_program(SCRIPTS / "check_vault.sh")
        printed = consul.run("check", "env", *arguments, "sh", "-c", program, check=False)
        assert not re.search(r"hvs\.|eyJ", printed), "a token"
        return printed

    servers = {"CONSUL_HTTP_ADDR": "https://consul.consul.svc:8501", "CONSUL_CACERT": "/tls/ca.pem"}
    volumes = {"/tls": {"secret": {"secretName": "consul"}}}
    made = pod("check", IDLE, labels=NAMING.workload_labels("consul-vault-check"), env=servers, volumes=volumes)
    made["spec"] |= {"serviceAccountName": "consul", "automountServiceAccountToken": True}
    with running(consul, made):
        wait_for("NetworkPolicy", lambda: "is not trusted" in check(caCertificate=""))
        assert "does not answer" in check(address="https://none.vault.svc:8200")
        assert "refuses the login at auth/other" in check(authPath="other")
        vault.run(ROLE + re.sub(".*sign-self-issued.*\n", "", POLICY))
        assert "(consul, default) do not allow enough at connect-root/root/sign-self-issued." in check()
        vault.run(POLICY)
        assert ROOT in check()
        vault.run(ROOT.replace(" ttl=87600h", " ttl=71h"))
        assert "cannot sign certificates of 72 h" in check()
        vault.run(f"vault secrets disable connect-root\n{ROOT}")
        assert INTERMEDIATE in check()
        vault.run(INTERMEDIATE)
        assert check() == ""
        vault.run(POLICY.replace("\nEOF", '\npath "connect-dc1/sign/*" { capabilities = ["deny"] }\nEOF'))
        assert "do not allow enough at connect-dc1/sign/leaf-cert." in check()
        vault.run(f"{POLICY}vault write auth/kubernetes/role/consul token_num_uses=50")
        assert "limits the uses of a token" in check()
        vault.run("vault write auth/kubernetes/role/consul token_num_uses=0")
        other = "spiffe://11111111-2222-3333-4444-555555555555.consul"
        vault.run(f"vault write connect-dc1/root/generate/internal common_name=other uri_sans={other}")
        assert f"is not this cluster's: it is for {other}" in (printed := check())
        assert "secrets disable" not in printed
        vault.run(f"vault secrets disable connect-dc1\n{INTERMEDIATE}")


def test_a_move_to_a_vault_that_cannot_sign_is_taken_back(stack, consul, mesh, vault):
    # The intermediate CA would end before its first certificate. The servers may not read this limit.
    vault.run("vault secrets tune -max-lease-ttl=24h -default-lease-ttl=24h connect-root")
    with no_call_fails(mesh):
        printed = stack.refused()
        assert "The new CA of the mesh signs no certificate" in printed
        assert "The mesh has its old CA again" in printed
        check_new_pods_join(mesh)
    assert provider(consul) == "consul"
    vault.run("vault secrets tune -max-lease-ttl=87600h connect-root")


def test_the_mesh_moves_to_vault_without_a_failed_request(stack, consul, mesh):
    with no_call_fails(mesh):
        stack.up()
        wait_for_certificate_of("CN ?= ?Consul$", mesh)
        roll_out(mesh)
    assert provider(consul) == "vault"
    assert not re.search(r"hvs\.\w{20}", stack.pulumi("stack", "export", "--show-secrets").stdout)
    assert "Token" not in consul.api("connect/ca/configuration")["Config"]
    stack.preview("--expect-no-changes")
    wait_for("no problems", lambda: "No problems" in status(stack), 120)


def test_the_alert_reads_a_metric_that_proxies_have(stack, mesh):
    (alert,) = [each for each in added(Settings(**stack.settings)).alerts if "Vault" in str(each)]
    ((metric, name),) = re.findall(r'(envoy_\w+){envoy_tls_certificate=~"(.*?)"', alert["expr"])
    found = re.findall(
        f'^{metric}{{envoy_tls_certificate="({name})",.* ([0-9]+)$', envoy_metrics(mesh, "caller"), re.MULTILINE
    )
    # `caller` has had a certificate of the built-in CA, whose series must be gone.
    admin = ("--container=consul-register", "--", *CURL, "--unix-socket", f"{RUN_DIR}/admin.sock", "envoy/certs")
    chains = (each["cert_chain"] for each in json.loads(mesh.kubectl("exec", "caller", *admin))["certificates"])
    ends = {datetime.fromisoformat(leaf["expiration_time"]).timestamp() for chain in chains for leaf in chain}
    assert [int(end) for _, end in found] == [max(ends)]


def test_the_cluster_works_while_vault_is_sealed(stack, consul, mesh, vault):
    vault.run("vault operator seal")
    with no_call_fails(mesh):
        consul.kubectl("delete", "pod", consul.leader(), "consul-client-0")
        consul.wait_healthy(clients=2)
        consul.consul("kv", "put", "while/sealed", "works", pod="consul-client-0")
        assert consul.api("kv/while/sealed?consistent")
        assert consul.run("consul-client-0", "sh", "-c", "nslookup -port=8600 consul.service.consul 127.0.0.1")
    hours = re.search(r"is sealed\. .* (\d) of \1 proxies have answered, .* expires in ([0-9.]+) h", status(stack))
    assert hours, status(stack)
    assert 71 < float(hours[2]) <= 72
    vault.unseal()
    check_new_pods_join(mesh)
    wait_for("no problems", lambda: "No problems" in status(stack), 300)


def test_a_leader_that_cannot_sign_is_reported_and_recovers(stack, consul, vault):
    vault.run(f"vault secrets disable connect-dc1\n{INTERMEDIATE}")
    assert "Vault is ready, but the leader cannot sign a certificate" in status(stack)
    assert "unknown role" in consul.kubectl("logs", consul.leader())
    elect_another(consul)
    wait_for("a new intermediate CA", lambda: "No problems" in status(stack))


def test_a_snapshot_is_restored(stack, consul, mesh, vault, tmp_path):
    consul_cluster(stack, "snapshot", stack.name, tmp_path / "vault.snap")
    consul_cluster(stack, "restore", stack.name, tmp_path / "vault.snap", "--yes")
    vault.restart()
    elect_another(consul)
    check_new_pods_join(mesh)
    assert provider(consul) == "vault"


def test_the_mesh_moves_back_without_a_failed_request(stack, consul, mesh):
    plain = without_vault(stack)
    with stack.configured(plain):
        assert "Vault is still the CA of the mesh" in stack.refused()
    with no_call_fails(mesh):
        stack.configure(stack.settings | {"vaultCa": stack.settings["vaultCa"] | {"enabled": False}})
        stack.up()
        wait_for_certificate_of(r"\.consul\.ca\.", mesh)
        stack.configure(plain)
        stack.up()
    assert provider(consul) == "consul"

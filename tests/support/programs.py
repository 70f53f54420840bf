"""The programs of docs/how-to/programs, with what their pages leave to the reader, and the application they find."""

import json
import secrets
from collections.abc import Mapping
from typing import Any

import yaml

from tests.support.applications import account, application, instances
from tests.support.consul import Consul, wait_for
from tests.support.program_pages import PAGES, Page
from tests.support.program_pods import Program, apply, named
from tools import toolchain

WEB_NAMESPACE = "shop"
GREETING = "config/application/greeting"

# Both updates wait until a test writes to the pipe /data/go-on.
_TERRAFORM_FILE = """
resource "terraform_data" "slow" {
  triggers_replace = timestamp()
  provisioner "local-exec" { command = "cat go-on" }
}
"""
_PULUMI_FILE = "{ name: shop, runtime: yaml, outputs: { read: { 'fn::readFile': /data/go-on } } }"


def programs() -> dict[str, Program]:
    """Return the programs that run in pods, by the names of their pages."""
    passwords = {f"PATRONI_{user}_PASSWORD": secrets.token_hex() for user in ("SUPERUSER", "REPLICATION")}
    pulumi = ":".join(str(toolchain.part_folder(part) / "bin") for part in ("pulumi", "language-yaml"))
    made = (
        Program(Page("prometheus")),
        Program(Page("vault"), 2, env={"VAULT_ADDR": "http://localhost:8200"}),
        Program(Page("patroni"), 2, env=passwords),
        Program(Page("consul-template")),
        Program(Page("traefik")),
        Program(Page("haproxy")),
        Program(Page("nginx"), before="mkdir -p var/tmp/nginx"),  # where this build keeps its buffers
        Program(Page("nomad")),
        Program(Page("spring"), env={"JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}),
        Program(Page("python"), 2),
        Program(Page("go"), 2),
        Program(
            Page("terraform"),
            env={"CHECKPOINT_DISABLE": "1"},
            files={"main.tf": _TERRAFORM_FILE},
            before="cp /config/*.tf .; mkfifo go-on",
            on_demand=True,
        ),
        Program(
            Page("pulumi"),
            env={
                "PATH": f"/bin:/usr/bin:{pulumi}",
                "PULUMI_BACKEND_URL": "file:///data",
                "PULUMI_CONFIG_PASSPHRASE": "test",
                "PULUMI_SKIP_UPDATE_CHECK": "true",
                "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION": "true",
                "USER": "consul",
            },
            files={"Pulumi.yaml": _PULUMI_FILE},
            before="cp /config/Pulumi.yaml .; pulumi stack init shop; mkfifo go-on",
            on_demand=True,
        ),
    )
    return {program.page.name: program for program in made}


def start_all(consul: Consul, outputs: Mapping[str, Any], running: Mapping[str, Program]) -> None:
    """Start the programs, and do what their pages ask for after the start."""
    for program in running.values():
        program.start(consul, outputs)
    nomad = running["nomad"]
    wait_for("job in Nomad", lambda: nomad.shell(consul, nomad.page.block("Run a job", "sh")), 240)
    unseal(consul, running["vault"])


def unseal(consul: Consul, vault: Program) -> None:
    """Initialize Vault, unseal each pod, and leave the root token where the command `vault` finds it."""
    for number in range(vault.replicas):
        wait_for(
            "Vault",
            lambda number=number: vault.shell(consul, "curl -sSf localhost:8200/v1/sys/seal-status", number),
            240,
        )
    keys = json.loads(vault.shell(consul, "vault operator init -key-shares=1 -key-threshold=1 -format=json"))
    for number in range(vault.replicas):
        vault.shell(consul, "vault write sys/unseal key=-", number, stdin=keys["unseal_keys_b64"][0])
        vault.shell(consul, "cat >.vault-token", number, stdin=keys["root_token"])
    wait_for("active Vault", lambda: vault.shell(consul, "vault secrets enable kv"))


def replace_web(consul: Consul, name: str) -> str:
    """Make a new pod the only instance of `web`, with the annotations of all pages; return its address and port.

    The pod answers with its name.
    """
    shop = Consul(consul.kubeconfig, WEB_NAMESPACE)
    asked = [
        yaml.safe_load(page.files["web.yaml"])["metadata"]["annotations"] for page in PAGES if "web.yaml" in page.files
    ]
    (port,) = {each["consul-cluster/port"] for each in asked}
    tags = ", ".join(each["consul-cluster/tags"] for each in asked)
    serve = f"hostname >/tmp/index.html; trap exit TERM; httpd -f -p {port} -h /tmp & wait"
    web = application("web", ["sh", "-c", serve], port=port, tags=tags)
    web["metadata"]["name"] = name
    apply(shop, named("Namespace", WEB_NAMESPACE), account("web"), web)

    def pods() -> set[str]:
        return {each["Service"]["Meta"]["pod-name"] for each in instances(consul, "web")}

    wait_for("new instance", lambda: name in pods(), 120)
    shop.kubectl("delete", "pods", f"--field-selector=metadata.name!={name}", "--wait=false")
    wait_for("end of the old instance", lambda: pods() == {name})
    return f"{shop.address(name)}:{port}"

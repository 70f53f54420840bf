"""Run the programs of docs/how-to/programs in pods, as their pages say.

The pods run Consul's image, and mount the toolchain's parts from the node, so no program needs an image of its own.
"""

import json
import platform
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import yaml

from tests.support.applications import account
from tests.support.consul import Consul
from tests.support.pods import pod
from tests.support.program_pages import Page
from tools import toolchain
from tools.toolchain.consul_archive import GID, UID

_PARTS = ("conda-programs", "haproxy", "patroni", "spring-cloud-consul", "prometheus", "consul-template", "go-library")


@dataclass(frozen=True)
class Program:
    """The pods of a page. They are named like the page, with a number."""

    page: Page
    replicas: int = 1
    env: Mapping[str, str] = field(default_factory=dict[str, str])
    files: Mapping[str, str] = field(default_factory=dict[str, str])
    """Files in /config that the page leaves to the reader."""
    before: str = ""
    """Commands that the page leaves to the reader."""
    on_demand: bool = False
    """Whether the program ends by itself, so that tests start it each time."""

    @property
    def pods(self) -> list[str]:
        return [f"{self.page.name}-{number}" for number in range(self.replicas)]

    def namespace(self, consul: Consul) -> Consul:
        (name,) = self.page.settings["clientNamespaces"]
        return Consul(consul.kubeconfig, name)

    def shell(
        self, consul: Consul, script: str, number: int = 0, *, check: bool = True, stdin: str | None = None
    ) -> str:
        """Run a script in a pod, in /data, and return what it prints."""
        command = ("sh", "-ec", f"cd /data\n{script}")
        return self.namespace(consul).run(self.pods[number], *command, check=check, stdin=stdin)

    def check(self, consul: Consul, number: int = 0, *, check: bool = True) -> str:
        """Run the commands of the page's section *Check it*, and return what they print."""
        return self.shell(consul, self.page.block("Check it", "sh"), number, check=check)

    def start(self, consul: Consul, outputs: Mapping[str, Any]) -> None:
        """Create the namespace with the Secret `consul`, the page's files, and the pods."""
        namespace = self.namespace(consul)
        secret = {"ca.pem": outputs["caCertificate"]}
        for name in self.page.settings.get("accessTokens", {}):
            secret["token"] = outputs["accessTokens"][name]
        additions = yaml.safe_load(self.page.files.get("pod.yaml", "{ metadata: {}, spec: {} }"))
        apply(
            namespace,
            named("Namespace", namespace.namespace),
            named("Secret", "consul", stringData=secret),
            named("ConfigMap", "config", data=self.page.files | self.files),
            account(additions["spec"].get("serviceAccountName", "default")),
            *(self._pod(name, additions) for name in self.pods),
        )

    def _pod(self, name: str, additions: Mapping[str, Any]) -> dict[str, Any]:
        run = "sleep infinity" if self.on_demand else self.page.block("Run it", "sh")
        parts = str(toolchain.part_folder("curl").parent)
        volumes = {
            "/consul": {"secret": {"secretName": "consul"}},
            "/config": {"configMap": {"name": "config"}},
            "/data": {"emptyDir": {}},
            "/root": {"emptyDir": {}},  # the parts may be below it, and only root may enter that of the image
            parts: {"hostPath": {"path": parts}},
        }
        made = pod(name, ["sh", "-ec", f"cd /data\n{self.before}\n{run}"], env=_env() | self.env, volumes=volumes)
        (container,) = made["spec"]["containers"]
        container["volumeMounts"][-1]["readOnly"] = True
        container["env"].append({"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}})
        # Without a request, a program can starve on a busy node, so that its check times out.
        container["resources"] = {"requests": {"cpu": "100m"}}
        # PostgreSQL needs a user with a name.
        made["spec"]["securityContext"] = {"runAsUser": UID, "runAsGroup": GID}
        # A program that ends must fail the tests.
        made["spec"] |= {"restartPolicy": "Never"} | additions["spec"]
        made["metadata"] |= additions["metadata"]
        return made


def _env() -> dict[str, str]:
    """Return the variables with which a pod finds the toolchain's programs and libraries."""
    folders = {name: toolchain.part_folder(name) for name in (*_PARTS, "curl")}
    programs = [f"{folders[name]}/bin" for name in _PARTS]
    # The image has only those libraries of the C library that curl needs. The part `curl` has them all.
    libraries = (
        f"{folders[name]}/root/{place}/{platform.machine()}-linux-gnu"
        for name in ("curl", "haproxy")
        for place in ("lib", "usr/lib")
    )
    return {
        "PATH": ":".join(("/bin", "/usr/bin", "/usr/sbin", *programs)),
        "LD_LIBRARY_PATH": ":".join(libraries),
        "PYTHONPATH": str(folders["patroni"]),
        "CLASSPATH": f"{folders['spring-cloud-consul']}/lib/*",
        "HOME": "/data",
    }


def named(kind: str, name: str, **content: object) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **content}


def apply(namespace: Consul, *objects: dict[str, Any]) -> None:
    manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    namespace.kubectl("apply", "--server-side", "--filename=-", stdin=manifest)

"""Neither its own stack nor another one destroys production by mistake, and its web UI is not exposed."""

import ssl
import subprocess
from collections.abc import Generator
from contextlib import closing, contextmanager
from http import HTTPStatus
from http.client import HTTPSConnection

from tests.support.stack import Stack
from tools import toolchain

PROTECTED = [
    "kubernetes:core/v1:Namespace::consul",
    "kubernetes:apps/v1:StatefulSet::consul",
    "kubernetes:apps/v1:StatefulSet::consul-client",
    "tls:index/privateKey:PrivateKey::consul-ca",
    "pulumi:index:Stash::consul-healthy",
]


def test_protected_resources_are_neither_replaced_nor_destroyed(stack):
    state = stack.state.read_bytes()
    protected = {resource["urn"] for resource in stack.deployment() if resource.get("protect")}
    assert not [resource for resource in PROTECTED if not any(urn.endswith(resource) for urn in protected)]
    assert "marked for protection" in stack.preview("--replace", "**StatefulSet::consul", check=False)
    assert "preview failed" in stack.pulumi("destroy", "--yes", check=False).stdout
    unchanged = stack.state.read_bytes() == state
    assert unchanged


def test_another_stack_in_the_wrong_context_harms_nothing(readme, stack, consul):
    """The README's stack has the state of a cluster with the same names, which this Kubernetes no longer has."""
    agents = consul.uids()
    # The first refresh records the objects of this cluster in the other stack's state.
    for _ in range(2):
        assert "does not belong to this stack" in readme.refused("--refresh")
    readme.pulumi("state", "unprotect", "--all", "--yes")
    destroyed = readme.pulumi("destroy", "--yes", "--skip-preview", "--continue-on-error", check=False)
    assert "The production cluster consul is locked" in " ".join(destroyed.stdout.split())
    stack.preview("--expect-no-changes")
    assert consul.uids() == agents


@contextmanager
def forwarded(stack: Stack, namespace: str) -> Generator[int]:
    """Forward a free port of the loopback to the UI's Service, as in the manual, and yield the port."""
    command = [str(toolchain.binary("kubectl")), "--kubeconfig", str(stack.kubeconfig), "--namespace", namespace]
    forwarding = subprocess.Popen(
        [*command, "port-forward", "service/consul-ui", ":8501"], stdout=subprocess.PIPE, text=True
    )
    try:
        assert forwarding.stdout
        yield int(forwarding.stdout.readline().partition("127.0.0.1:")[2].split()[0])
    finally:
        forwarding.terminate()
        forwarding.wait(timeout=10)


def test_the_ui_is_only_reachable_by_a_forwarded_port(stack, consul):
    outputs = stack.outputs()
    assert "uiUrl" not in outputs
    assert consul.objects("ingresses") == []
    assert {service["spec"]["type"] for service in consul.objects("services")} == {"ClusterIP"}
    context = ssl.create_default_context(cadata=outputs["caCertificate"])
    with (
        forwarded(stack, consul.namespace) as port,
        closing(HTTPSConnection("localhost", port, timeout=30, context=context)) as ui,
    ):
        ui.request("GET", "/ui/")
        assert ui.getresponse().status == HTTPStatus.OK
    # Other namespaces may call the clients, which have no UI.
    status = ("curl", "-sk", "-o", "/dev/null", "-w", "%{http_code}", "https://localhost:8501/ui/")
    assert consul.run("consul-client-0", *status) == "404"

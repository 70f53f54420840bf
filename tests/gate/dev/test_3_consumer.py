"""The project examples/consumer, and what the token of a service allows."""

import json
import re
from collections.abc import Iterator

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain


@pytest.fixture(scope="module")
def consumer(stack: Stack, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield the stack of the running application."""
    stack.configure(stack.settings | {"clientNamespaces": ["web"], "registerPods": True, "serviceTokens": ["web"]})
    stack.up()
    folder, project = tmp_path_factory.mktemp("consumer"), PROJECT_DIR / "examples" / "consumer"
    own = Stack(folder, "web", kubeconfig=stack.kubeconfig, project=project, backend=stack.backend)
    own.configure({"consulStack": f"organization/consul-cluster/{stack.name}", "image": toolchain.CONSUL_IMAGE})
    own.up()
    yield own
    if own.deployment():
        own.pulumi("destroy", "--yes", "--skip-preview")


def test_dns_has_the_healthy_instances(consumer: Stack) -> None:
    web, outputs = Consul(consumer.kubeconfig, "web"), consumer.outputs()
    addresses = {pod["metadata"]["name"]: pod["status"]["podIP"] for pod in web.objects("pods")}
    first, *others = addresses
    assert len(others) == 2

    def found() -> set[str]:
        answer = web.run(first, "nslookup", outputs["host"], outputs["dnsAddress"])
        return {*re.findall(r"Name:.*\nAddress: (\S+)", answer)}

    web.run(first, "sh", "-c", "rm /tmp/health")
    wait_for("healthy instances", lambda: found() == {addresses[name] for name in others})
    web.run(first, "sh", "-c", "touch /tmp/health")
    wait_for("all instances", lambda: found() == {*addresses.values()})
    consumer.preview("--expect-no-changes")


def test_a_token_is_required_and_allows_only_its_service(consumer: Stack, stack: Stack) -> None:
    web, outputs = Consul(consumer.kubeconfig, "web"), stack.outputs()
    own = outputs["serviceTokens"]["web"]

    def call(token: str, path: str, *options: str) -> str:
        command = (
            "curl",
            "--silent",
            "--insecure",
            "--header",
            "@-",
            *options,
            f"{outputs['clientAddress']}/v1/{path}",
        )
        return web.run("deployment/web", *command, stdin=f"X-Consul-Token: {token}" if token else "")

    assert call("", "health/service/web") == "[]"
    assert json.loads(call(own, "health/service/web"))
    for service, token in (("web", ""), ("web", outputs["metricsToken"]), ("api", own)):
        registration = ("--request", "PUT", "--data", json.dumps({"Name": service}))
        assert "Permission denied" in call(token, "agent/service/register", *registration)


def test_destroy_leaves_no_instance_in_the_catalog(consumer: Stack, consul: Consul) -> None:
    assert "web" in consul.consul("catalog", "services")
    consumer.pulumi("destroy", "--yes", "--skip-preview")
    assert "web" not in consul.consul("catalog", "services")

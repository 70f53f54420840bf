"""The agents' ports need TLS, and only the cluster's CA verifies them."""

import pytest

from tests.support.consul import Consul
from tests.support.stack import Stack
from tests.support.strangers import JOIN, foreign_ca


def test_the_api_requires_the_clusters_ca(stack: Stack, consul: Consul, insider: str) -> None:
    address = f"-http-addr={stack.outputs()['httpsAddress']}"
    assert "alive" in consul.consul("members", address, "-ca-file=/tls/ca.pem", pod=insider)
    unknown = consul.consul("members", address, pod=insider, check=False)
    assert "certificate signed by unknown authority" in unknown
    plain = consul.consul("members", address.replace("https", "http"), pod=insider, check=False)
    assert "HTTP request to an HTTPS server" in plain


@pytest.mark.parametrize("whom", ["consul-0", "consul-client-0"])
def test_grpc_requires_the_clusters_ca(stack: Stack, consul: Consul, whom: str) -> None:
    def call(scheme: str, ca: str) -> str:
        # A gRPC port without TLS would answer this too. Call from the agent's own pod, where no NetworkPolicy applies.
        url = f"{scheme}://127.0.0.1:8503/any.Service/Method"
        grpc = ["--http2-prior-knowledge", "--header", "content-type: application/grpc", "--data", "", "--include"]
        return consul.run(whom, "curl", "-sS", *grpc, "--cacert", "/dev/stdin", url, stdin=ca, check=False)

    ca = stack.outputs()["caCertificate"]
    # Status 12, not implemented, is an answer by gRPC.
    assert "grpc-status: 12" in call("https", ca)
    assert "SSL certificate problem" in call("https", foreign_ca())
    plain = call("http", ca)
    assert "curl: (" in plain
    assert "grpc-status" not in plain


@pytest.mark.parametrize(("version", "answered"), [("1.1", False), ("1.2", True)])
def test_tls_is_1_2_or_newer(consul: Consul, insider: str, version: str, answered: bool) -> None:
    # SECLEVEL=0, because otherwise the caller's own TLS library would refuse too.
    old = ["--tls-max", version, "--ciphers", "DEFAULT@SECLEVEL=0"]
    url = f"https://{JOIN}:8501/v1/status/leader"
    said = consul.run(insider, "curl", "-sS", *old, "--cacert", "/tls/ca.pem", url, check=False)
    assert (":8300" in said) is answered
    assert answered or "alert protocol version" in said

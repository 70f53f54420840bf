"""What public programs declare, rebuilt small: the policies refuse their real mistakes and nothing else."""

from collections.abc import Mapping, Sequence

import pytest

from tests.support.policy_cluster import declared, messages, valid_cluster

ALL: Mapping[str, str] = {}
"""A rule or selector without conditions."""


@pytest.mark.parametrize(
    ("image", "environment", "args", "expected"),
    [
        # pulumi/examples, kubernetes-py-guestbook
        ("redis", {"GET_HOSTS_FROM": "dns"}, [], ['image "redis"']),
        # pulumi/examples, kubernetes-py-self-host-gemma4-llm
        ("chat:main", {"OPENAI_API_KEY": "not-needed", "WEBUI_AUTH": "false"}, [], ['image "chat:main"']),
        ("vpn:1.9", {"TS_KUBE_SECRET": "vpn-state", "TS_STATE_DIR": "/var/lib/vpn"}, [], []),
        # cert-manager, in the tests of pulumi/pulumi-kubernetes
        ("webhook:v0.11", {}, ["--webhook-ca-secret=webhook-ca", "--webhook-serving-secret=webhook-tls"], []),
        # kubernetes-sigs/external-dns, e2e
        ("etcd:v3.6", {}, ["--initial-cluster-token=etcd-$(NAMESPACE)"], []),
        ("dns:v0.19", {}, ["--godaddy-api-secret=S3cr3t", "--txt-owner-id=web"], ["args[0]"]),
        # istio/istio, the gateway and bookinfo
        ("auto", {"ISTIO_META_ROUTER_MODE": "standard"}, [], []),
        ("ratings:1.20", {"MYSQL_DB_USER": "root", "MYSQL_DB_PASSWORD": "password"}, [], ["MYSQL_DB_PASSWORD"]),
        # kubernetes/examples, minio
        ("minio:RELEASE.2024-01-01T00-00-00Z", {"MINIO_SECRET_KEY": "minio123"}, ["server"], ["MINIO_SECRET_KEY"]),
        # kubernetes/ingress-nginx, oauth2-proxy
        ("proxy:v7", {"OAUTH2_PROXY_COOKIE_SECRET": "cookie"}, ["--provider=github"], ["OAUTH2_PROXY_COOKIE_SECRET"]),
        # longhorn/longhorn, block volumes
        ("nginx:stable-alpine", {}, [], ['image "nginx:stable-alpine"']),
    ],
)
def test_containers(image: str, environment: Mapping[str, str], args: Sequence[str], expected: Sequence[str]) -> None:
    variables = [{"name": name, "value": value} for name, value in environment.items()]
    container = {"name": "web", "image": image, "env": variables, "args": args}
    found = messages([declared("Deployment", "web", spec={"template": {"spec": {"containers": [container]}}})])
    assert len(found) == len(expected)
    assert all(fragment in message for fragment, message in zip(expected, found, strict=True))


@pytest.mark.parametrize(
    ("spec", "refused"),
    [
        # argoproj/argo-cd: everybody may call one program.
        ({"podSelector": {"matchLabels": {"app.kubernetes.io/name": "argocd-server"}}, "ingress": [ALL]}, False),
        # istio/istio: the mesh may reach all pods on its own port.
        ({"ingress": [{"ports": [{"port": 15008, "protocol": "TCP"}]}], "policyTypes": ["Ingress"]}, False),
        # ahmetb/kubernetes-network-policy-recipes: calls from the same namespace, and from all namespaces.
        ({"podSelector": ALL, "ingress": [{"from": [{"podSelector": ALL}]}]}, False),
        ({"podSelector": ALL, "ingress": [{"from": [{"namespaceSelector": ALL}]}]}, True),
    ],
)
def test_network_policies_beside_a_cluster(spec: Mapping[str, object], refused: bool) -> None:
    found = messages([*valid_cluster().values(), declared("NetworkPolicy", "web", spec=spec)])
    assert len(found) == refused

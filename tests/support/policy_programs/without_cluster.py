"""No violation, and no ConsulCluster: shapes of public programs, rebuilt small.

They are from pulumi/examples (a guestbook; a chat behind Tailscale), cert-manager and argoproj/argo-cd.
"""

import pulumi
import pulumi_random as random
from pulumi_kubernetes.core.v1 import ConfigMap, ConfigMapPatch, Secret, Service
from pulumi_kubernetes.networking.v1 import NetworkPolicy

from tests.support.policy_programs.cluster import NAMESPACE, deployment

password, suffix = random.RandomPassword("database", length=32), random.RandomPet("suffix")
Secret("database", metadata={"name": "database", "namespace": NAMESPACE}, string_data={"password": password.result})
ConfigMap("web", metadata={"name": "web", "namespace": NAMESPACE}, data={"suffix": suffix.id, "LETSENCRYPT": "staging"})
ConfigMapPatch("dns", metadata={"name": "coredns", "namespace": "kube-system"}, data={"web.server": "web.test {}"})
Service("model", metadata={"name": "model"}, spec={"type": "ExternalName", "external_name": "host.docker.internal"})
Service("web", metadata={"name": "web"}, spec={"type": "LoadBalancer", "selector": {"app": "web"}})
NetworkPolicy("web", metadata={"name": "web"}, spec={"pod_selector": {"match_labels": {"app": "web"}}, "ingress": [{}]})
deployment(
    "web",
    {
        "name": "guestbook",
        "image": "example/guestbook:v4",
        "env": [
            {"name": "GET_HOSTS_FROM", "value": "dns"},
            {"name": "REDIS_PASSWORD", "value_from": {"secret_key_ref": {"name": "database", "key": "password"}}},
            {"name": "CHECKSUM", "value": pulumi.Output.concat("web-", suffix.id)},
        ],
    },
    {"name": "vpn", "image": "example/vpn:v1.9", "env": [{"name": "TS_KUBE_SECRET", "value": "vpn-state"}]},
    {"name": "webhook", "image": "example/webhook:v0.11", "args": ["--webhook-ca-secret=cert-manager-webhook-ca"]},
)

"""The rules of the policy pack."""

from consul_cluster.policy import (
    acls,
    disruption,
    exposure,
    pinned_images,
    plain_text,
    protected_ca,
    sound_quorum,
    tls_verification,
)
from consul_cluster.policy.registration import Rule, serve

RULES = [
    Rule(
        "no-exposed-ui",
        "In production, only named peers inside the Kubernetes cluster can reach Consul's agents and their UI.",
        exposure.exposed_ui,
    ),
    Rule(
        "sound-quorum",
        "The servers can elect a leader, and keep one while pods are evicted.",
        sound_quorum.unsound_quorum,
    ),
    Rule(
        "tls-verification",
        "Agents and their callers verify certificates, and agents offer plain HTTP on the loopback only.",
        tls_verification.unverified_tls,
    ),
    Rule(
        "enforced-acls",
        "In production, agents refuse requests without a token that allows them.",
        acls.unenforced_acls,
    ),
    Rule(
        "no-plain-text-secrets",
        "Pulumi encrypts every secret, and Kubernetes stores it in a Secret.",
        plain_text.plain_text_secrets,
        per_resource=True,
    ),
    Rule(
        "no-generated-passwords",
        "Generated passwords are only in Secrets, even if the preview does not know them yet.",
        plain_text.generated_passwords,
    ),
    Rule(
        "pinned-images",
        "Every container image has a digest, or the tag of a version.",
        pinned_images.unpinned_images,
        per_resource=True,
    ),
    Rule(
        "budget-and-spread",
        "Draining or losing a node never stops the majority of the servers.",
        disruption.missing_budget_or_spread,
    ),
    Rule(
        "protected-ca",
        "In production, Pulumi protects what cannot be recreated: the CA's key, the servers, their volumes.",
        protected_ca.unprotected_resources,
    ),
]


def serve_rules() -> None:
    """Serve the rules to the engine until it ends."""
    serve("consul-cluster", RULES)

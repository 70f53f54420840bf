"""The Secrets and the ConfigMap with ACL tokens and policies."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import pulumi
from pulumi_kubernetes.core.v1 import ConfigMap, Secret, SecretPatch

from consul_cluster.basics.identity import CLIENT, SERVER
from consul_cluster.engine.order import known_after
from consul_cluster.resources.consul.acl_tokens import MANAGEMENT, Token, accessor_ids, acl_config
from consul_cluster.resources.consul.agent_config import CLIENT_ACL, MANAGEMENT_TOKEN, SERVER_ACL, render
from consul_cluster.resources.contribution import AclStep
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.filled_secret import fill_secret
from consul_cluster.resources.kubernetes.immutable import create_config_map, create_secret
from consul_cluster.resources.trust.keys import Keys
from consul_cluster.state.record import Accessors


@dataclass(frozen=True)
class Acl:
    """The tokens, the seeds from which they are derived, and the objects whose keys become files in pods.

    `agents` is the name of the Secret for the agents and the health check; `fill_tokens` fills it. The pre-flight check
    and the ACL Job read `management`. The ACL Job also reads `job` and `policies`. A new service token changes only
    `job`, so no pod restarts. `requests` are the files that `job` is to have.
    """

    tokens: Mapping[str, Token]
    seeds: pulumi.Output[Mapping[int, str]]
    agents: pulumi.Output[str]
    management: Secret
    job: Secret
    policies: ConfigMap
    requests: pulumi.Output[dict[str, str]]

    def current_secret_ids(self) -> pulumi.Output[dict[str, str]]:
        """Return the secret IDs of the tokens in use by token name, as a secret output."""
        tokens = self.tokens.items()
        return self.seeds.apply(lambda seeds: {name: token.current_secret_id(seeds) for name, token in tokens})


def token_file(name: str) -> str:
    """Return the key of a token in the agents' Secret."""
    return f"{name}-token"


def declared_accessors(tokens: Mapping[str, Token], keys: Keys, before: Accessors) -> pulumi.Output[Accessors]:
    """Return the accessor IDs of this update. They are not secret."""
    return pulumi.Output.unsecret(keys.acl_seeds.apply(lambda seeds: accessor_ids(tokens, seeds))).apply(
        before.following
    )


def create_acl(
    cluster: Cluster,
    tokens: Mapping[str, Token],
    keys: Keys,
    accessors: pulumi.Output[Accessors],
    steps: Sequence[AclStep],
    opts: pulumi.ResourceOptions,
) -> Acl | None:
    """Create the Secret for the agents, still empty, and the Secrets and the ConfigMap for the Jobs.

    The ConfigMap has the policies, the `accessors`, and the files of the ACL Job's `steps`. Without tokens, create
    nothing.
    """
    if not tokens:
        return None
    naming, seeds = cluster.naming, keys.acl_seeds
    agents = Secret(naming.agent_acl, metadata=cluster.metadata(naming.agent_acl), opts=opts).metadata.name
    management = seeds.apply(lambda known: _management_files(known, tokens[MANAGEMENT]))
    requests = seeds.apply(lambda known: _requests(known, tokens))
    policies: dict[str, pulumi.Input[str]] = {
        token.policy_file: render({"Name": token.own_policy, "Rules": token.rules})
        for token in tokens.values()
        if token.rules
    }
    lists = accessors.apply(Accessors.files)
    policies |= {name: lists[name] for name in Accessors().files()}
    policies |= {name: text for step in steps for name, text in step.files.items() if text}
    return Acl(
        tokens,
        seeds,
        agents,
        create_secret(f"{naming.name}-management", cluster, management, opts),
        create_secret(naming.acl, cluster, requests, opts),
        create_config_map(naming.acl, cluster, policies, opts),
        requests,
    )


def fill_tokens(
    cluster: Cluster, acl: Acl | None, after: Sequence[pulumi.CustomResource], opts: pulumi.ResourceOptions
) -> list[SecretPatch]:
    """Fill the agents' Secret after the resources `after`. Pods and Jobs that mount it must depend on the result."""
    if acl is None:
        return []

    def acl_file(role: str) -> pulumi.Output[str]:
        return acl.seeds.apply(lambda seeds: render(acl_config(seeds, acl.tokens, role)))

    def token(name: str) -> pulumi.Output[str]:
        return acl.seeds.apply(acl.tokens[name].current_secret_id)

    files = {
        SERVER_ACL: acl_file(SERVER),
        CLIENT_ACL: acl_file(CLIENT),
        MANAGEMENT_TOKEN: token(MANAGEMENT),
        **{token_file(name): token(name) for name, each in acl.tokens.items() if each.mounted},
    }
    return [fill_secret(cluster.naming.agent_acl, cluster, known_after(after, acl.agents), files, opts)]


def _management_files(seeds: Mapping[int, str], management: Token) -> dict[str, str]:
    """Return a file for the management token of each generation: its name has the generation and the accessor ID."""
    return {
        f"{generation:06}-{management.accessor_id(seeds[generation])}": management.secret_id(seeds[generation])
        for generation in management.generations
    }


def _requests(seeds: Mapping[int, str], tokens: Mapping[str, Token]) -> dict[str, str]:
    """Return a file for each token with the request that creates it."""
    return {
        f"{token.accessor_id(seeds[generation])}.json": render(token.request(seeds[generation], generation))
        for token in tokens.values()
        for generation in token.generations
    }

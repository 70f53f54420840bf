"""Consul's ACL policies and tokens. Pure.

The default policy is deny, so a token may do only what its policy here allows. The anonymous token has no policy, so a
call without a token sees nothing. https://developer.hashicorp.com/consul/docs/security/acl
"""

import hashlib
import json
import uuid
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any

from consul_cluster.basics.identity import AGENT, CLIENT, HEALTH, LOGOUT, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.generations import generation_name

DESCRIPTION_PREFIX = "consul-cluster "
"""The beginning of the description of each token that the ACL Job creates. It deletes undeclared ones with it."""

LOGIN_DESCRIPTION = f"{DESCRIPTION_PREFIX}login"
"""The description of each auth method that the ACL Job creates."""

INITIAL_MANAGEMENT = "Initial Management Token"
"""The description that Consul gives the token of `initial_management`."""

RECOVERY = "recovery"
"""The name of the token that a server accepts without a leader."""

GENERATION_META = "token-generation"
"""The key of an agent's node metadata whose value is the generation of the agent's tokens."""


STEP_REFUSED = 3
"""The ACL Job's exit code if the ACLs are in place, and another attempt would not make a later step succeed either."""

_POLICY_PREFIX = "consul-cluster-"

READ = '"" { policy = "read" }\n'
READ_CATALOG = f"node_prefix {READ}service_prefix {READ}"
WRITE_SERVICES = f'service_prefix "" {{ policy = "write" }}\nservice "{AGENT}" {{ policy = "read" }}\n'
"""Parts of the rules of policies."""


@dataclass(frozen=True)
class Token:
    """The tokens of one purpose: one for each number in `generations`, the one in use first.

    They have a policy of their own with `rules`, the service identity of `service`, or Consul's built-in `policy`. Each
    is derived from the random seed of its generation, which is in the Pulumi state. A `mounted` token is a key of the
    agents' Secret, so that a pod in the cluster's namespace can mount it. A token gets other IDs while its accessor ID
    is among the `revoked` ones, so a revoked token never returns.
    """

    name: str
    generations: Sequence[int]
    rules: str = ""
    service: str = ""
    policy: str = ""
    mounted: bool = False
    revoked: frozenset[str] = field(default=frozenset(), repr=False)

    def current_secret_id(self, seeds: Mapping[int, str]) -> str:
        """Return the token of the generation in use, a secret."""
        return self.secret_id(seeds[self.generations[0]])

    def secret_id(self, seed: str) -> str:
        """Return the token itself, a secret."""
        return _uuid(seed, f"{self.name}{self.edition(seed)}")

    def accessor_id(self, seed: str) -> str:
        """Return the token's public ID."""
        return _uuid(seed, f"{self.name}{self.edition(seed)}/accessor")

    def edition(self, seed: str) -> str:
        """Return the first suffix of the name that gives a token which was never revoked: none, #1, #2, …"""
        editions = (f"#{number}" if number else "" for number in count())
        return next(each for each in editions if _uuid(seed, f"{self.name}{each}/accessor") not in self.revoked)

    def request(self, seed: str, generation: int) -> dict[str, Any]:
        """Return the body of https://developer.hashicorp.com/consul/api-docs/acl/tokens#create-a-token."""
        grants = (
            {"ServiceIdentities": [{"ServiceName": self.service}]}
            if self.service
            else {"Policies": [{"Name": self.policy or self.own_policy}]}
        )
        return {
            "AccessorID": self.accessor_id(seed),
            "SecretID": self.secret_id(seed),
            "Description": DESCRIPTION_PREFIX + generation_name(self.name, generation),
        } | grants

    @property
    def own_policy(self) -> str:
        """Return the name of the token's own policy."""
        return _POLICY_PREFIX + self.name

    @property
    def policy_file(self) -> str:
        """Return the key of that policy in the ACL Job's ConfigMap."""
        return f"{self.own_policy}.json"


MANAGEMENT = "management"
DNS = "dns"
METRICS = "metrics"


def all_tokens(
    naming: Naming, settings: CoreSettings, others: Iterable[Token] = (), revoked: frozenset[str] = frozenset()
) -> dict[str, Token]:
    """Return the tokens of a cluster, and `others`, by name; none without ACLs. None has a `revoked` accessor ID."""
    if not settings.acl_enabled:
        return {}
    tokens = (*_own_tokens(naming, settings), *others, *service_tokens(settings), *_access_tokens(settings))
    return {token.name: replace(token, revoked=revoked) for token in tokens}


def _own_tokens(naming: Naming, settings: CoreSettings) -> Iterator[Token]:
    """Yield the cluster's own tokens: for management, the agents, DNS, its Jobs, and metrics."""
    # https://developer.hashicorp.com/consul/docs/security/acl/acl-policies#global-management
    yield Token(MANAGEMENT, settings.management_keys, policy="global-management")
    agents = settings.agent_keys
    own = f'node_prefix "{naming.name}-" {{ policy = "write" }}\n'
    yield Token(SERVER, agents, f'{READ_CATALOG}{own}operator = "read"\n', mounted=True)
    write_clients = f'"{naming.clients}-" {{ policy = "write" }}\n'
    # A client needs `agent` to make its own agent join the servers (start_client.sh).
    yield Token(CLIENT, agents, f"{READ_CATALOG}node_prefix {write_clients}agent_prefix {write_clients}", mounted=True)
    yield Token(DNS, agents, READ_CATALOG)
    # The health check deletes removed clients from the catalog.
    nodes = f"node_prefix {READ}node_prefix {write_clients}"
    yield Token(HEALTH, agents, f'{nodes}agent_prefix {READ}operator = "write"\nkeyring = "write"\n', mounted=True)
    if settings.has_logins:
        yield Token(LOGOUT, agents, 'acl = "write"\n', mounted=True)
    yield Token(METRICS, settings.metrics_keys, f"agent_prefix {READ}")
    for agent in settings.outside_agents:
        # Like the tokens of services, this one is used outside the cluster, so `serviceKeys` rotates it.
        own = f'node "{agent}" {{ policy = "write" }}\n'
        yield Token(outside_token(agent), settings.service_keys, f"{READ_CATALOG}{own}")


def outside_token(agent: str) -> str:
    """Return the name of the token of an agent outside Kubernetes."""
    return f"outside-{agent}"


def service_tokens(settings: CoreSettings) -> Iterator[Token]:
    """Yield a token for each entry of `serviceTokens`: it may register that service, and read the catalog."""
    for entry in settings.service_tokens:
        yield Token(f"service-{entry}", settings.service_keys, service=entry.partition("/")[0])


def access_token(name: str) -> str:
    """Return the name of the token of an entry of `accessTokens`."""
    return f"access-{name}"


ACCESS_POLICY_PREFIX = _POLICY_PREFIX + access_token("")
"""The beginning of the name of the policy of each entry of `accessTokens`. The entry's name follows."""


def _access_tokens(settings: CoreSettings) -> Iterator[Token]:
    """Yield a token for each entry of `accessTokens`."""
    for name, entry in settings.access_tokens.items():
        rules = (f'{resource}_prefix "{prefix}" {{ policy = "{level}" }}\n' for resource, prefix, level in entry.rules)
        yield Token(access_token(name), settings.service_keys, "".join(rules))


def login_methods(logins: Iterable[str]) -> list[str]:
    """Return the name of Consul's auth method for each login, such as `shop_web` for `shop/web`.

    No namespace, ServiceAccount or entry of `accessTokens` has an underscore in its name, so the names are unique.
    """
    return [entry.replace("/", "_") for entry in logins]


def namespace_methods(namespaces: Iterable[str]) -> list[str]:
    """Return the name of the auth method for all ServiceAccounts of each namespace, such as `shop_`.

    Without the underscore, it could be the name of somebody's own auth method, such as `vault`.
    """
    return [f"{namespace}_" for namespace in namespaces]


def accessor_ids(tokens: Mapping[str, Token], seeds: Mapping[int, str]) -> list[str]:
    """Return the accessor IDs of the tokens of all generations, sorted."""
    return sorted(token.accessor_id(seeds[generation]) for token in tokens.values() for generation in token.generations)


def acl_config(seeds: Mapping[int, str], tokens: Mapping[str, Token], role: str) -> dict[str, Any]:
    """Return acl.json with the tokens of an agent. A file hides them from the process list and the pod's spec.

    The node metadata says which generation of tokens the agent has loaded. Only servers have the management token: a
    leader creates it if it does not exist.
    """
    used = {"agent": tokens[role].current_secret_id(seeds), "dns": tokens[DNS].current_secret_id(seeds)}
    if role == SERVER:
        used["initial_management"] = tokens[MANAGEMENT].current_secret_id(seeds)
        # A server that has restarted without a leader knows no other token: it applies the Raft log only with a leader.
        seed = seeds[tokens[role].generations[0]]
        used["agent_recovery"] = _uuid(seed, f"{RECOVERY}{tokens[role].edition(seed)}")
    return {
        "acl": acl_stanza(used),
        "node_meta": {GENERATION_META: str(tokens[role].generations[0])},
    }


def acl_stanza(used: Mapping[str, str]) -> dict[str, Any]:
    """Return the stanza `acl` of an agent that uses these tokens, which it knows by their purpose."""
    return {"enabled": True, "default_policy": "deny", "tokens": {**used}}


def _uuid(seed: str, name: str) -> str:
    """Return a UUID, the format of Consul's tokens, with 122 bits of the SHA-256 of the seed and the name.

    A seed of `consul-cluster adopt` is a JSON object that maps names to the UUIDs that the cluster already uses.
    """
    known: dict[str, str] = json.loads(seed) if seed.startswith("{") else {}
    return known.get(name) or str(uuid.UUID(bytes=hashlib.sha256(f"{seed}/{name}".encode()).digest()[:16], version=4))

"""The agents' configuration files, with what the cluster's owner adds. Pure."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, cast

from pydantic.alias_generators import to_camel

from consul_cluster.basics.identity import PROJECT
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import (
    CLIENT_FILE,
    SERVER_FILE,
    client_config,
    default_client_config,
    default_config,
    server_config,
    size_limits,
)
from consul_cluster.settings import CoreSettings, Problem
from consul_cluster.settings.problems import NOT_SHOWN

# Keys that this program sets: in other files, in arguments, through settings of their own, or not at all, because the
# cluster's safety depends on Consul's default.
_OWNED_KEYS = {
    *("acl.default_policy", "acl.down_policy", "acl.enabled", "acl.tokens", "advertise_addr", "advertise_addr_ipv4"),
    *("advertise_addr_ipv6", "advertise_addr_wan", "autopilot", "bind_addr", "bootstrap", "bootstrap_expect"),
    *("ca_file", "ca_path", "cert_file", "client_addr", "connect.ca_provider", "disable_host_node_id"),
    *("disable_keyring_file", "enable_acl_replication", "enable_syslog", "encrypt", "encrypt_verify_incoming"),
    *("encrypt_verify_outgoing", "http_config.allow_write_http_from", "http_config.block_endpoints", "key_file"),
    *("log_file", "log_json", "node_id", "node_meta.token-generation", "node_name", "non_voting_server", "pid_file"),
    *("primary_datacenter", "read_replica", "recursors", "rejoin_after_leave", "retry_max", "serf_lan"),
    *("serf_lan_allowed_cidrs", "skip_leave_on_interrupt", "start_join", "start_join_wan"),
    *("telemetry.dogstatsd_addr", "telemetry.metrics_prefix", "telemetry.statsd_address"),
    *("telemetry.statsite_address", "tls_min_version", "ui", "ui_config.metrics_provider", "ui_config.metrics_proxy"),
    *("verify_incoming", "verify_incoming_https", "verify_incoming_rpc", "verify_outgoing", "verify_server_hostname"),
}

# Without a token, Consul's ACLs refuse these, which only the agent's log tells. With one, the ConfigMap has a secret.
_REGISTRATIONS = {"check", "checks", "service", "services"}

# The options in `connect.ca_config` that tune Consul's built-in CA. The others are a key with its certificate, or
# belong to Vault or AWS. Consul also reads the names in the form LeafCertTTL.
_CA_OPTIONS = (
    *("csr_max_concurrent", "csr_max_per_second", "disable_cross_signing", "intermediate_cert_ttl", "leaf_cert_ttl"),
    *("private_key_bits", "private_key_type", "root_cert_ttl", "rotation_period", "skip_validate"),
)

_CHANGE_CA = (
    "For Vault, see docs/how-to/addons/vault-ca.md. To tune the CA of a running cluster, use consul connect ca "
    "set-config"
)

# Stanzas of which this program owns every key, except the cipher suites. Old keys such as acl_datacenter are in `acl`.
_OWNED_STANZAS = re.compile(r"acl(_|\.$)|(addresses|ports|raft_logstore)\.|tls\.\w+\.(?!tls_cipher_suites\b)")


def agent_configs(
    naming: Naming, settings: CoreSettings, stanzas: Mapping[str, Any], server_defaults: Mapping[str, Any]
) -> dict[str, dict[str, Any]]:
    """Return the configuration of the servers and of the clients, by the name of its file.

    Add-ons give `stanzas` to all agents, and `server_defaults` to the servers.
    """
    servers, defaults = naming.host(naming.name), _merged(default_config(settings), stanzas)
    server_defaults = _merged(defaults, server_defaults)
    client_defaults = defaults | default_client_config()
    return {
        SERVER_FILE: _merged(_merged(server_defaults, server_config(settings, servers)), settings.server_config),
        CLIENT_FILE: _merged(_merged(client_defaults, client_config(settings, servers)), settings.client_config),
    }


def refused_configs(naming: Naming, settings: CoreSettings, stanzas: Mapping[str, Any]) -> Iterator[Problem]:
    """Yield a problem for each setting with configuration that needs a token, or belongs to this program.

    `stanzas` are those that add-ons give to all agents.
    """
    for name, config in (("server_config", server_config), ("client_config", client_config)):
        extra: dict[str, Any] = getattr(settings, name)
        if owned := sorted({*_owned_keys({**config(settings, naming.host(naming.name)), **stanzas}, extra)}):
            keys = {entry.key for entry in settings.entries()}
            instead = ", ".join(to_camel(key) for key in owned if to_camel(key) in keys)
            reason = f"it must not have {', '.join(owned)}{f': set {instead}' if instead else ''}"
            if any(f"limits.{key}" in owned for key in size_limits(settings)):
                reason += ", because maxValueSize is set"
            elif not instead:
                reason += ", which this program sets itself, or needs at Consul's default"
            yield settings.problem(name, NOT_SHOWN, reason, allowed=True)
        elif unusable := sorted(key for key in _ca_keys(extra) if not _is_ca_option(key)):
            reason = (
                f"its connect.ca_config must not have {', '.join(unusable)}: no ConfigMap may have a key or a token, "
                "and the built-in CA ignores the options of other CAs. Remove them; a running cluster keeps its CA. "
                f"{_CHANGE_CA}"
            )
            allowed = f"in connect.ca_config, only {', '.join(_CA_OPTIONS)}"
            yield settings.problem(name, NOT_SHOWN, reason)._replace(allowed=allowed)
        elif settings.acl_enabled and (registered := sorted(_REGISTRATIONS & {key.lower() for key in extra})):
            reason = f"it must not have {', '.join(registered)}, which need a token: no ConfigMap may have a secret"
            yield settings.problem(
                name, NOT_SHOWN, f"{reason}. A service can register itself, with serviceTokens", allowed=True
            )
        elif settings.acl_enabled and _has_blind_watch(extra):
            reason = "ACLs would show its watches nothing. Run consul watch in a pod, with accessTokens"
            yield settings.problem(name, NOT_SHOWN, reason)


def unequal_limits(naming: Naming, settings: CoreSettings) -> Iterator[str]:
    """Yield a warning if servers and clients accept values of different sizes."""
    configs = agent_configs(naming, settings, {}, {}).values()
    sizes = [_value_of(config["limits"], "kv_max_value_size") for config in configs]
    if sizes[0] != sizes[1]:
        yield (
            f"{PROJECT}:serverConfig and clientConfig differ in limits.kv_max_value_size, so a write fails or succeeds "
            "depending on the agent. Set maxValueSize instead"
        )


def initial_ca_options(settings: CoreSettings) -> Iterator[str]:
    """Yield a warning if the servers have options for the CA, which only a new cluster reads."""
    if keys := sorted(_ca_keys(settings.server_config)):
        yield (
            f"{PROJECT}:serverConfig has {', '.join(keys)} in connect.ca_config, which Consul reads only when it forms "
            f"a new cluster. Remove connect.ca_config afterwards. {_CHANGE_CA}"
        )


def _ca_keys(extra: Mapping[str, Any]) -> set[str]:
    """Return the keys in `connect.ca_config` that have a value."""
    configs = [config for connect in _stanzas(extra, "connect") for config in _stanzas(connect, "ca_config")]
    return {key for config in configs for key, value in config.items() if value not in (None, "")}


def _is_ca_option(key: str) -> bool:
    return key.lower().replace("_", "") in {option.replace("_", "") for option in _CA_OPTIONS}


def _stanzas(config: Mapping[str, Any], name: str) -> Iterator[dict[str, Any]]:
    """Yield the maps under a key in any letter case. Consul also accepts a map inside of a list."""
    for value in (value for key, value in config.items() if key.lower() == name):
        listed = cast("list[Any]", value) if isinstance(value, list) else [value]
        yield from (cast("dict[str, Any]", stanza) for stanza in listed if isinstance(stanza, dict))


def _has_blind_watch(extra: Mapping[str, Any]) -> bool:
    """Return whether a watch has no token. Consul would run it with the anonymous one, and log no error."""
    watches = _value_of(extra, "watches")
    listed = cast("list[Any]", watches) if isinstance(watches, list) else [watches]
    return any(watch and not _value_of(watch, "token") for watch in listed)


def _value_of(stanza: Any, key: str) -> Any:
    """Return the value of a key in any letter case, or None."""
    items = cast("dict[str, Any]", stanza).items() if isinstance(stanza, dict) else ()
    return next((value for name, value in items if name.lower() == key), None)


def _merged(config: Mapping[str, Any], extra: Mapping[str, Any]) -> dict[str, Any]:
    """Return a configuration with what `extra` adds, also inside of its objects."""
    # Consul ignores the case of its own keys.
    extra = {key.lower() if key.lower() in config else key: added for key, added in extra.items()}
    result = {**config, **extra}
    for key in config.keys() & extra.keys():
        if isinstance(config[key], dict) and isinstance(extra[key], dict):
            result[key] = _merged(config[key], extra[key])
    return result


def _owned_keys(config: Mapping[str, Any], extra: Mapping[str, Any], path: str = "") -> Iterator[str]:
    """Yield the keys of `extra` that belong to this program, such as `tls.defaults.ca_file`."""
    for key, added in extra.items():
        # Consul ignores the case of keys.
        name, own = f"{path}{key}".lower(), config.get(key.lower())
        if name in _OWNED_KEYS or _OWNED_STANZAS.match(name if isinstance(added, dict) else f"{name}."):
            yield name
        elif isinstance(added, dict) and isinstance(own, dict | None):
            yield from _owned_keys(cast("dict[str, Any]", own or {}), cast("dict[str, Any]", added), f"{name}.")
        elif own is not None:
            yield f"{name} other than as a map" if isinstance(own, dict) else name

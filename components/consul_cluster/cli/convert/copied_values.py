"""A value of a chart in the form of its setting."""

import json
import re
from collections.abc import Iterator
from functools import cache, reduce
from typing import Any

from consul_cluster.addons.helm_values import CONFIG_SETTINGS, counterpart
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.convert.chart_defaults import UNSET
from consul_cluster.cli.convert.outcomes import Carried, Note, Outcome
from consul_cluster.cli.convert.trees import Tree, at, leaves, list_at, map_at, merged, nested, text_at
from consul_cluster.cli.convert.yaml_text import load_json, parsed
from consul_cluster.resources.consul.agent_config import SERVER_FILE
from consul_cluster.resources.consul.merged_config import agent_configs

RESTRICTING_KEYS = ("loadBalancerSourceRanges", "loadBalancerClass")
"""The keys of a Service that may keep its load balancer from the internet."""

# Settings whose keys are carried over one by one, so that a refused key does not take the others with it.
_STRING_MAPS = ("extraEnvironment", "extraMetadata", "serviceMetadata", "ingressAnnotations", "nodeSelector")

_NAMING = Naming(AGENT, AGENT)

# Settings for which the chart has a list of maps, and the key that counts in the first one.
_FIRST_ITEM = {"ingressHost": "host", "ingressTlsSecret": "secretName"}

# Keys of Consul's configuration for which the stack's own value does the same work.
_ALWAYS_OF_STACK = ("bootstrap_expect", "telemetry.prometheus_retention_time")

# HashiCorp's chart replaces these words in Consul's configuration when a pod starts.
_POD_VARIABLE = re.compile("HOST_IP|POD_IP|HOSTNAME")


def copied(origin: Carried, setting: str, value: Any) -> Iterator[Outcome]:
    """Yield the parts of the settings for a value. `origin` has its file, its path and its comments."""
    file, path, target = origin.source, origin.key, setting.split(".")
    if "{{" in json.dumps(value):
        yield Note(file, path, f"the value has a template: write its result in {target[0]}")
        return
    if setting in ("serverConfig", "clientConfig"):
        # Not as YAML, which would read the invalid {encrypt:"KEY"} as one key, and hide that it has a secret.
        for keys, leaf in leaves(load_json(text_at(value)) or value):
            yield from _config_key(origin._replace(key=".".join((path, *keys))), setting, keys, leaf)
        return
    if target[0] in (*_STRING_MAPS, "tolerations") or setting.endswith("Resources"):
        value = parsed(value)
    if setting in _FIRST_ITEM and list_at(value):
        for keys, _ in leaves(value, in_lists=True):
            if keys != ("0", _FIRST_ITEM[setting]):
                yield Note(file, ".".join((path, *keys)), "the Ingress has all paths of the first host", keys[0] != "0")
        value = at(value[0], _FIRST_ITEM[setting]) or value[0]
    value = in_form_of(setting, value)
    if target[0] in _STRING_MAPS:
        for keys, leaf in leaves(value):
            part = nested([*target, *keys], text_at(leaf) or leaf)
            yield origin._replace(key=".".join((path, *keys)), settings=part)
    elif setting == "uiMetricsUrl":
        yield from _metrics_url(origin, text_at(value))
    else:
        switch = {"ingressEnabled": True} if setting == "ingressHost" else {}
        yield origin._replace(settings=nested(target, value) | switch)
    if path.startswith(("server.", "client.")) and not setting.startswith(("serv", "client", "storage", "ui")):
        yield Note(file, path, "the setting applies to both servers and clients", needs_action=False)


def _config_key(origin: Carried, setting: str, keys: tuple[str, ...], value: Any) -> Iterator[Outcome]:
    """Yield the outcomes of one key of Consul's configuration."""
    name = ".".join(keys).lower()
    if _POD_VARIABLE.search(json.dumps(value)):
        yield Note(origin.source, origin.key, "the stack does not replace the pod's variables: write a fixed value")
    elif name in CONFIG_SETTINGS:
        yield from copied(origin, CONFIG_SETTINGS[name], value)
    elif name in _ALWAYS_OF_STACK or (setting == "serverConfig" and (name, value) in _done_by_stack()):
        yield Note(origin.source, origin.key, "the stack sets this key itself", needs_action=False)
    else:
        yield origin._replace(settings=nested([setting, *keys], value))


@cache
def _done_by_stack() -> list[tuple[str, Any]]:
    """Return the keys and values that the servers' configuration has anyway, some of them in an older spelling."""
    settings = Settings.parse({"environment": "development", "uiMetricsUrl": "http://prometheus.monitoring:9090"})
    config = agent_configs(_NAMING, settings, {}, {})[SERVER_FILE]
    older = ("ui", "verify_outgoing", "verify_server_hostname", "verify_incoming_rpc")
    same = [*((key, True) for key in older), ("client_addr", "0.0.0.0")]  # noqa: S104 - compared, not bound
    return [*((".".join(keys), leaf) for keys, leaf in leaves(config)), *same]


def _metrics_url(origin: Carried, url: str) -> Iterator[Outcome]:
    host, _, port = url.partition("://")[2].partition("/")[0].partition(":")
    if "." not in host:
        yield Note(origin.source, origin.key, "the cluster may have another namespace: write Prometheus' full URL")
        return
    yield origin._replace(settings={"uiMetricsUrl": url})
    if port in ("", "80") and re.fullmatch(r"[^.]+\.[^.]+(\.svc(\..*)?)?", host):
        text = "the servers may connect only to the URL's port: write one on which both the Service and its pods listen"
        yield Note(origin.source, origin.key, text)


def ui_service(origin: Carried, service: Tree) -> Iterator[Outcome]:
    """Yield the outcomes of the type, the annotations or the node port of the UI's Service."""
    file, path, key = origin.source, origin.key, origin.key.rpartition(".")[2]
    if service.get("type") in (*UNSET, "ClusterIP"):
        if key == "annotations":
            yield from copied(origin, counterpart(path).setting, service[key])
        else:
            yield Note(file, path, "a Service of type ClusterIP has no node port", needs_action=False)
    elif key.startswith("nodePort"):
        yield Note(file, path, "no setting fixes the UI's node port, so Kubernetes chooses one", needs_action=False)
    elif any(sign in str([item for item in service.items() if item[1]]) for sign in ("{{", *RESTRICTING_KEYS)):
        text = "left out, because a template or another key may limit who reaches the UI: use plain annotations"
        yield Note(file, path, text)
    else:
        # An annotation may keep a load balancer private, so neither is accepted without the other.
        given = parsed(service.get("annotations"))
        annotations = {name: text_at(each) for name, each in map_at(given).items()} or given
        metadata = {"serviceMetadata": {_NAMING.ui_service: {"annotations": annotations}}} if annotations else {}
        yield origin._replace(settings={"uiServiceType": service["type"], **metadata})
        yield Note(file, path, counterpart("ui.service.port").advice, needs_action=False)


def in_form_of(setting: str, value: Any) -> Any:
    """Return a value as a setting has it. A value of an unexpected form stays, so that validation names it."""
    if setting == "logLevel":
        level = text_at(value).lower()
        return {"err": "error", "warning": "warn"}.get(level, level) or value
    if setting == "image" and (version := re.fullmatch(r"(\d+\.\d+\.\d+)(-debian-.*)?", text_at(value))):
        return f"hashicorp/consul:{version[1]}"
    if setting == "imagePullSecrets":
        return [at(each, "name") or each for each in list_at(value)] or value
    if setting == "extraEnvironment":
        return {text_at(each, "name"): at(each, "value") for each in list_at(value)} or value
    if setting.endswith("Resources"):
        given = [(keys, leaf) for keys, leaf in leaves(value) if leaf not in UNSET]
        parts = (nested([key.replace("-storage", "Storage") for key in keys], leaf) for keys, leaf in given)
        return reduce(merged, parts, Tree())
    return value

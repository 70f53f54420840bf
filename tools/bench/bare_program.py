"""Write the program that a user would write for the objects of a preview: each with its inputs, and nothing around."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, cast

# The engine prints these instead of a value that is known only after an update, and of a secret.
_UNKNOWN = "04da6b54-80e4-46f7-96ec-b56ff0331ba9"
_SECRET = "[secret]"  # noqa: S105 - a placeholder

# What the engine registers for every program.
_BUILT_IN = ("pulumi:pulumi:", "pulumi:providers:")

# Inputs that the Kubernetes package's classes set.
_OF_KIND = {"apiVersion", "kind"}

_OPTIONS = {
    "ignoreChanges": "ignore_changes",
    "protect": "protect",
    "replaceOnChanges": "replace_on_changes",
    "retainOnDelete": "retain_on_delete",
}
"""Options in a preview, and their names in Python."""


def bare_program(resources: Iterable[Mapping[str, Any]]) -> str:
    """Return the source of a program that registers the resources of a preview, in their order."""
    lines: list[str] = []
    modules = {"pulumi"}
    names: dict[str, str] = {}
    for resource in resources:
        if resource["type"].startswith(_BUILT_IN):
            continue
        module, kind = _class(resource["type"])
        modules.add(module)
        names[resource["urn"]] = name = f"resource_{len(names)}"
        arguments = [repr(resource["urn"].rpartition("::")[2]), *_inputs(resource, names)]
        if not resource["custom"]:
            arguments.insert(0, repr(resource["type"]))
        lines.append(f"{name} = {module}.{kind}({', '.join(arguments)}, opts={_options(resource, names)})")
    return "\n".join([*(f"import {module}" for module in sorted(modules)), "", *lines, ""])


def _class(kind: str) -> tuple[str, str]:
    """Return the module and the name of the class for a type such as `kubernetes:rbac.authorization.k8s.io/v1:Role`."""
    package, group, name = kind.split(":")
    if package == "kubernetes":
        group, version = group.split("/")
        return f"pulumi_kubernetes.{group.partition('.')[0]}.{version}", name
    if package in ("random", "tls"):
        return f"pulumi_{package}", name
    return "pulumi", name if package == "pulumi" else "ComponentResource"


def _inputs(resource: Mapping[str, Any], names: Mapping[str, str]) -> list[str]:
    inputs: dict[str, Any] = resource.get("inputs", {})
    if not resource["custom"]:
        return [f"props={_expression(inputs, '')}"]
    dependencies = resource.get("propertyDependencies", {})
    left_out = {"__defaults", *inputs.get("__defaults", ())}
    if resource["type"].startswith("kubernetes:"):
        left_out |= _OF_KIND
    return [
        f"{_snake_case(key)}={_expression(value, _unknown(dependencies.get(key), names))}"
        for key, value in inputs.items()
        if key not in left_out
    ]


def _unknown(dependencies: Sequence[str] | None, names: Mapping[str, str]) -> str:
    """Return an expression whose value a preview does not know, and which depends on the same resources."""
    ids = ", ".join(f"{names[urn]}.id" for urn in dependencies or ())
    return f"pulumi.Output.concat({ids})"


def _expression(value: Any, unknown: str) -> str:
    """Return the source of an input; `unknown` is that of a value that only an update knows."""
    if value == _UNKNOWN:
        return unknown
    if value == _SECRET:
        return f"pulumi.Output.secret({unknown})"
    if isinstance(value, list):
        return f"[{', '.join(_expression(item, unknown) for item in cast('list[Any]', value))}]"
    if not isinstance(value, dict):
        return repr(value)
    entries = cast("dict[str, Any]", value)
    items = (f"{key!r}: {_expression(item, unknown)}" for key, item in entries.items() if key != "__defaults")
    return f"{{{', '.join(items)}}}"


def _options(resource: Mapping[str, Any], names: Mapping[str, str]) -> str:
    options = [f"{name}={resource[key]!r}" for key, name in _OPTIONS.items() if resource.get(key)]
    if parent := names.get(resource.get("parent", "")):
        options.append(f"parent={parent}")
    if dependencies := [names[urn] for urn in resource.get("dependencies", ())]:
        options.append(f"depends_on=[{', '.join(dependencies)}]")
    return f"pulumi.ResourceOptions({', '.join(options)})"


def _snake_case(name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).lower()

"""Keep the settings that are secrets hidden: in the state, in previews and in outputs."""

from collections.abc import Iterator, Sequence
from typing import Any, Literal, cast, get_origin

import pulumi

from consul_cluster.engine.output_values import with_strings
from consul_cluster.settings import CoreSettings

# A shorter text is in many strings by chance. Pulumi's own filter of secrets in logs has the same limit.
_SHORTEST = 3

# Outputs that contain names in the base64 of a certificate.
_ENCODED = {
    "kubernetes:cert-manager.io/v1:CertificateRequest": ["status"],
    "tls:index/certRequest:CertRequest": ["certRequestPem"],
    "tls:index/locallySignedCert:LocallySignedCert": ["certPem", "certRequestPem"],
}


def component_inputs(settings: CoreSettings) -> dict[str, Any]:
    """Return the inputs of the component: its settings, without most defaults, because a diff repeats all inputs."""
    values, defaults = settings.model_dump(mode="json", by_alias=True), settings.default_values()
    inputs = {key: value for key, value in values.items() if key == "namespace" or defaults.get(key, ...) != value}
    return inputs | {key: pulumi.Output.secret(value) for key, value in settings.secrets.items()}


def hiding(
    settings: CoreSettings, derived: Sequence[Any], opts: pulumi.ResourceOptions | None
) -> pulumi.ResourceOptions:
    """Return the component's options, which hide secret settings in the inputs and outputs of all its resources.

    `derived` are JSON values that come from secret settings.
    """
    opts = pulumi.ResourceOptions.merge(opts, None)
    if not (texts := _texts(settings, derived)):
        return opts

    def transform(args: pulumi.ResourceTransformArgs) -> pulumi.ResourceTransformResult:
        encoded = pulumi.ResourceOptions(additional_secret_outputs=_ENCODED.get(args.type_))
        return pulumi.ResourceTransformResult(
            _hide(texts, args.props), pulumi.ResourceOptions.merge(args.opts, encoded)
        )

    return pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(transforms=[transform]))


def hide(settings: CoreSettings, derived: Sequence[Any], outputs: dict[str, Any]) -> dict[str, Any]:
    """Return the component's outputs; those are secrets that contain the text of a secret setting."""
    texts = _texts(settings, derived)
    return _hide(texts, outputs) if texts else outputs


def _hide(texts: set[str], value: Any) -> Any:
    return with_strings(
        value, lambda found: pulumi.Output.secret(found) if any(text in found for text in texts) else found
    )


def _texts(settings: CoreSettings, derived: Sequence[Any]) -> set[str]:
    """Return the texts to hide. Defaults, the namespace and the values of enumerations are public."""
    if not (secrets := settings.secrets):
        return set()
    public = {settings.namespace}
    found = {*_strings([*derived])}
    for entry in settings.entries():
        if get_origin(type(settings).model_fields[entry.name].annotation) is Literal:
            continue
        found.update(_strings(secrets.get(entry.key)))
        if not entry.required:
            public.update(_strings(entry.default_value()))
    return {text for text in found - public if len(text) >= _SHORTEST}


def _strings(value: Any) -> Iterator[str]:
    """Yield the strings in a JSON value, except the keys of maps."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        items = cast("dict[str, Any]", value).values() if isinstance(value, dict) else cast("list[Any]", value)
        for each in items:
            yield from _strings(each)

"""The types of the settings' values, with the checks that need only one value. Pure."""

import json
import re
from collections.abc import Callable, Collection, Hashable, Iterable
from functools import cache
from ipaddress import ip_address
from typing import Annotated, Any, Literal, Self, cast, get_args, get_origin
from urllib.parse import urlsplit

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    ValidationInfo,
    WrapValidator,
    field_validator,
    model_validator,
)
from pydantic.alias_generators import to_camel

from consul_cluster.basics.image_references import is_pinned
from consul_cluster.settings.kubernetes_syntax import (
    KEY_ALLOWED,
    LABEL,
    LABEL_ALLOWED,
    LABEL_VALUE_ALLOWED,
    OBJECT_NAME,
    OBJECT_NAME_ALLOWED,
    OBJECT_NAME_MAX_CHARACTERS,
    fit_object,
    is_key,
    is_label_value,
)
from consul_cluster.settings.problems import NOT_SHOWN, Refusal
from consul_cluster.settings.quantities import LEAST_BYTES, is_cpu, is_size, likely_size, quantity
from consul_cluster.settings.written_forms import as_text, is_number, stripped, with_lower_host, without_slash

# The longest time that Go's time.Duration can hold, which the providers and cert-manager use: 292 years.
_MOST_HOURS = (2**63 - 1) // (3600 * 10**9)

MOST_ENTRIES = 2000
"""The most entries of a list or of a map. With more, objects would exceed Kubernetes' limit of 1 MiB."""


def only(accepts: Callable[[Any], bool], allowed: str = "") -> AfterValidator:
    """Return a validator that refuses the values that a function does not accept.

    `allowed` says which it accepts, for values inside of a setting; for the whole setting, `Setting.allowed` does.
    """

    def validate(value: Any) -> Any:
        if not accepts(value):
            raise Refusal(allowed=allowed)
        return value

    return AfterValidator(validate)


def matching(pattern: str, allowed: str, most: int = 10_000) -> AfterValidator:
    """Return a validator that refuses texts that do not match a pattern, or have too many characters."""
    compiled = re.compile(pattern)
    # The length first: some patterns take long for a long text.
    return only(lambda text: len(text) <= most and bool(compiled.fullmatch(text)), allowed)


def first_repeated(values: Iterable[Hashable]) -> tuple[str, Any] | None:
    """Return the place and the value of the first that is there a second time; None if all are different."""
    seen: set[Hashable] = set()
    for index, value in enumerate(values):
        if value in seen:
            return f"[{index}]", value
        seen.add(value)
    return None


def distinct(name: str = "") -> AfterValidator:
    """Return a validator that refuses a list with the same value twice, or with values whose field `name` is equal."""

    def validate(values: tuple[Any, ...]) -> tuple[Any, ...]:
        if repeated := first_repeated(getattr(value, name) if name else value for value in values):
            path, value = repeated
            raise Refusal("it is there twice", path=f"{path}.{to_camel(name)}" if name else path, value=value)
        return values

    return AfterValidator(validate)


def is_address(text: str) -> bool:
    """Return whether a text is the IP address of a machine, without a zone. Raises ValueError if it is no address."""
    return not ip_address(text).is_unspecified and "%" not in text


def port_of(text: str) -> int:
    """Return the port of a host and a port, or of a URL. Raises ValueError if it is above 65535."""
    url = urlsplit(text if "//" in text else f"//{text}")
    return url.port or (443 if url.scheme == "https" else 80 if url.scheme == "http" else 0)


def has_valid_port(text: str) -> bool:
    """Return whether a URL has no port or one above 0. Raises ValueError if it is above 65535."""
    return urlsplit(text).port != 0


def _memory(text: str) -> str:
    """Return an amount of memory or of local storage. One below 1Mi lacks its unit, or has the wrong one."""
    if quantity(text) < LEAST_BYTES:
        raise Refusal("it is less than 1Mi", instead=likely_size(text))
    return text


def _size(text: str) -> str:
    """Return a number of bytes. Raises Refusal, with the quantity that was probably meant."""
    try:
        if is_size(text):
            return text
    except ValueError:
        pass
    raise Refusal(allowed='bytes, such as "512Mi" or "10Gi"', instead=likely_size(text))


# Free text, which may begin or end with a space.
Text = Annotated[str, WrapValidator(as_text)]
# Names and other text in which a space has no meaning.
Word = Annotated[Text, BeforeValidator(stripped)]
Amount = Annotated[str, BeforeValidator(lambda value: json.dumps(value) if is_number(value) else stripped(value))]
Cpu = Annotated[Amount, only(is_cpu, 'cores, such as "250m" or 2')]
Size = Annotated[Amount, AfterValidator(_size)]
_Memory = Annotated[Size, AfterValidator(_memory)]
Label = Annotated[Word, matching(LABEL, LABEL_ALLOWED)]
OptionalLabel = Annotated[Word, matching(f"({LABEL})?", LABEL_ALLOWED)]
ObjectName = Annotated[Word, matching(OBJECT_NAME, OBJECT_NAME_ALLOWED, OBJECT_NAME_MAX_CHARACTERS)]
OptionalName = Annotated[Word, matching(f"({OBJECT_NAME})?", OBJECT_NAME_ALLOWED, OBJECT_NAME_MAX_CHARACTERS)]
Image = Annotated[Word, only(is_pinned, "an image with the tag of a version, or with a digest; the name in lower case")]
AbsolutePath = Annotated[
    Word,
    AfterValidator(without_slash),
    matching(r"(/[^/:\s\x00-\x1f\x7f]{1,255})+", "an absolute path"),
    only(lambda path: not {".", ".."} & {*path.split("/")}, "an absolute path without . and .. between slashes"),
]
LabelKey = Annotated[str, only(is_key, KEY_ALLOWED)]
LabelValue = Annotated[Text, only(is_label_value, LABEL_VALUE_ALLOWED)]
Labels = dict[LabelKey, LabelValue]
# Unlike that of a label, the prefix of an annotation's key may have upper-case letters.
_AnnotationKey = Annotated[str, only(lambda key: is_key(key.lower()), KEY_ALLOWED)]
Annotations = Annotated[dict[_AnnotationKey, Text], only(fit_object)]
Generation = Annotated[int, Field(ge=1, le=999_999)]
# At most two at a time: the key in use, and the one that replaces it.
Generations = Annotated[tuple[Generation, ...], Field(min_length=1, max_length=2), distinct()]
Hours = Annotated[int, Field(ge=1, le=_MOST_HOURS)]
# DNS names and URLs: their letter case has no meaning.
Host = Annotated[Word, AfterValidator(with_lower_host)]
Address = Annotated[Word, only(is_address, "an IP address without a zone")]
Addresses = tuple[Address, ...]


def at_most(most: int, values: Collection[Any]) -> Collection[Any]:
    """Return a list or a map. Raises Refusal if it has too many entries."""
    if len(values) > most:
        raise Refusal(f"it has {len(values)} entries; at most {most}", value=NOT_SHOWN)
    return values


class SettingsModel(BaseModel):
    """The base of every model: keys are camelCase, and unknown keys are errors."""

    model_config = ConfigDict(
        alias_generator=to_camel,
        extra="forbid",
        frozen=True,
        validate_by_name=True,
        # A value may be a secret.
        hide_input_in_errors=True,
        # Pydantic would build a validator of each topic, and only that of Settings is used.
        defer_build=True,
    )

    @field_validator("*", mode="before")
    @classmethod
    def _as_meant(cls, value: Any, info: ValidationInfo) -> Any:
        """Return one of a few words in any letter case as the field has it. Refuse a list or a map that is too long."""
        if isinstance(value, list | tuple | dict):
            return at_most(MOST_ENTRIES, cast("Any", value))
        annotation = cls.model_fields[info.field_name or ""].annotation
        if isinstance(value, str):
            word = value.strip().lower()
            return word if annotation is bool else _choices(annotation).get(word, value)
        if isinstance(value, bool) and annotation is int:
            raise Refusal()
        return value


@cache
def _choices(annotation: Any) -> dict[str, str]:
    """Return the words that a type allows, by the same in lower case. The type may be optional."""
    if get_origin(annotation) is Literal:
        return {word.lower(): word for word in get_args(annotation)}
    return {key: word for part in get_args(annotation) for key, word in _choices(part).items()}


class ResourceAmounts(SettingsModel):
    """Amounts of CPU, memory and node-local disk, as Kubernetes quantities; None is an amount that is not set."""

    cpu: Cpu | None = None
    memory: _Memory | None = None
    ephemeral_storage: _Memory | None = None


class Resources(SettingsModel):
    """A container's resource requests and limits."""

    requests: ResourceAmounts = ResourceAmounts()
    limits: ResourceAmounts = ResourceAmounts()

    @model_validator(mode="after")
    def _requests_fit_limits(self) -> Self:
        for resource in ResourceAmounts.model_fields:
            request, limit = getattr(self.requests, resource), getattr(self.limits, resource)
            if request and limit and quantity(request) > quantity(limit):
                raise Refusal(f"the request of {to_camel(resource)}, {request}, is above its limit, {limit}")
        return self


RESOURCES_ALLOWED = (
    '{requests, limits}, each {cpu, memory, ephemeralStorage}: cpu in cores, such as "250m" or 2; the others in bytes, '
    'such as "512Mi", 1Mi or more; no request above its limit'
)
"""The values of resources that are allowed, as the documentation states them."""

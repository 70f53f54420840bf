"""Kubernetes' syntax for the names, labels and annotations of objects. Pure.

https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#syntax-and-character-set
"""

import re
from collections.abc import Mapping
from ipaddress import ip_address

# An RFC 1123 label, which Kubernetes requires of a namespace's name.
LABEL = r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
LABEL_ALLOWED = "lower-case letters, digits and -, at most 63 characters, neither first nor last -"
SUBDOMAIN = rf"{LABEL}(\.{LABEL})*"

# An RFC 1123 subdomain of at most 253 characters, but with labels of any length, as Kubernetes checks it.
_PART = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
OBJECT_NAME = rf"{_PART}(\.{_PART})*"
OBJECT_NAME_MAX_CHARACTERS = 253
OBJECT_NAME_ALLOWED = "lower-case letters, digits, - and ., at most 253 characters"

KEY_ALLOWED = "a key such as team or example.com/team"
LABEL_VALUE_ALLOWED = "at most 63 letters, digits, -, _ and ., the first and the last a letter or a digit"
_NAME = re.compile(r"[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?")
# Kubernetes allows 256 KiB, of which this program needs some.
_ANNOTATIONS_MAX_BYTES = 255 * 1024


def is_host_name(text: str) -> bool:
    """Return whether a text is a DNS name. Its last label is not a number (RFC 1123, section 2.1)."""
    fits = len(text) <= OBJECT_NAME_MAX_CHARACTERS and re.fullmatch(SUBDOMAIN, text)
    return bool(fits) and not text.rpartition(".")[2].isdigit()


def is_ip(text: str) -> bool:
    """Return whether a text is an IP address without a zone."""
    try:
        return bool(ip_address(text)) and "%" not in text
    except ValueError:
        return False


def is_service_name(host: str) -> bool:
    """Return whether a host name is in a zone in which Kubernetes' DNS serves Services."""
    return f".{host}".endswith((".svc", ".cluster.local"))


def is_key(text: str) -> bool:
    """Return whether a label or an annotation may have this key, such as `example.com/team` or `team`."""
    prefix, slash, name = text.rpartition("/")
    if slash and not (re.fullmatch(OBJECT_NAME, prefix) and len(prefix) <= OBJECT_NAME_MAX_CHARACTERS):
        return False
    return bool(_NAME.fullmatch(name))


def is_label_value(text: str) -> bool:
    """Return whether a label may have this value."""
    return not text or bool(_NAME.fullmatch(text))


def fit_object(annotations: Mapping[str, str]) -> bool:
    """Return whether an object may have so long annotations: at most 255 KiB of keys and values."""
    return sum(len(text.encode()) for item in annotations.items() for text in item) <= _ANNOTATIONS_MAX_BYTES

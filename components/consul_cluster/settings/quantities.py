"""Kubernetes quantities such as `250m` and `10Gi`. Pure.

https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/
"""

import re
from decimal import Decimal

# Kubernetes accepts longer exponents, but no quantity above 2^63-1.
_QUANTITY = re.compile(
    r"(?P<number>[0-9]{1,19}(\.[0-9]{1,9})?|\.[0-9]{1,9})(?P<suffix>[numkMGTPE]|[KMGTPE]i|[eE][+-]?[0-9]{1,2})?"
)
_FACTORS = {suffix: Decimal(1000) ** power for power, suffix in enumerate("num kMGTPE", start=-3)} | {
    f"{suffix}i": Decimal(1024) ** power for power, suffix in enumerate("KMGTPE", start=1)
}
_MOST_CPUS = 10_000
_MOST_BYTES = 2**63 - 1

LEAST_BYTES = 2**20
"""The least amount of memory or local storage. A smaller one lacks its unit or has the wrong one, such as `512m`."""


def quantity(text: str) -> Decimal:
    """Return the number that a quantity stands for: 0.1 for `100m`, 1024 for `1Ki`.

    Raises ValueError if the text is not a quantity.
    """
    match = _QUANTITY.fullmatch(text)
    if match is None:
        raise ValueError(f"{text!r} is not a quantity")
    number, suffix = Decimal(match["number"]), match["suffix"] or ""
    # "E" alone is the suffix exa; "e3" and "E3" are exponents.
    if suffix[:1] in ("e", "E") and len(suffix) > 1 and suffix != "Ei":
        return number * Decimal(10) ** int(suffix[1:])
    return number * (_FACTORS[suffix] if suffix else 1)


def is_cpu(text: str) -> bool:
    """Return whether a quantity is an amount of CPU, below 10,000 cores.

    `500Mi` is a valid quantity, but means 524 million cores. Raises ValueError if the text is not a quantity.
    """
    return quantity(text) < _MOST_CPUS


def is_size(text: str) -> bool:
    """Return whether a quantity is a number of bytes that Kubernetes can store, above zero.

    Raises ValueError if the text is not a quantity.
    """
    return 0 < quantity(text) <= _MOST_BYTES


def likely_size(text: str) -> str | None:
    """Return the number of bytes that was probably meant, such as 512Mi for `512MB` or `512m`; None if unclear."""
    match = re.fullmatch(r"([0-9]{1,4}(?:\.[0-9]{1,9})?) ?([mgtp]?)i?b?", text, re.IGNORECASE)
    return f"{match[1]}{(match[2] or 'M').upper()}i" if match else None

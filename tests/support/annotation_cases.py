"""Values of annotations and what they mean, for the tests of their three readers: Python, jq and CEL.

A list has the values that an admission policy accepts. A map named REFUSED has those that it refuses.
"""

from collections.abc import Mapping
from typing import NamedTuple


class MeshCase(NamedTuple):
    """A value of the annotation `mesh`, and what it asks for."""

    text: str
    meshed: bool = True
    transparent: bool = False
    upstreams: tuple[tuple[str, int], ...] = ()


MESH_CASES = [
    MeshCase("true"),
    MeshCase(" True\n"),
    MeshCase("false", meshed=False),
    MeshCase("False", meshed=False),
    MeshCase(" FALSE\n", meshed=False),
    MeshCase("transparent", transparent=True),
    MeshCase("db:5432\n Transparent\n", transparent=True, upstreams=(("db", 5432),)),
    MeshCase("transparent-db:5432", upstreams=(("transparent-db", 5432),)),
    MeshCase("db : 5432, cache:6379,", upstreams=(("db", 5432), ("cache", 6379))),
    MeshCase("a:5432,\nb:5433, c:5434\n", upstreams=(("a", 5432), ("b", 5433), ("c", 5434))),
]

PORT_CASES = [
    ("80", [80]),
    (" 80\n", [80]),
    ("a=80, b = 81,", [80, 81]),
    ("a=80\nb=81\n", [80, 81]),
    ("a=80,\r\nb=81, c=65535", [80, 81, 65535]),
]

UPSTREAM_CASES = [
    ("db:80", [("db", 80)]),
    ("db : 80,\n cart.billing:81\n", [("db", 80), ("cart.billing", 81)]),
    ("db.a.svc:80\ncart.b.svc.cluster.local:81,", [("db.a.svc", 80), ("cart.b.svc.cluster.local", 81)]),
]

TAG_CASES = [
    *((f"a, b{end}", ["a", "b"]) for end in ("", ",", "\n", "\r\n", "\n \n")),
    ("a, b\nc", ["a, b", "c"]),
    ("\n  a,b", ["a,b"]),
    ("a\tb", ["a b"]),
]

META_CASES = [
    ("a=1, b = 2\n", {"a": "1", "b": "2"}),
    ("a=1,2\nb=c=d", {"a": "1,2", "b": "c=d"}),
    # `convert` writes a single item with a comma in this form.
    ("\na=1,2", {"a": "1,2"}),
    ("A_b-0=", {"A_b-0": ""}),
]

_REFUSED_META = ("team", "team: shop\n", "a.b=c", "consul-a=b", "a=1,a=2", "a=1, a =2")

REFUSED_ON_PODS = {
    "port": ("", "0", "65536", "080", "80\u00a0", "http", "80,81", "a=80,a=81", "a=80,b=80", "A=1"),
    "check": ("health", ":admin/a", "tcp/health", "http://web/health", ":0/a", "/a b", "/a%zz"),
    "tags": ("[a, b]", "- a\n- b\n", "a\f, b"),
    "meta": _REFUSED_META,
}

# For a pod with the port 8080 and the upstream db:5432.
REFUSED_IN_MESH = {
    "mesh": (
        *("", "db", "yes", "db=5432", "DB:5432", "db:80", "db:8080", "db:20000", "[db:5432]", "db:5432 cache:6379"),
        *("db:5432,db:5432", "db:5432,cache:5432", "consul:8500", "db-sidecar-proxy:5432"),
    ),
    "port": ("20000", "a=80,b=20001"),
    "check": ("tcp:20000", ":20001/health", "http:5432/a:1"),
    "open-ports": ("metrics", "0", "80 81", "20001", "1,2,3,4,5,6,7,8,9"),
    "envoy-resources": (
        *("cpu=1", "limits.memory=512", "limits.cpu=1,limits.cpu=2", "requests.memory=1Gi", "limits.cpu=10m"),
    ),
}

# For a pod with the upstream cache:6379 in the annotation `mesh`.
REFUSED_UPSTREAMS = {
    "upstreams": (
        *("db", "DB:80", "http://db/", "db:0", "db:20000", "db:80 cart:80", "db.a.b:80", "db.a.svc.other.domain:80"),
        *("db:80, db:80", "db.a:80, db.b:81", "db:80, db.billing:81", "cache:80", "consul:8500", "db-sidecar-proxy:80"),
    ),
}

# For a Service of the type ClusterIP with the port 80. Another namespace owns vault, and billing is external.
REFUSED_ON_SERVICES = {
    "service": ("consul", "vault", "a.b", "no", "billing"),
    "port": ("8080",),
    "address": ("load-balancer",),
    "meta": _REFUSED_META,
}


def pairs(refused: Mapping[str, tuple[str, ...]]) -> list[tuple[str, str]]:
    """Return each value of a map after the name of its annotation."""
    return [(name, value) for name, values in refused.items() for value in values]

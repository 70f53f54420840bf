"""Which service in Consul gets the cluster IP of the Service shop/api."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.addons.syncs.program.kubernetes import Name
from consul_cluster.addons.syncs.program.mesh.cluster_ips import Assignment, assignments, destinations, fingerprint
from consul_cluster.addons.syncs.program.mesh.mesh_state import MeshState, Proxy, Service, Slice
from consul_cluster.addons.syncs.program.mesh.pods import PodKey
from tests.support.mesh_states import address_of, allow, entry, meshed, service, state_of

SPLITTER = entry("splitter", "api")
BY_SUBSET = entry("resolver", "api", DefaultSubset="one")
PODS = [meshed("one"), meshed("two")]


def assigned(selected, pods=PODS, entries=(), **spec):
    """Return the addresses of each service."""
    state = state_of([service(selected, **spec)], pods, entries)
    return {name: [*each.addresses] for name, each in assignments(state, destinations(state)).items()}


def test_a_service_without_a_cluster_ip_loses_its_addresses():
    assert assigned("one") == {"one": ["10.0.0.1"], "two": []}


@pytest.mark.parametrize(
    ("selected", "options", "destination"),
    [
        ("one", {"unready": "one"}, "one"),
        ("one outside", {}, "one"),
        ("one outside", {"unready": "one"}, ""),
        ("one", {"ports": {80: 9090}}, ""),
        ("one", {"clusterIP": "None"}, ""),
        ("one", {"pods": [meshed("one", namespace="bank")]}, ""),
        (address_of("two"), {}, "two"),
        ("api two", {"pods": [meshed("api"), *PODS]}, "api"),
        ("api two", {"pods": [meshed("api"), *PODS], "unready": "api"}, "two"),
        ("one two", {"entries": [SPLITTER]}, "api"),
        ("", {"entries": [SPLITTER]}, "api"),
        ("", {"entries": [SPLITTER], "pods": [meshed("api", namespace="bank")]}, ""),
        ("outside", {"entries": [SPLITTER]}, ""),
        ("", {"entries": [SPLITTER | {"Meta": {"config-map": "shop/rules"}}], "selector": {"app": "api"}}, "api"),
        ("", {"entries": [SPLITTER | {"Meta": {"config-map": "bank/rules"}}], "selector": {"app": "api"}}, ""),
        ("", {"entries": [SPLITTER | {"Meta": {"config-map": "bank/rules"}}]}, "api"),
        # Consul would also choose the pod that is not selected, unless a resolver chooses.
        ("one", {"pods": [meshed("one", "api"), meshed("two", "api")]}, ""),
        ("one", {"pods": [meshed("one", "api"), meshed("two", "api")], "entries": [BY_SUBSET]}, "api"),
        # Of several services: one that is ready, that callers may call, that has most pods, and with the oldest pod.
        ("one two", {"unready": "one"}, "two"),
        ("one two", {"pods": [*PODS, meshed("web", Mode="transparent")], "entries": [allow("two", "web")]}, "two"),
        ("one two more", {"pods": [*PODS, meshed("more", "two")]}, "two"),
        ("one two", {"pods": [meshed("one"), meshed("two", age=1)]}, "two"),
        ("one two", {}, "one"),
    ],
)
def test_the_service_of_a_cluster_ip(selected, options, destination):
    assert [name for name, addresses in assigned(selected, **options).items() if addresses] == destination.split()


def test_a_udp_port_and_the_wildcard_get_no_address():
    made = service("one")
    made[1]["ports"][0]["protocol"] = "UDP"
    state = state_of([made], PODS[:1], [allow("*", "web")])
    assert assignments(state, destinations(state)) == {"one": Assignment(99, ())}


def test_the_hash_is_that_of_earlier_releases():
    made = {
        "web": Assignment(31, ("10.0.0.2", "fd00::2")),
        "job": Assignment(9, ()),
        "db": Assignment(7, ("10.0.0.1",)),
    }
    assert (fingerprint(made), fingerprint({})) == (
        "6353c6cd0b0debcbaba944494858e155",
        "e3b0c44298fc1c149afbf4c8996fb924",
    )


NAMES = st.sampled_from(["a", "b", "c"])
PROXIES = st.builds(Proxy, st.just(PodKey("n", "shop")), NAMES, NAMES, st.sampled_from([80, 81]), st.integers(1, 9))
SLICES = st.lists(st.lists(st.tuples(NAMES, st.booleans()), max_size=2), max_size=12)


@settings(derandomize=True)
@given(st.lists(PROXIES, unique_by=lambda each: each.pod), SLICES)
def test_an_address_leads_to_one_service_whose_pod_the_service_selects(proxies, selected):
    slices = {Name("shop", f"s{at}"): Slice(f"s{at}", {"": 80}, (*each,)) for at, each in enumerate(selected)}
    state = MeshState(proxies, [], {name: Service("", (name.name,), {"": 80}, {}) for name in slices}, slices)
    made = assignments(state, destinations(state))
    addresses = [address for each in made.values() for address in each.addresses]
    assert len(addresses) == len({*addresses})
    assert made.keys() == {each.service for each in proxies}
    for name, each in made.items():
        assert len(each.addresses) <= 8
        own = {proxy.pod for proxy in proxies if (proxy.service, proxy.port) == (name, 80)}
        assert all(own & dict(slices["shop", address].endpoints).keys() for address in each.addresses)

"""Which service in Consul gets the cluster IP of the Service shop/api."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.addons.syncs.program.kubernetes import Name
from consul_cluster.addons.syncs.program.mesh.cluster_ips import (
    Assignment,
    Entry,
    Proxy,
    Slice,
    assignments,
    fingerprint,
    read_cluster_ip,
    read_proxy,
    read_slice,
)
from consul_cluster.addons.syncs.program.mesh.pods import PodKey

SPLITTER = Entry("service-splitter", "api", 1)


def assigned(selected, meshed="shop/one shop/two", entry=None, unready="", port=80, address="10.0.0.1"):
    """Return the addresses of each service. A pod has the name of its service."""
    proxies = [
        {
            "Proxy": {"DestinationServiceName": pod, "LocalServicePort": 80},
            "Meta": {"k8s-namespace": at, "pod-name": pod},
            "CreateIndex": 2,
        }
        for at, pod in (each.split("/") for each in meshed.split())
    ]
    metadata = {"namespace": "shop", "name": "api", "labels": {"kubernetes.io/service-name": "api"}}
    endpoints = [{"targetRef": {"name": pod}, "conditions": {"ready": pod != unready}} for pod in selected.split()]
    api, found = Name("shop", "api"), {"metadata": metadata, "ports": [{"port": port}], "endpoints": endpoints or None}
    made = assignments(
        [read_proxy("node", each) for each in proxies],
        [entry] if entry else [],
        {api: read_cluster_ip({"spec": {"clusterIP": address}})},
        {api: read_slice(found)},
    )
    return {name: [*each.addresses] for name, each in made.items()}


def test_a_service_without_a_cluster_ip_loses_its_addresses():
    assert assigned("one") == {"one": ["10.0.0.1"], "two": []}


@pytest.mark.parametrize(
    ("selected", "options", "service"),
    [
        ("one", {"unready": "one"}, "one"),
        ("one outside", {}, "one"),
        ("one outside", {"unready": "one"}, ""),
        ("one", {"port": 9090}, ""),
        ("one", {"address": "None"}, ""),
        ("one", {"meshed": "bank/one"}, ""),
        ("one two", {}, ""),
        ("api two", {"meshed": "shop/api shop/two"}, "api"),
        ("one two", {"entry": SPLITTER}, "api"),
        ("", {"entry": SPLITTER}, "api"),
        ("", {"entry": SPLITTER, "meshed": "bank/api"}, ""),
        ("outside", {"entry": SPLITTER}, ""),
    ],
)
def test_the_service_of_a_cluster_ip(selected, options, service):
    assert [name for name, addresses in assigned(selected, **options).items() if addresses] == service.split()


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


PODS = st.sampled_from(["a", "b", "c"])
PROXIES = st.builds(Proxy, st.just(PodKey("n", "shop")), PODS, PODS, st.sampled_from([80, 81]), st.integers(1, 9))
SLICES = st.lists(st.lists(st.tuples(PODS, st.booleans()), max_size=2), max_size=12)


@settings(derandomize=True)
@given(st.lists(PROXIES, unique_by=lambda each: each.pod), SLICES)
def test_an_address_leads_to_one_service_whose_pod_the_service_selects(proxies, selected):
    slices = {Name("shop", f"s{at}"): Slice(f"s{at}", frozenset([80]), (*each,)) for at, each in enumerate(selected)}
    made = assignments(proxies, [], {name: name.name for name in slices}, slices)
    addresses = [address for each in made.values() for address in each.addresses]
    assert len(addresses) == len({*addresses})
    assert made.keys() == {each.service for each in proxies}
    for service, each in made.items():
        assert len(each.addresses) <= 8
        own = {proxy.pod for proxy in proxies if (proxy.service, proxy.port) == (service, 80)}
        assert all(own & dict(slices["shop", address].endpoints).keys() for address in each.addresses)

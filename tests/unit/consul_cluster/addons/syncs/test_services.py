"""What the sync makes of the Service shop/web, its EndpointSlices, and the catalog."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.addons.syncs.program.annotations import PREFIX, NameRules, Problem, Registration, read_service
from consul_cluster.addons.syncs.program.client import encoded
from consul_cluster.addons.syncs.program.kubernetes import Name
from consul_cluster.addons.syncs.program.name_owners import name_owners
from consul_cluster.addons.syncs.program.services.catalog import EXTERNAL, Entries, read_entries, steps, transactions
from consul_cluster.addons.syncs.program.services.instances import Instance, instances_of, read_slice
from consul_cluster.basics.naming import Naming

WEB = Name("shop", "web")
OWNERS = name_owners(["bank/vault"], ["pay"])
RULES = NameRules(Naming("consul", "consul").reserved_services, OWNERS, suffix=False)
SEEDED = settings(derandomize=True)


def endpoints(*conditions, family="IPv4"):
    return {
        "metadata": {"namespace": "shop", "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": family,
        "ports": [{"name": "", "port": 8080}],
        "endpoints": [{"addresses": [f"10.0.0.{at}"], "conditions": each} for at, each in enumerate(conditions)],
    }


def wanted(*slices, **annotations):
    own = {PREFIX + key: value for key, value in ({"service": "true"} | annotations).items()}
    service = {"metadata": {"namespace": "shop", "name": "web", "annotations": own}, "spec": {"ports": [{"port": 80}]}}
    found = read_service(service, RULES)
    return instances_of(WEB, found, map(read_slice, slices)) if isinstance(found, Registration) else found or []


def having(instances, *other_checks):
    return Entries({each.id: each for each in instances}, {*other_checks})


def operations(now, live):
    plan = steps("node", now, live, OWNERS)
    return [f"{body['Verb']} {kind}" for step in plan for operation in step for kind, body in operation.items()]


def test_only_a_pod_that_serves_and_stays_is_healthy():
    conditions = ({}, {"ready": False}, {"ready": True, "serving": False}, {"ready": True, "terminating": True})
    assert [each.status for each in wanted(endpoints(*conditions))] == ["passing", *["critical"] * 3]


def test_an_endpoint_in_several_slices_is_one_instance():
    unready = endpoints({"ready": False})
    (instance,) = wanted(unready, endpoints({}), unready, endpoints({}, {}, family="IPv6"))
    assert (instance.id, instance.port, instance.status) == ("shop.web.10.0.0.0", 8080, "passing")


@SEEDED
@given(st.sampled_from(["service", "port", "address", "tags", "meta"]), st.text(st.characters(codec="utf-8")))
def test_any_value_gives_an_instance_or_a_problem_in_one_line(key, value):
    found = wanted(endpoints({}), **{key: value})
    if isinstance(found, Problem):
        assert found.text.startswith(f"annotation consul-cluster/{key} = ")
        assert len(found.text.splitlines()) == 1
    else:
        assert len(found) == 1


WORDS = st.from_regex(r"[a-b0-9_]{1,5}", fullmatch=True)


@SEEDED
@given(st.dictionaries(WORDS, WORDS, min_size=1), st.sampled_from([",", " , ", "\n", "\r\n", "\n  "]), st.booleans())
def test_lists_mean_the_same_however_they_are_laid_out(meta, separator, ends_line):
    tags, pairs = (separator.join(each) + "\n" * ends_line for each in (meta, map(" = ".join, meta.items())))
    (instance,) = wanted(endpoints({}), tags=tags, meta=pairs)
    assert instance.tags == (*meta,)
    assert meta.items() < instance.meta.items()


@pytest.mark.parametrize("name", ["consul", "consul-login", "db-sidecar-proxy", "Vault", "pay"])
def test_a_reserved_name_is_refused(name):
    assert f"another name than {name.lower()}" in wanted(endpoints({}), service=name).text


def test_an_invisible_character_is_shown():
    assert r'"we\u200bb" cannot be used' in wanted(service="we\u200bb").text


def test_only_differences_are_written():
    before = wanted(endpoints({}, {}))
    live = having(before)
    assert operations(before, live) == operations(wanted(service="a.b"), live) == []
    assert operations(wanted(endpoints({"ready": False})), live) == ["set Check", "delete Service"]
    assert operations(wanted(endpoints({}, {}, {})), live) == ["set Service", "set Check"]
    assert operations(wanted(endpoints({}, {}), service="false"), live) == ["delete Service"] * 2
    assert operations(before, having(before, "other")) == ["delete Check"]
    reserved = having([before[0]._replace(service="vault"), before[1]])
    assert operations(wanted(service="vault"), reserved) == ["delete Service"]


def test_an_instance_without_a_port_is_written_once():
    (live,) = read_entries([{"ID": "shop.web.a", "Service": "a", "Address": "10.0.0.1", "Tags": None}], []).values()
    assert operations([Instance("shop.web.a", "a", "10.0.0.1", 0)], live) == []


@pytest.mark.parametrize("instance", ["db_10.0.0.1:80", "a.b", "../a.b.c", "A.b.c"])
def test_other_ids_belong_to_no_service(instance):
    assert [*read_entries([{"ID": instance, "Service": "db"}], [])] == [EXTERNAL]


INSTANCES = st.lists(
    st.builds(
        Instance,
        id=st.sampled_from([f"shop.web.{letter}" for letter in "abcd"]),
        service=st.sampled_from(["web", "site"]),
        address=st.just("10.0.0.1"),
        port=st.sampled_from([0, 80]),
        tags=st.sampled_from([(), ("a",)]),
        meta=st.sampled_from([{}, {"a": "b"}]),
        status=st.sampled_from(["", "passing", "critical"]),
    ),
    unique_by=lambda each: each.id,
)


def apply(operation, services, checks):
    """Do what Consul does. tests/full/offline/test_syncs.py sends such operations to a real one."""
    ((kind, body),) = operation.items()
    table, key = (services, body[kind]["ID"]) if kind == "Service" else (checks, body[kind]["CheckID"])
    if body["Verb"] == "set":
        table[key] = body[kind]
    else:
        del table[key]
        checks.pop(key, None)


@SEEDED
@given(INSTANCES, INSTANCES)
def test_one_plan_leads_from_any_catalog_to_any_other_and_no_instance_lacks_its_check(first, second):
    services, checks = {}, {"stray": {"CheckID": "stray", "ServiceID": "shop.web.a"}}

    def live():
        return read_entries(services.values(), checks.values()).get(WEB, Entries())

    for goal in (first, second):
        for step in steps("node", goal, live(), OWNERS):
            known = {*services}
            for operation in step:
                apply(operation, services, checks)
            assert {each.id for each in goal if each.status} & (services.keys() - known) <= checks.keys()
        assert live() == having(goal)
        assert steps("node", goal, live(), OWNERS) == []


@SEEDED
@given(INSTANCES, INSTANCES)
def test_no_transaction_gives_an_id_of_the_catalog_another_name(first, second):
    names = {instance.id: instance.service for instance in first}
    for operations in transactions(steps("node", second, having(first), OWNERS)):
        changes = [(each["Service"]["Verb"], each["Service"]["Service"]) for each in operations if "Service" in each]
        assert all(names.get(service["ID"], service["Service"]) == service["Service"] for _, service in changes)
        for verb, service in changes:
            names.pop(service["ID"], None)
            if verb == "set":
                names[service["ID"]] = service["Service"]
    assert names == {instance.id: instance.service for instance in second}


@SEEDED
@given(st.integers(0, 200), st.sampled_from([1, 4000, 40_000]))
def test_transactions_fit_consuls_limits(count, size):
    plan = [[{"step": number, "data": "x" * size}, {"step": number}] for number in range(count)]
    made = [*transactions(plan)]
    assert [operation for each in made for operation in each] == [operation for step in plan for operation in step]
    assert all(len(each) < 128 and len(each) % 2 == 0 and len(encoded(each)) < 512 * 1024 for each in made)

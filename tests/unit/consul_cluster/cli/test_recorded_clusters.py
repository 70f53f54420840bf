"""Which clusters a stack's state has, and which one a command is for."""

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster, choose, clusters
from consul_cluster.cli.terminal import OperationError
from tests.support.exported import CA_CERTIFICATE, exported
from tests.support.own_ca import own_ca

EAST = RecordedCluster(Naming("east", "shop"), {"east-ca": CA_CERTIFICATE})
WEST = RecordedCluster(Naming("west", "shop"), {"west-ca": CA_CERTIFICATE})
OTHER_EAST = RecordedCluster(Naming("east", "office"), {"east-ca": CA_CERTIFICATE})


def test_clusters_of_any_name_and_namespace_are_found() -> None:
    assert list(clusters(exported(("east", "shop"), ("east", "office")))) == [EAST, OTHER_EAST]


def test_a_new_stack_has_no_clusters() -> None:
    assert list(clusters({"version": 3, "deployment": {"manifest": {}}})) == []


def test_a_cluster_without_its_ca_is_not_complete() -> None:
    assert list(clusters(exported(("east", "shop"), ca=False))) == [RecordedCluster(Naming("east", "shop"), {})]


def test_a_replaced_ca_that_is_still_to_be_deleted_is_ignored() -> None:
    state = exported(("east", "shop"))
    old = state["deployment"]["resources"][-1]
    state["deployment"]["resources"].append(old | {"outputs": {"certPem": "OLD"}, "delete": True})
    assert list(clusters(state)) == [EAST]


def with_record(record):
    state = exported(("east", "shop"))
    component = state["deployment"]["resources"][1]["urn"]
    urn = f"{component.removesuffix('::east')}$pulumi:index:Stash::east"
    stash = {"urn": urn, "type": "pulumi:index:Stash", "parent": component, "outputs": {"input": record}}
    state["deployment"]["resources"].append(stash)
    return state


def test_what_the_record_has_encrypted_is_unknown():
    hidden = ["a", {"ciphertext": "x"}]
    (found,) = clusters(with_record({"serverReplicas": 5.0, "usedAddOns": hidden, "accessors": hidden}))
    assert (len(found.server_pods), found.record.accessors.declared) == (5, set())


def test_the_state_of_a_later_version_is_refused():
    with pytest.raises(OperationError, match="its state has format 9"):
        list(clusters(with_record({"format": 9.0})))


def test_the_acl_job_is_known_as_the_stack_declares_it() -> None:
    state = exported(("east", "shop"))
    component = state["deployment"]["resources"][1]["urn"]
    job = {"urn": "…::east-acl", "type": "kubernetes:batch/v1:Job", "parent": component, "inputs": {"spec": {}}}
    state["deployment"]["resources"] += [job, job | {"urn": "…::east-health", "inputs": {}}]
    (found,) = clusters(state)
    assert found.acl_job == {"spec": {}}


def test_a_given_ca_in_use_has_its_own_certificate_without_those_of_its_issuers() -> None:
    own, unused = own_ca(), own_ca()
    state = exported(("east", "shop"))
    inputs = state["deployment"]["resources"][1]["inputs"]
    # Numbers in the state are floats.
    inputs |= {"caKeys": [2.0, 1.0], "caCertificates": {"2": own.chain, "3": unused.chain}}
    (found,) = clusters(state)
    assert found.ca_certificates == {"east-ca": CA_CERTIFICATE, "east-ca-2": own.chain.removesuffix(own.root)}


def test_a_given_ca_of_the_first_generation_has_the_name_of_the_first_key() -> None:
    own = own_ca()
    state = exported(("east", "shop"), ca=False)
    state["deployment"]["resources"][1]["inputs"] |= {"caKeys": [1.0], "caCertificates": {"1": own.root}}
    (found,) = clusters(state)
    assert found.ca_certificates == {"east-ca": own.root}


@pytest.mark.parametrize(
    ("found", "component", "namespace", "chosen"),
    [
        ([EAST], None, None, EAST),
        ([EAST, WEST], "west", None, WEST),
        ([EAST, OTHER_EAST], None, "office", OTHER_EAST),
        ([EAST, WEST, OTHER_EAST], "east", "shop", EAST),
    ],
    ids=["the only one", "by its name", "by its namespace", "by both"],
)
def test_one_cluster_is_chosen(
    found: list[RecordedCluster], component: str | None, namespace: str | None, chosen: RecordedCluster
) -> None:
    assert choose("blue", found, component, namespace) == chosen


@pytest.mark.parametrize(
    ("found", "component", "namespace", "message"),
    [
        ([], None, None, "Stack blue has no Consul cluster: create it with pulumi up --stack blue"),
        (
            [WEST, EAST],
            None,
            None,
            "In stack blue, several Consul clusters match: choose one with --component and --namespace. "
            "The stack has east in the namespace shop; west in the namespace shop",
        ),
        ([EAST, OTHER_EAST], "east", None, "several Consul clusters match"),
        ([EAST], "west", None, "no Consul cluster matches"),
        ([EAST], "east", "office", "no Consul cluster matches"),
    ],
    ids=["none", "several", "several of one name", "another name", "another namespace"],
)
def test_a_cluster_that_is_not_unique_is_an_error(
    found: list[RecordedCluster], component: str | None, namespace: str | None, message: str
) -> None:
    with pytest.raises(OperationError) as error:
        choose("blue", found, component, namespace)
    assert message in str(error.value)

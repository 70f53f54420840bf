"""The choice of the volumes, and the checks of a cluster. The scenario `platforms` has real ones."""

from unittest.mock import Mock

import pulumi
import pytest
import yaml

from consul_cluster.addons.catalog.registration_objects import MUTATING_POLICIES
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import HOSTNAME_LABEL, LOCAL_DISK_LABELS, ZONE_LABEL
from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.resources.contribution import Question
from consul_cluster.resources.kubernetes.platform import (
    Classes,
    Node,
    Platform,
    classes_in,
    listed,
    needed_apis,
    nodes_in,
)
from consul_cluster.settings import SettingsError
from consul_cluster.state.record import Mark, Record
from consul_cluster.state.update import Update
from consul_cluster.update.choices import with_storage, without_local_ingress
from consul_cluster.update.decide import decide
from consul_cluster.update.rules.platform import platform_problems, platform_warnings
from tests.support.add_ons import added
from tests.support.graph import development, production
from tests.support.plans import facts_of
from tests.support.settings import DEVELOPMENT, as_config
from tests.support.stack import PROJECT_DIR
from tools.devcluster.addons import INGRESS_CLASS

NEW = Update(servers_so_far=3)
RUNNING = Update(Record(mark=Mark(), servers_so_far=3), servers_so_far=3)
FORBIDDEN = KubectlError("kubectl failed: Forbidden")
DISKS = [Node(name, LOCAL_DISK_LABELS) for name in "abcd"]
PLAIN = [Node(name, {}) for name in "abc"]
GP3 = Classes(["gp2", "gp3"], "gp3")


def after(*, healthy=False, storage_class="", storage_nodes=()):
    return Update(Record(mark=Mark() if healthy else None, storage_nodes=storage_nodes), storage_class=storage_class)


def chosen(platform, update=NEW, **changes):
    settings = with_storage(development(storage_nodes=(), **changes), update, platform)
    return settings.storage_class or "".join(settings.storage_nodes)


@pytest.mark.parametrize(
    ("platform", "expected"),
    [
        (Platform(DISKS, GP3), "abc"),
        (Platform([*PLAIN, DISKS[3]], GP3), "ddd"),
        (Platform(DISKS[:2], FORBIDDEN), "aba"),
        (Platform([DISKS[0]._replace(taints=[{"key": "cordoned", "effect": "NoSchedule"}]), *DISKS[1:]], GP3), "bcd"),
        (Platform(PLAIN, GP3), "gp3"),
        (Platform([], GP3), "gp3"),
        (Platform(FORBIDDEN, GP3), "gp3"),
        (Platform(FORBIDDEN, FORBIDDEN), ""),
    ],
)
def test_disks_come_before_the_default_class(platform, expected):
    assert chosen(platform) == expected


def test_a_disk_on_a_node_that_is_not_selected_is_not_chosen():
    assert chosen(Platform(DISKS, GP3), node_selector={"pool": "consul"}) == "gp3"
    settings = development(storage_nodes=(), node_selector={"pool": "consul"})
    with pytest.raises(pulumi.RunError, match="nodeSelector, which matches none of the nodes with a disk: a, b, c, d"):
        decide(settings, facts_of(settings, platform=Platform(DISKS, Classes())))


def test_without_a_default_class_the_others_are_named():
    settings, platform = development(storage_nodes=()), Platform(PLAIN, Classes(["gp2"]))
    with pytest.raises(pulumi.RunError, match=r"no default StorageClass; it has gp2\. Set storageClass; or create"):
        decide(settings, facts_of(settings, platform=platform))
    depends = pulumi.ResourceOptions(depends_on=[Mock(pulumi.Resource)])
    assert not decide(settings, facts_of(settings, platform=platform, opts=depends)).settings.names_storage


@pytest.mark.parametrize("healthy", [True, False])
@pytest.mark.parametrize("platform", [Platform(DISKS, GP3), Platform(FORBIDDEN, FORBIDDEN)])
def test_the_choice_stays(platform, healthy):
    assert chosen(platform, after(healthy=healthy, storage_class="gp2")) == "gp2"
    on_nodes = after(healthy=healthy, storage_nodes=("c", "b", "a"))
    assert chosen(platform, on_nodes) == chosen(platform, on_nodes, server_replicas=1) == "cba"
    assert chosen(platform, on_nodes, server_replicas=5) == "cbacb"


@pytest.mark.parametrize(
    ("recorded", "kept"), [({"storage_class": "gone"}, "gone"), ({"storage_nodes": ("x",)}, "xxx")]
)
def test_only_a_cluster_that_never_ran_gives_up_what_does_not_exist(recorded, kept):
    assert chosen(Platform(PLAIN, GP3), after(**recorded)) == "gp3"
    assert chosen(Platform(PLAIN, GP3), after(healthy=True, **recorded)) == kept


def test_production_stays_explicit():
    with pytest.raises(SettingsError, match="in production, the servers' data needs a place"):
        Settings(environment="production")


def test_the_newest_default_class_counts():
    def item(name, created, annotation="storageclass.kubernetes.io/is-default-class", value="true"):
        return {"metadata": {"name": name, "creationTimestamp": created, "annotations": {annotation: value}}}

    beta = item("b", "2021", "storageclass.beta.kubernetes.io/is-default-class")
    assert classes_in([item("c", "2022", value="false"), beta, item("a", "2020")]) == (["a", "b", "c"], "b")


def problems(settings, platform, update=NEW):
    return [str(problem).removeprefix("consul-cluster:") for problem in platform_problems(settings, update, platform)]


def test_a_problem_names_what_the_cluster_has():
    assert problems(development(storage_nodes=("a", "x", "c", "unused")), Platform(PLAIN)) == [
        'storageNodes[1] = "x" cannot be used: this Kubernetes has no such node; it has a, b, c'
    ]
    assert problems(production(), Platform(PLAIN, GP3)) == [
        'storageClass = "fast" cannot be used: this Kubernetes has no such StorageClass; it has gp2, gp3'
    ]
    settings = development(client_namespaces=["shop"], register_pods=True)
    (said,) = problems(settings, Platform(missing_apis={MUTATING_POLICIES: "v1.35.1"}))
    assert said.startswith("registerPods = true cannot be used: this Kubernetes (v1.35.1) has no MutatingAdmission")
    assert listed(map(str, range(5000))).endswith("9 and 4990 more")


def test_a_volume_needs_the_label_of_its_node():
    nodes = [Node("ip-1.ec2.internal", {HOSTNAME_LABEL: "ip-1"})]
    assert problems(development(storage_nodes=("ip-1",) * 3), Platform(nodes)) == []
    assert problems(development(storage_nodes=("ip-1.ec2.internal",) * 3), Platform(nodes))[0].endswith("write ip-1")


def test_a_running_cluster_whose_node_is_gone_can_be_updated():
    settings = development(storage_nodes=("a", "b", "x"))
    assert problems(settings, Platform(PLAIN), RUNNING) == []
    assert [*platform_warnings(settings, RUNNING, Platform(PLAIN))] == [
        "consul-cluster:storageNodes[2]: server 2 cannot start on x: its node does not exist"
    ]


def test_what_another_resource_may_create_is_only_a_warning():
    platform, depends = Platform(PLAIN, GP3), pulumi.ResourceOptions(depends_on=[Mock(pulumi.Resource)])
    warning, *_ = decide(production(), facts_of(production(), platform=platform, opts=depends)).warnings
    assert "no such StorageClass" in warning
    with pytest.raises(pulumi.RunError, match="no such StorageClass"):
        decide(production(), facts_of(production(), platform=platform))


def test_no_message_shows_a_secret():
    settings = Settings.parse(as_config(DEVELOPMENT | {"storageNodes": ["hidden"] * 3}), {"storageNodes"})
    said = [*problems(settings, Platform(PLAIN)), *platform_warnings(settings, RUNNING, Platform(PLAIN))]
    assert (len(said), "hidden" in str(said)) == (3, False)


@pytest.mark.parametrize(("zones", "refused", "warned"), [("", 1, 1), ("aaa", 1, 1), ("aab", 0, 1), ("abc", 0, 0)])
def test_a_required_spread_needs_zones(zones, refused, warned):
    nodes = [Node(f"n{index}", {ZONE_LABEL: zone}) for index, zone in enumerate(zones)] or PLAIN
    settings = production(zone_spread="required")
    assert len(problems(settings, Platform(nodes))) == refused
    assert problems(settings, Platform(nodes), RUNNING) == []
    assert problems(production(zone_spread="required", node_selector={"pool": "empty"}), Platform(nodes)) == []
    assert len([*platform_warnings(settings, RUNNING, Platform(nodes))]) == warned


def test_too_few_nodes_are_named_with_their_obstacles():
    def item(name, *taints):
        return {"metadata": {"name": name}, "spec": {"taints": taints}}

    own, soft = {"key": "own", "value": "db", "effect": "NoSchedule"}, {"key": "soft", "effect": "PreferNoSchedule"}
    platform = Platform(nodes_in([item("c", own), item("b", soft), item("a")]))
    (warning,) = platform_warnings(production(), NEW, platform)
    assert warning.startswith("The servers need 3 nodes, and can run on a, b (c has the taint own).")
    assert problems(production(), platform) == []
    for toleration, warnings in (({"key": "own", "value": "db"}, 0), ({"operator": "Exists"}, 0), ({"key": "own"}, 1)):
        assert len([*platform_warnings(production(tolerations=[toleration]), NEW, platform)]) == warnings


@pytest.mark.parametrize(
    ("changes", "classes", "expected"),
    [
        ({}, Classes(["nginx"], "nginx"), ""),
        ({}, Classes(), "no default IngressClass; it has none. Install an ingress controller"),
        ({}, Classes(["nginx"]), "no default IngressClass; it has nginx. Set ingressClass"),
        ({"ingress_class": "nginx"}, Classes(["nginx"]), ""),
        ({"ingress_annotations": {"kubernetes.io/ingress.class": "nginx"}}, Classes(["nginx"]), ""),
        ({"ingress_class": "alb"}, Classes(["nginx"], "nginx"), "no such IngressClass; it has nginx"),
        ({"ingress_class": INGRESS_CLASS}, Classes(["nginx"], "nginx"), "no such IngressClass; it has nginx"),
    ],
)
def test_an_ingress_without_a_class_is_a_warning(changes, classes, expected):
    settings = development(ingress_enabled=True, ingress_host="a.example", **changes)
    said = "".join(platform_warnings(settings, NEW, Platform(ingress_classes=classes)))
    assert (expected in said, bool(said)) == (True, bool(expected))


def stack_dev() -> Settings:
    config = yaml.safe_load((PROJECT_DIR / "Pulumi.dev.yaml").read_text())["config"]
    return Settings.parse(as_config({key.partition(":")[2]: value for key, value in config.items()}), set())


def test_the_stack_dev_names_the_local_class_and_does_not_miss_it_elsewhere() -> None:
    settings = stack_dev()
    assert settings.ingress_class == INGRESS_CLASS
    assert [*platform_warnings(settings, NEW, Platform(ingress_classes=Classes(["nginx"], "nginx")))] == []


@pytest.mark.parametrize(
    ("classes", "has_ingress"),
    [(Classes([INGRESS_CLASS]), True), (Classes(["alb"], "alb"), False), (Classes(), False), (None, True)],
    ids=["the local Kubernetes", "another controller", "no controller", "unknown"],
)
def test_the_stack_dev_has_no_ingress_on_another_kubernetes(classes: Classes | None, has_ingress: bool) -> None:
    settings = without_local_ingress(stack_dev(), Platform(ingress_classes=classes))
    assert (settings.has_ingress, bool(settings.ui_url)) == (has_ingress, has_ingress)


def test_openshift_is_recognized():
    platform = Platform([Node(name, {"node.openshift.io/os_id": "rhcos"}) for name in "abc"])
    assert "openshift: the nodes are those of OpenShift" in "".join(platform_warnings(production(), NEW, platform))
    assert [*platform_warnings(production(openshift=True), NEW, platform)] == []


def test_without_an_answer_nothing_is_refused():
    platform = Platform(FORBIDDEN, FORBIDDEN, None, FORBIDDEN)
    assert (problems(production(), platform), [*platform_warnings(production(), NEW, platform)]) == ([], [])
    answers = {Question(subject, print): FORBIDDEN for subject in ("nodes", "StorageClasses", "APIs")}
    (note,) = decide(production(), facts_of(production(), platform=platform, answers=answers)).notes
    assert note == "Not checked: nodes, StorageClasses, APIs. The reason: kubectl failed: Forbidden"


def test_only_settings_need_apis():
    assert [*needed_apis(production()), *added(production()).apis] == []
    settings = production(
        monitoring="operator", monitoring_namespace="a", register_services=True, client_namespaces=["b"]
    )
    assert [api.kind for api in added(settings).apis] == ["ServiceMonitor", "ValidatingAdmissionPolicy"]

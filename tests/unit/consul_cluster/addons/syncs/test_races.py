"""Orders of events that real servers rarely show."""

from types import SimpleNamespace

import pytest

from consul_cluster.addons.catalog.add_on import sync_program
from consul_cluster.addons.syncs.program.client import StatusError
from consul_cluster.addons.syncs.program.consul import OvertakenError
from consul_cluster.addons.syncs.program.kubernetes import Name
from consul_cluster.addons.syncs.program.mesh.cluster_ips import Assignment, fingerprint
from consul_cluster.addons.syncs.program.mesh.cluster_ips_sync import ClusterIpSync
from consul_cluster.addons.syncs.program.mesh.pods import MeshPod, PodKey
from consul_cluster.addons.syncs.program.mesh.readiness import Check
from consul_cluster.addons.syncs.program.mesh.readiness_sync import ReadinessSync
from consul_cluster.addons.syncs.program.pod import Pod
from consul_cluster.addons.syncs.program.services.catalog import EXTERNAL
from consul_cluster.addons.syncs.program.services.sync import Config, ServiceSync
from consul_cluster.basics.naming import Naming
from tests.support.graph import development

OLD, NEW = ({"web": Assignment(1, addresses)} for addresses in (("10.0.0.1",), ("10.0.0.1", "10.0.0.2")))


class Addresses:
    """A Consul whose Envoys get the addresses with each change of proxy-defaults. `delay` runs before one write."""

    def __init__(self):
        self.defaults, self.addresses, self.in_envoys, self.delay = {"ModifyIndex": 1}, [], [], None

    def read(self, _path):
        return [self.defaults]

    def write(self, _path, body):
        delay, self.delay = self.delay, None
        if delay:
            delay()
        self.addresses = body["ManualVIPs"]

    def check_and_set(self, _method, _path, index, entry):
        if index != self.defaults["ModifyIndex"]:
            raise OvertakenError
        self.defaults, self.in_envoys = entry | {"ModifyIndex": index + 1}, self.addresses


def test_a_pod_that_has_written_outdated_addresses_corrects_them_and_tells_the_envoys():
    def publish(sync, wanted):
        sync._publish(wanted, consul.defaults)

    consul = Addresses()
    late, quick = (ClusterIpSync(Pod(consul, None, None), None, [], [], {}, "consul") for _ in range(2))
    consul.delay = lambda: publish(quick, NEW)
    with pytest.raises(OvertakenError):
        publish(late, OLD)
    assert consul.addresses == ["10.0.0.1"]
    # As an Envoy that connects at this moment.
    consul.in_envoys = consul.addresses
    publish(late, NEW)
    assert consul.addresses == consul.in_envoys == ["10.0.0.1", "10.0.0.2"]
    for sync in (quick, late):
        publish(sync, NEW)
    assert consul.defaults == {"ModifyIndex": 4, "Meta": {"cluster-ips": fingerprint(NEW)}}


def test_a_pod_that_repeats_a_write_between_the_others_write_and_its_hash_tells_the_envoys():
    consul = Addresses()
    late, quick = (ClusterIpSync(Pod(consul, None, None), None, [], [], {}, "consul") for _ in range(2))
    quick._publish(OLD, consul.defaults)

    def overtaken_check_and_set(*arguments):
        del consul.check_and_set
        late._publish(OLD, consul.defaults)
        consul.check_and_set(*arguments)

    consul.check_and_set = overtaken_check_and_set
    quick._publish(NEW, consul.defaults)
    assert consul.in_envoys == ["10.0.0.1"]
    late._publish(NEW, consul.defaults)
    assert consul.in_envoys == ["10.0.0.1", "10.0.0.2"]
    for sync in (quick, late, late, quick):
        sync._publish(NEW, consul.defaults)
    assert consul.defaults == {"ModifyIndex": 5, "Meta": {"cluster-ips": fingerprint(NEW)}}


def test_a_key_whose_instances_cannot_be_read_hinders_no_other(tmp_path):
    def read(path):
        if path.startswith("health/service/a%2F%2Fb?"):
            raise StatusError("Consul", 301, "")
        return []

    config = vars(sync_program(Naming("consul", "consul"), development(external_services={"db": ["a.test:1"]})).config)
    consul = SimpleNamespace(read=read, transact=lambda *_, **__: [{"KV": {"ModifyIndex": 1}}])
    sync = ServiceSync(Config(**config | {"problems_file": tmp_path / "problems"}), Pod(consul, None, None))
    sync._names[Name("a", "b")] = {"a//b"}
    done = sync.reconcile([Name("a", "b"), EXTERNAL])
    assert next(done) == EXTERNAL
    with pytest.raises(StatusError):
        next(done)


def test_a_cache_that_has_missed_a_change_writes_nothing_and_only_then_are_all_slices_listed():
    key, name = PodKey("n", "shop", "a-1"), Name("shop", "slice")
    ready, stopping = ({key: MeshPod("a", "", serves, True, not serves)} for serves in (True, False))
    check = {"Node": "n", "ServiceID": "a-1", "Notes": "shop/a", "Type": "pod-readiness", "Status": "critical"}
    check = dict.fromkeys(Check._fields, "web") | check
    for cached, actual, calls in (
        (ready, ready, ["write"]),
        (ready, stopping, ["list"]),
        (stopping, stopping, []),
    ):
        made = []
        consul = SimpleNamespace(read=lambda _: [check], transact=lambda _, made=made: made.append("write"))
        slices = SimpleNamespace(
            feed=lambda *_: None,
            cached=lambda pods=cached: {name: pods},
            current_one=lambda _, pods=actual: pods,
            current=lambda pods=actual, made=made: made.append("list") or {name: pods},
        )
        ReadinessSync(consul, slices, ["shop"], ["shop"], 0, {}).reconcile([key])
        assert made == calls

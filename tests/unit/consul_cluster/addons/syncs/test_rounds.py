"""The queue, the rounds, and what a pod reports about them."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.addons.syncs.program.client import SyncError
from consul_cluster.addons.syncs.program.consul import OvertakenError
from consul_cluster.addons.syncs.program.health import answer
from consul_cluster.addons.syncs.program.rounds import Queue, Sync
from consul_cluster.addons.syncs.program.tasks import Tasks, back_off_seconds
from tests.support.consul import wait_for


class Scripted(Sync):
    """Its audit finds the keys `wrong`. A round ends with the error of a key that has one, after all other keys."""

    audit_seconds, give_way_seconds = 3600, 0.01

    def __init__(self, *wrong, **errors):
        super().__init__()
        self.wrong, self.errors, self.rounds, self.tasks = wrong, errors, [], Tasks()
        self.start(self.tasks, "Test")

    def audit(self):
        return self.wrong

    def reconcile(self, keys):
        errors = self.errors.copy()
        self.rounds.append(keys)
        yield from (key for key in keys if key not in errors)
        for key in errors.keys() & keys:
            raise errors[key]

    def says(self, path):
        return answer(path, "sync", self.tasks.all)


@settings(derandomize=True)
@given(st.lists(st.dictionaries(st.integers(0, 30), st.booleans()), min_size=1))
def test_each_key_is_taken_once_and_changes_do_not_wait_for_the_backlog(additions):
    queue, taken = Queue(), []
    for keys in additions:
        queue.add(keys)
    assert queue.take(40, 0).keys() == (urgent := {key for keys in additions for key in keys if keys[key]})
    while queue.has_backlog:
        taken += queue.take(40, 2)
    assert sorted(taken) == sorted({key for keys in additions for key in keys} - urgent)


def test_a_postponed_key_waits_although_it_changes_again():
    queue = Queue()
    queue.postpone({"failing": True}, 3600)
    queue.add({"failing": True, "other": True})
    assert (queue.take(9, 9), queue.has_backlog) == ({"other": True}, True)


@pytest.mark.parametrize("error", [OvertakenError(), SyncError("refused"), KeyError("a defect")])
def test_only_unfinished_keys_are_repeated_and_the_pod_is_ready_when_none_is_left(error):
    sync = Scripted("right", "new", new=error)
    wait_for("a second try", lambda: len(sync.rounds) > 1, 10)
    assert sync.rounds[:2] == [["right", "new"], ["new"]]
    assert sync.says("/readyz") == (503, "not up to date: Test\n")
    assert 'age_seconds{sync="sync",task="Test"} +Inf\n' in sync.says("/metrics")[1]
    assert sync.says("/livez")[0] == 200
    sync.errors = {}
    wait_for("readiness", lambda: sync.says("/readyz")[0] == 200, 10)
    has_no_error = 'errors_total{sync="sync",task="Test"} 0\n' in sync.says("/metrics")[1]
    assert has_no_error == isinstance(error, OvertakenError)


@pytest.mark.parametrize(("failures", "most_seconds"), [(1, 0.25), (3, 1), (5, 4), (10**6, 4)])
def test_the_pause_doubles_up_to_a_limit_and_varies(failures, most_seconds):
    pauses = {back_off_seconds(failures) for _ in range(20)}
    assert most_seconds / 2 <= min(pauses) < max(pauses) <= most_seconds

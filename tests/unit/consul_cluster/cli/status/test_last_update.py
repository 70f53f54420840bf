"""What Pulumi's history says about the last update."""

import json
from pathlib import Path
from typing import Any

import pytest

from consul_cluster.cli.status.last_update import problem_in, update_problem
from tests.support.scripts import write_program

FAILED = "The last pulumi up of the whole stack failed, was interrupted, or still runs"


def update(result: str = "succeeded", kind: str = "update", *flags: str) -> dict[str, Any]:
    """Return an entry of the history, as `pulumi stack history --json` prints it."""
    environment = {"pulumi.version": "v3.259.0", **{f"pulumi.flag.{flag}": "set" for flag in flags}}
    return {"kind": kind, "environment": environment, "result": result}


@pytest.mark.parametrize(
    ("history", "problem"),
    [
        ([], None),
        ([update(), update("failed")], None),
        ([update("failed"), update()], FAILED),
        ([update(kind="refresh"), update("failed")], FAILED),
        ([update("succeeded", "update", "target-replace"), update("failed")], FAILED),
        ([update("succeeded", "update", "target"), update()], None),
        ([update("failed", "refresh"), update()], None),
        (
            [update(kind="refresh") | {"resourceChanges": {"same": 9, "delete": 2}}, update()],
            "pulumi refresh has found 2",
        ),
        ([update(), update(kind="refresh") | {"resourceChanges": {"delete": 2}}], None),
        ([update("failed", "destroy"), update()], "The last pulumi destroy failed"),
        ([{"kind": "update", "environment": {}, "result": "in-progress"}, update()], FAILED),
    ],
    ids=[
        "never updated",
        "succeeded",
        "failed",
        "failed and refreshed",
        "failed, and then one Job again",
        "one resource",
        "failed refresh",
        "refresh with changes",
        "updated after a refresh",
        "failed destroy",
        "running, with Pulumi Cloud",
    ],
)
def test_the_last_update_must_have_succeeded(history: list[dict[str, Any]], problem: str | None) -> None:
    assert (problem_in(history, "blue") or "").startswith(problem or "")
    assert (problem_in(history, "blue") is None) is (problem is None)


def test_a_history_that_cannot_be_read_is_no_problem(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    assert update_problem("blue", 10) is None
    write_program(tmp_path, "pulumi", "echo error: no access >&2; exit 255")
    assert update_problem("blue", 10) is None
    write_program(
        tmp_path,
        "pulumi",
        'test "$*" = "stack history --json --page-size=20 --non-interactive --stack blue" && cat history',
    )
    monkeypatch.chdir(tmp_path)
    (tmp_path / "history").write_text(json.dumps([update("failed")]))
    assert "run pulumi up --stack blue" in (update_problem("blue", 10) or "")

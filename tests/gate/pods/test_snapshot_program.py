"""The program that saves, tests and fetches snapshots, with restic and a real cluster."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from consul_cluster.addons.snapshots import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.loopback_cluster import loopback_cluster
from tools import commands, toolchain


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with loopback_cluster(tmp_path_factory.mktemp("snapshots")) as running:
        with running.api() as api:
            api.put("kv/kept", content="a value that no file may show").raise_for_status()
        yield running


@pytest.fixture
def run(cluster, tmp_path):
    """Return a function that runs a task in a new pod, whose Secret has the passwords of these generations."""

    def run(task: str, generations: str = "1", **others: str) -> tuple[int, str]:
        for folder in ("keys", "work"):
            shutil.rmtree(tmp_path / folder, ignore_errors=True)
            (tmp_path / folder).mkdir()
        for generation in generations:
            (tmp_path / "keys" / generation).write_text(f"password {generation}")
        environment = {
            "RESTIC_REPOSITORY": str(tmp_path / "repository"),
            "RESTIC_CACHE_DIR": str(tmp_path / "work/cache"),
            "CREDENTIALS_DIR": str(tmp_path / "none"),
            "KEYS_DIR": str(tmp_path / "keys"),
            "TOOLS": str(toolchain.binary("restic").parent),
            "RESTIC_HOST": "consul",
            "WORK": str(tmp_path / "work"),
            "KEPT": "1",
            "MAX_AGE_HOURS": "1",
            "TIMEOUT": "600",
        }
        command = shell(SCRIPTS / "snapshots.sh", task, "latest")
        if task == "test":
            # The temporary server has Consul's usual ports, and ends only with its container.
            own_network = f'{toolchain.binary("busybox")} ip link set lo up && exec "$@"'
            command = [shutil.which("unshare"), "--net", "--pid", "--fork", "sh", "-c", own_network, "sh", *command]
        return cluster.run(command, **environment | others)

    return run


def test_a_saved_snapshot_is_encrypted_and_can_be_restored(run, tmp_path):
    assert run("test") == (1, f"There is no snapshot in {tmp_path}/repository yet\n")
    assert run("save")[0] == 0
    stored = [file.read_bytes() for file in (tmp_path / "repository").rglob("*") if file.is_file()]
    assert not [text for text in stored if b"no file may show" in text or b"consul.snap" in text]
    code, said = run("test")
    assert (code, "The last snapshot can be restored" in said, "KVS 1" in said) == (0, True, True), said
    assert "is older than -1 h" in run("test", MAX_AGE_HOURS="-1")[1]


def test_a_new_password_replaces_the_old_one(run, tmp_path):
    assert run("save")[0] == run("save", "12")[0] == 0
    assert run("fetch", "2")[0] == 0
    assert (tmp_path / "work/consul.snap").exists()
    code, said = run("fetch", "1")
    assert (code, "have another password" in said) == (1, True)


def test_daily_and_weekly_snapshots_stay_and_those_before_upgrades(
    run: Callable[..., tuple[int, str]], tmp_path: Path
) -> None:
    def restic(*arguments: str) -> str:
        environment = {"RESTIC_REPOSITORY": str(tmp_path / "repository"), "RESTIC_PASSWORD": "password 1"}
        return commands.run([toolchain.binary("restic"), "--no-cache", *arguments], env=environment, stdin="old").stdout

    def stored() -> list[tuple[str, list[str]]]:
        return [(saved["time"][:10], saved.get("tags", [])) for saved in json.loads(restic("snapshots", "--json"))]

    def update(image: str) -> None:
        # The limit ends the Job before it starts its temporary server.
        assert "is older than" in run("both", IMAGE=image, MAX_AGE_HOURS="-1")[1]

    upgrades = [(f"2020-01-0{number}", [f"image=consul:{number}"]) for number in (1, 2, 3)]
    sundays = [(f"2020-{day}", list[str]()) for day in ("01-26", "02-02", "02-09", "02-16", "02-23", "03-01", "03-08")]
    week = [(f"2020-03-{day:02}", list[str]()) for day in range(9, 16)]
    restic("init")
    for day, tags in (*upgrades, *sundays, *week):
        restic("backup", "--stdin", "--host=consul", f"--time={day} 12:00:00", *(f"--tag={tag}" for tag in tags))

    # The new snapshot replaces the oldest of each kind.
    update("consul:4")
    *old, before_upgrade = stored()
    assert old == [*upgrades[1:], *sundays[1:], *week[1:]]
    assert before_upgrade[1] == ["image=consul:4"]

    # An update with the same image is no upgrade, and the setting still keeps the latest snapshots.
    update("consul:4")
    assert run("save", KEPT="2")[0] == 0
    assert [tags for _, tags in stored()[-3:]] == [["image=consul:4"], [], []]
    assert stored()[-3] == before_upgrade

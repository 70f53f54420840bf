"""The programs in pods: what a pod gets of them, and what all have in common."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster import mesh_sidecar
from consul_cluster.resources.kubernetes.scripts import (
    LIBRARY,
    in_sequence,
    read_program,
    with_library,
    without_comments,
)
from tests.support.graph import EVERYTHING, declare, development, stash
from tests.support.image import run_in_image
from tests.support.mesh import settings_of
from tests.support.scripts import write_program
from tests.support.stack import PROJECT_DIR
from tools import toolchain

PROGRAMS = sorted((PROJECT_DIR / "components" / "consul_cluster").rglob("scripts/*.sh"))
each_program = pytest.mark.parametrize("program", PROGRAMS, ids=lambda path: path.name)

# The library's first lines name these.
COMMON = {"CONSUL_HTTP_ADDR", "CONSUL_CACERT", "CONSUL_HTTP_TOKEN_FILE", "PATH"}


def defined(code: str) -> list[str]:
    return re.findall(r"^(\w+)(?:\(\)|=')", code, re.MULTILINE)


def test_shellcheck_accepts_them() -> None:
    command = [toolchain.binary("shellcheck"), "--check-sourced", "--format=gcc", *PROGRAMS]
    assert subprocess.run(command, cwd=PROJECT_DIR, capture_output=True, text=True, check=False).stdout == ""


@given(st.lists(st.sampled_from(["", " ", "# a", "\t# b", "c # d", " e", "${f#g}"])))
def test_only_comment_lines_and_blank_lines_are_left_out(lines: list[str]) -> None:
    assert without_comments("\n".join(lines)).splitlines() == [
        each for each in lines if each in ("c # d", " e", "${f#g}")
    ]


def test_code_gets_what_it_uses_of_the_library() -> None:
    assert defined(with_library("# retry\necho --retry a/call")) == []
    assert defined(with_library("ask a $KEYRING_PATH")) == ["pick", "request", "call", "ask", "KEYRING_PATH"]
    assert defined(with_library(" ".join(defined(LIBRARY.read_text())))) == defined(LIBRARY.read_text())


@pytest.mark.parametrize(("step", "most"), [(0, 0.25), (3, 2), (10**6, 30)])
def test_pauses_grow_up_to_a_limit_and_differ(tmp_path: Path, step: int, most: float) -> None:
    write_program(tmp_path, "sleep", "echo $1")
    program = with_library(f"for _ in $(seq 20); do back_off {step} 30; done")
    pauses = [*map(float, run_in_image(tmp_path, ["sh", "-c", program], {})[1].split())]
    assert most / 2 - 0.01 <= min(pauses) < max(pauses) <= most


def test_programs_in_a_sequence_share_nothing_and_end_at_a_failure(tmp_path: Path) -> None:
    texts = ["own=1; exit", 'echo "${own-unset}"; exit 3', "echo late"]
    for number, text in enumerate(texts):
        (tmp_path / str(number)).write_text(text)
    result = subprocess.run(in_sequence(*sorted(tmp_path.iterdir())), capture_output=True, text=True, check=False)
    assert (result.returncode, result.stdout) == (3, "unset\n")


@each_program
def test_a_program_is_whole(program: Path) -> None:
    text = read_program(program)
    assert text.splitlines()[-1] in ("main", 'main "$@"')
    assert {*defined(program.read_text())} & {*defined(LIBRARY.read_text())} == set()
    # A here-document could have a line that starts with `#`.
    assert "<<" not in text
    # https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/#entrypoint replaces it with `$`.
    assert "$$" not in text


@each_program
def test_its_inputs_stand_at_its_top(program: Path) -> None:
    top, _, code = program.read_text().partition("\nset -u\n")
    read = {*re.findall(r"(?:\$\{?|\benv\.)([A-Z][A-Z_]+)", without_comments(code))}
    constants = {*re.findall(r"^([A-Z_]+)=", code + LIBRARY.read_text(), re.MULTILINE)}
    assert read - constants - COMMON - {"ARGS"} - {*re.findall(r"\w+", top)} == set()


def test_every_pod_has_its_program_without_comments() -> None:
    inputs = declare(development(**EVERYTHING)).inputs
    turned_off = declare(development(), stash("consul", inputs["Stash consul"]["input"])).inputs
    with_vault = declare(development(**settings_of("vault-ca.md"))).inputs
    texts = "".join(strings([inputs, turned_off, with_vault]))
    texts += "".join(strings(json.loads(inputs["ConfigMap consul-registration"]["data"]["patch"])))
    texts += "".join(strings(mesh_sidecar(namespace="consul", image="consul", transparent=True).init_containers))
    assert [program.name for program in PROGRAMS if read_program(program) not in texts] == []


def strings(value: object) -> list[str]:
    """Yield all strings in a resource's inputs."""
    match value:
        case str():
            return [value]
        case dict():
            return [text for item in value.values() for text in strings(item)]
        case list():
            return [text for item in value for text in strings(item)]
        case _:
            return []

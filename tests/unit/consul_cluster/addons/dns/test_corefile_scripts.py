"""The scripts that edit and check CoreDNS's Corefile, with a fake `curl` that keeps a ConfigMap in a file."""

import json
import sys
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from consul_cluster.addons.dns.cluster_dns import PROGRAM
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.image import run_in_image
from tests.support.scripts import fake_clock, write_program

BLOCK = "consul:53 {\n    forward . 10.96.0.7\n}\n"
COREFILE = ".:53 {\n    kubernetes cluster.local {\n        namespaces consul\n    }\n}\n"

RUNNING = json.dumps({"metadata": {}})
DELETED = "curl: (22) The requested URL returned error: 404"

TAKEN = "CoreDNS has another block for consul"

API = """\
import json, pathlib, sys
folder, arguments = pathlib.Path(sys.argv[0]).parent, sys.argv[1:]
stored = json.loads((folder / "stored").read_text())
if arguments[-1].endswith("/deployment"):
    said = (folder / "deployment").read_text()
    sys.exit(said) if said.startswith("curl:") else print(said)
elif arguments[-1].endswith("-custom"):
    if not (folder / "custom").exists():
        sys.exit("curl: (22) The requested URL returned error: 404")
    print((folder / "custom").read_text())
elif "PATCH" in arguments:
    patch = json.load(open("/dev/fd/3"))
    assert patch["metadata"] == stored["metadata"]
    (folder / "stored").write_text(json.dumps(patch))
else:
    print(json.dumps(stored, indent=2, ensure_ascii=False))
"""


def run(
    folder: Path, corefile: str, deployment: str = RUNNING, lookup: str = "", key: str = ""
) -> tuple[int, str, str]:
    """Run the check of names with the command `lookup`, that of the zone for a `key`, or else one round of the editor.

    Return the exit code, the output and the Corefile.
    """
    stored = {"metadata": {"resourceVersion": "7"}, "data": {"Corefile": corefile}}
    for name, text in {"stored": json.dumps(stored), "deployment": deployment, "token": "x", "api.py": API}.items():
        (folder / name).write_text(text)
    fake_clock(folder)
    write_program(folder, "curl", f'exec {sys.executable} -S {folder}/api.py "$@"')
    write_program(folder, "getent", lookup)
    write_program(folder, "sleep", '[ "$1" != 10 ] || { kill $PPID; exec /bin/sleep 5 >/dev/null 2>&1; }')
    environment = {
        "KUBERNETES_SERVICE_HOST": "api",
        "KUBERNETES_SERVICE_PORT": "443",
        "BLOCK": json.dumps(BLOCK)[1:-1],
        "DOMAIN": "consul",
        "OWN_KEY": key,
        "ACCOUNT_DIR": str(folder),
        "CONFIG_MAP": "/coredns",
        "DEPLOYMENT": "/deployment",
        "TIMEOUT": "3",
    }
    code, said = run_in_image(folder, shell(PROGRAM, "resolve" if lookup else "zone" if key else "keep"), environment)
    return code, said, json.loads((folder / "stored").read_text())["data"]["Corefile"]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param(COREFILE, BLOCK + COREFILE, id="missing"),
        pytest.param(COREFILE + BLOCK, COREFILE + BLOCK, id="moved by somebody"),
        pytest.param(f"my.{BLOCK}", f"{BLOCK}my.{BLOCK}", id="a longer domain"),
        pytest.param("# consul:53 {\n", BLOCK + "# consul:53 {\n", id="a comment"),
    ],
)
def test_the_block_is_there_once_and_outlives_the_pod(tmp_path: Path, before: str, after: str) -> None:
    code, _, corefile = run(tmp_path, before)
    assert (code, corefile) == (0, after)


@pytest.mark.parametrize("deployment", ['{"metadata": {"deletionTimestamp": "2026"}}', DELETED])
def test_the_block_ends_with_the_deployment(tmp_path: Path, deployment: str) -> None:
    assert run(tmp_path, COREFILE + BLOCK + "# end", deployment) == (0, "", COREFILE + "# end")


@pytest.mark.parametrize("own", ["", BLOCK])
@pytest.mark.parametrize(
    "keys", ["consul:53", "consul", "\tConsul.:53", "dns://consul", "a consul:53 b", "consul\n", "consul,\nb"]
)
def test_another_block_for_the_domain_stays_the_only_one(tmp_path: Path, own: str, keys: str) -> None:
    others = f"{COREFILE}{keys} {{\n    errors\n}}\n"
    _, said, corefile = run(tmp_path, own + others)
    assert (said.startswith(TAKEN), corefile) == (True, others)


@pytest.mark.parametrize(
    ("corefile", "custom", "code"),
    [
        pytest.param(COREFILE, {"consul.server": BLOCK, "a.override": "forward consul 1.1.1.1"}, 0, id="its own key"),
        pytest.param(COREFILE, {"mine.server": BLOCK, "other.server": "a {\n}"}, 1, id="another key"),
        pytest.param(BLOCK + COREFILE, {}, 1, id="the Corefile"),
    ],
)
def test_a_key_must_be_the_only_block(tmp_path: Path, corefile: str, custom: dict[str, str], code: int) -> None:
    (tmp_path / "custom").write_text(json.dumps({"data": custom}, indent=2))
    result = run(tmp_path, corefile, key="consul.server")
    assert (result[0], result[1].startswith(TAKEN)) == (code, bool(code))


def test_the_corefile_gets_no_block_that_it_imports(tmp_path: Path) -> None:
    (tmp_path / "custom").write_text(json.dumps({"data": {"consul.server": BLOCK}}, indent=2))
    assert run(tmp_path, COREFILE)[2] == COREFILE


@pytest.mark.parametrize(
    ("corefile", "lookup", "code", "message"),
    [
        (BLOCK + COREFILE, "true", 0, "consul.service.consul resolves"),
        (BLOCK + COREFILE, "exit 2", 1, "consul.service.consul does not resolve after 3 s"),
        ("consul {\n}\n", "true", 3, TAKEN),
        (COREFILE, "true", 1, "The block was not added to the Corefile"),
        ("", "true", 1, "Cannot read the ConfigMap coredns in kube-system (it has no Corefile)"),
    ],
)
def test_the_check_names_the_cause(tmp_path: Path, corefile: str, lookup: str, code: int, message: str) -> None:
    result = run(tmp_path, corefile, lookup=lookup)
    assert (result[0], result[2]) == (code, corefile)
    assert message in result[1]


SPECIAL = '\n\t "\\%$*&[]{}#nü'


@settings(max_examples=5)
@given(st.text(SPECIAL, min_size=1))
@example(SPECIAL)
def test_the_text_of_others_is_kept(tmp_path_factory: pytest.TempPathFactory, others: str) -> None:
    _, _, added = run(tmp_path_factory.mktemp("add"), others)
    assert added == BLOCK + others
    assert run(tmp_path_factory.mktemp("remove"), added, DELETED) == (0, "", others)

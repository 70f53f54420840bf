"""The pages of docs/how-to/programs. The scenario `programs` follows them on a real cluster."""

import re

import pytest
import yaml

from tests.support.parsed_settings import parse
from tests.support.program_pages import FOLDER, PAGES, Page, all_settings
from tests.support.settings import as_config
from tools.toolchain import part_kinds, parts

TABLE = {
    match[1]: [cell.strip() for cell in match[2].split("|")]
    for match in re.finditer(
        r"^\| \[.*?\]\(([\w-]+)\.md\).*?\|(.*)\|$", (FOLDER / "README.md").read_text(), re.MULTILINE
    )
}

# The file that pins each program, and the text before its version there. Debian pins HAProxy.
PINS = {
    **{name: ("conda/conda-programs.txt", f"{name}=") for name in ("vault", "terraform", "traefik", "nomad", "nginx")},
    "patroni": ("python/patroni/requirements.txt", "patroni=="),
    "python": ("python/patroni/requirements.txt", "py-consul=="),
    "spring": ("java/spring-cloud-consul/libraries.sha256", "spring-cloud-consul-core-"),
    "consul-template": ("go/consul-template/go.mod", "hashicorp/consul-template v"),
    "go": ("go/consul-template/go.mod", "hashicorp/consul/api v"),
    "external-dns": ("go/external-dns/go.mod", "sigs.k8s.io/external-dns v"),
}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_the_settings_of_a_page_are_valid(page: Page) -> None:
    parse(as_config(page.settings)).check_new_cluster()


@pytest.mark.parametrize("name", ["access", "addons/dns"])
def test_the_settings_of_the_general_pages_are_valid(name: str) -> None:
    blocks = re.findall(r"```yaml\n(consul-cluster:.*?)```", (FOLDER.parent / f"{name}.md").read_text(), re.DOTALL)
    assert blocks
    for block in blocks:
        parse(as_config({key.partition(":")[2]: value for key, value in yaml.safe_load(block).items()}))


def test_one_stack_can_have_the_settings_of_all_pages() -> None:
    parse(as_config(all_settings())).check_new_cluster()


@pytest.mark.parametrize("name", PINS)
def test_the_table_has_the_version_that_tests_run(name: str) -> None:
    file, before = PINS[name]
    assert re.search(re.escape(before + TABLE[name][0]) + r"(?!\.?\d)", (part_kinds.HERE / file).read_text())


def test_the_table_has_the_versions_of_prometheus_and_pulumi() -> None:
    _, minor, patch = TABLE["prometheus"][0].split(".")
    module = f"prometheus/prometheus v0.3{int(minor):02}.{patch} "  # Go's version of Prometheus 3
    assert module in (part_kinds.HERE / "go" / "prometheus" / "go.mod").read_text()
    assert TABLE["pulumi"][0] == parts.PULUMI_VERSION


def test_the_page_of_go_has_the_program_that_tests_run() -> None:
    source = (part_kinds.HERE / "go" / "consul-template" / "go-library" / "main.go").read_text()
    assert source.partition("\n")[2] == Page("go").block("Run it", "go")

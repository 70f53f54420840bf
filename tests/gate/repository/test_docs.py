"""The documentation: links have targets, examples are valid, and commands exist."""

import json
import re
import subprocess
from functools import cache
from pathlib import Path

import pytest
import yaml

from consul_cluster.all_settings import Settings
from tests.support.environment import clean_environment
from tests.support.releases import working_tree
from tests.support.stack import PROJECT_DIR

PAGES = sorted(PROJECT_DIR / name for name in working_tree("*.md"))


def name_of(page: Path) -> str:
    return str(page.relative_to(PROJECT_DIR))


@cache
def anchors(page: Path) -> set[str]:
    """Return the anchors that GitHub generates from a page's headings."""
    headings = re.findall(r"^#+ (.*)", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_links_have_targets(page: Path) -> None:
    text = re.sub(r"^```.*?^```", "", page.read_text(), flags=re.DOTALL | re.MULTILINE)
    broken: list[str] = []
    for link in re.findall(r"\]\(([^)\s]+)\)", text):
        if link.startswith(("http:", "https:")):
            continue
        path, _, anchor = link.partition("#")
        target = (page.parent / path).resolve() if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            broken.append(link)
    assert broken == []


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_make_targets_exist(page: Path) -> None:
    targets = set(re.findall(r"^([a-z0-9]+):", (PROJECT_DIR / "Makefile").read_text(), re.MULTILINE))
    blocks = "\n".join(re.findall(r"^```sh\n(.*?)^```", page.read_text(), flags=re.DOTALL | re.MULTILINE))
    used = set(re.findall(r"(?:^|[(`])make (?:-s )?([a-z0-9]+)", blocks, re.MULTILINE))
    used |= set(re.findall(r"`make (?:-s )?([a-z0-9]+)", page.read_text()))
    assert used <= targets


def test_the_index_lists_every_page() -> None:
    docs = PROJECT_DIR / "docs"
    listed = {docs / link for link in re.findall(r"\]\(([^)#]+)", (docs / "README.md").read_text())}
    # The decisions and the programs have an index of their own.
    pages = {page for page in docs.rglob("*.md") if page.parent.name not in ("adr", "programs")}
    for_contributors = {
        PROJECT_DIR / link for link in re.findall(r"\]\(([^)#]+)", (PROJECT_DIR / "CONTRIBUTING.md").read_text())
    }
    assert pages - listed - for_contributors <= {docs / "README.md"}


@pytest.mark.parametrize("word", ["ingressClass", "uiGateway"])
def test_the_example_settings_are_valid(word: str) -> None:
    page = (PROJECT_DIR / "docs/how-to/own-cluster.md").read_text()
    (block,) = (block for block in re.findall(r"```yaml\n(.*?)```", page, re.DOTALL) if word in block)
    config = yaml.safe_load(block)["config"]
    settings = {key.removeprefix("consul-cluster:"): value for key, value in config.items()}
    assert Settings.model_validate_json(json.dumps(settings)).ui_url == "https://consul.example.com"


@pytest.mark.parametrize(
    ("stack", "environment", "accepted"),
    [
        (
            "dev",
            {"PULUMI_BACKEND_URL": f"file://{PROJECT_DIR}/.state", "PULUMI_CONFIG_PASSPHRASE": "development"},
            True,
        ),
        ("prod", {"PULUMI_BACKEND_URL": f"file://{PROJECT_DIR}/.state"}, False),
        ("prod", {"PULUMI_BACKEND_URL": "s3://ours", "PULUMI_CONFIG_PASSPHRASE": "development"}, False),
        ("prod", {"PULUMI_BACKEND_URL": "s3://ours", "PULUMI_CONFIG_PASSPHRASE": "our development"}, True),
        ("prod", {}, True),  # Pulumi uses its own login and secrets provider, or asks for them.
    ],
)
def test_make_refuses_the_backend_and_passphrase_of_dev(
    stack: str, environment: dict[str, str], accepted: bool
) -> None:
    command = ["make", "--silent", "own", f"STACK={stack}"]
    environment = clean_environment() | environment
    result = subprocess.run(command, cwd=PROJECT_DIR, env=environment, capture_output=True, text=True, check=False)
    assert (result.returncode == 0) == accepted
    assert accepted or f"The stack {stack} needs its own backend" in result.stderr

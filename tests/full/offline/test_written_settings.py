"""Settings as people write them in YAML, on the real engine: what Pulumi makes of them, and what the program says."""

import json
import re

from tests.support.manifests import previewed
from tests.support.stack import PROJECT_DIR, WITHOUT_CLUSTER, Stack

REQUIRED = "  consul-cluster:environment: production\n  consul-cluster:storageClass: standard\n"

WRITTEN = """\
  createNamespace: no
  consul-cluster:clientNamespaces: [on, " web"]
  consul-cluster:clientResources: {requests: {cpu: 0.5}}
  consul-cluster:logJson: "True"
  consul-cluster:logLevel: WARN
  consul-cluster:caKeys: ["1"]
  consul-cluster:clientKind: daemonset
  consul-cluster:snapshotClaim: snapshots
  consul-cluster:snapshotSchedule: "0 3 * * MON-FRI"
  consul-cluster:snapshotTestSchedule: "@daily"
  consul-cluster:storageSize: |
    20Gi
"""
MEANT = """\
  consul-cluster:createNamespace: false
  consul-cluster:clientNamespaces: ["on", "web"]
  consul-cluster:clientResources: {requests: {cpu: "0.5"}}
  consul-cluster:logJson: true
  consul-cluster:logLevel: warn
  consul-cluster:caKeys: [1]
  consul-cluster:clientKind: DaemonSet
  consul-cluster:snapshotClaim: snapshots
  consul-cluster:snapshotSchedule: "0 3 * * 1-5"
  consul-cluster:snapshotTestSchedule: "0 0 * * *"
  consul-cluster:storageSize: 20Gi
"""

# Each with words of its message.
WRONG = {
    "consul:serverReplicas: 5": "consul:serverReplicas cannot be used: ... consul-cluster:serverReplicas",
    "consul_cluster:clientReplicas: 5": "consul_cluster:clientReplicas cannot ... consul-cluster:clientReplicas",
    "consul-cluster:server.replicas: 5": "server.replicas cannot ... docs/how-to/convert.md ... serverReplicas",
    "consul-cluster:global: {datacenter: hidden}": (
        "global cannot ... docs/how-to/convert.md ... consul-cluster:datacenter"
    ),
    'consul-cluster:caPrivateKey: {"1": LS0tLS1CRUdJTiBQUkhidden}': "caPrivateKey cannot ... caPrivateKeys",
    "consul-cluster:extraEnvironment: {A: hidden, B: [1]}": "extraEnvironment.B cannot",
    "consul-cluster:nodeAddresses: [10.0.1.5/16]": "nodeAddresses[0] ... write 10.0.0.0/16",
    "consul-cluster:datacenter: 2024-01-01": "datacenter ... put it in quotes",
}
CHANGED = "  consul-cluster:nodeSelector: {version: 1.10}\n  consul-cluster:extraEnvironment: {RELEASED: 2024-01-01}\n"

PROGRAM = """\
from consul_cluster import Settings
Settings(environment="production", storage_class="standard", server_replicas=4, storage_size="10GB")
"""


def write(stack: Stack, settings: str) -> None:
    """Write settings, in YAML, into the file of the stack. Its encryption salt stays."""
    (salt,) = [line for line in stack.settings_file.read_text().splitlines() if line.startswith("encryptionsalt:")]
    stack.settings_file.write_text(f"{salt}\nconfig:\n{REQUIRED}{settings}")


def refused(stack: Stack) -> list[str]:
    """Return the lines of the error with which a preview ends."""
    printed = stack.preview(check=False)
    assert "Traceback" not in printed
    lines = printed.partition("Diagnostics:")[2].splitlines()
    return [line.strip().removeprefix("error: ") for line in lines if " cannot be used" in line]


def objects(stack: Stack) -> list[str]:
    """Return the objects of a new cluster, sorted, without the random ends of names and hashes of them."""
    texts = (json.dumps(manifest, sort_keys=True) for manifest in previewed(stack))
    return sorted(re.sub(r"\b[0-9a-f]{8}([0-9a-f]{8})?\b", "", text) for text in texts)


def test_what_is_clear_declares_the_same_objects(stack: Stack) -> None:
    write(stack, WRITTEN)
    written = objects(stack)
    write(stack, MEANT)
    assert written == objects(stack)


def test_what_is_wrong_is_one_line_each_without_hidden_values(stack: Stack) -> None:
    write(stack, "".join(f"  {setting}\n" for setting in WRONG))
    lines = refused(stack)
    assert len(lines) == len(WRONG)
    for words in WRONG.values():
        assert any(all(word in line for word in words.split(" ... ")) for line in lines), (words, lines)
    assert "hidden" not in "".join(lines)


def test_what_yaml_changes_needs_quotes_in_a_new_cluster(stack: Stack) -> None:
    write(stack, CHANGED)
    selector, variable = sorted(refused(stack), key=len)
    assert "nodeSelector.version = 1.1 cannot" in selector
    assert "extraEnvironment.RELEASED" in variable
    assert selector.endswith("quotes")
    assert variable.endswith("quotes")


def test_a_running_cluster_keeps_what_yaml_changes(stack: Stack) -> None:
    write(stack, "")
    stack.up(*WITHOUT_CLUSTER)
    stack.mark_healthy()
    write(stack, CHANGED)
    printed = stack.preview(check=False)
    assert "warning: consul-cluster:nodeSelector.version: YAML may have changed it, so put it in quotes" in printed
    assert "cannot be used" not in printed


def test_a_program_shows_the_same_lines(stack: Stack) -> None:
    project = stack.folder / "program"
    project.mkdir()
    (project / "__main__.py").write_text(PROGRAM)
    runtime = f"{{name: python, options: {{virtualenv: {PROJECT_DIR / '.venv'}}}}}"
    (project / "Pulumi.yaml").write_text(f"name: consul-cluster\nruntime: {runtime}\n")
    own = Stack(stack.folder / "own", project=project)
    own.environment["PYTHONPATH"] = str(PROJECT_DIR / "components")
    replicas, size = sorted(refused(own))
    assert replicas.startswith("server_replicas = 4 cannot be used")
    assert size.startswith('storage_size = "10GB" cannot be used; write "10Gi"')

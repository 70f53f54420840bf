"""What the Makefile's targets do. The Makefile has their prerequisites."""

import base64
import json
import os
import shutil
import socket
import sys
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NoReturn

from tools.commands import run, run_in_foreground
from tools.errors import ToolError
from tools.make.passphrase import check_passphrase, passphrase_exports
from tools.make.variables import (
    Variables,
    check_location,
    exports,
    has_ingress_port,
    kind_commands,
    next_steps,
    production_refusal,
    says_production,
)
from tools.toolchain import users_pulumi

_KIND_READY_SECONDS = 300


def up(given: Variables) -> None:
    """Create or update the stack, and show its pods and Consul's members."""
    shell = _shell_environment(given)
    stack = ["--stack", given.stack]
    check_passphrase(given)
    with _project_folder(given) as folder:
        run_in_foreground(["pulumi", "stack", "select", "--create", given.stack, f"--cwd={folder}"], env=shell)
    run_in_foreground(["pulumi", "stack", "select", given.stack], env=shell)
    _check_state(given, shell)
    if given.disposable and given.cluster == "devcluster":
        _set_ingress_port(shell)
    with _settings_options(given) as settings:
        run_in_foreground(["pulumi", "up", *stack, "--yes", *settings], env=shell)
    if given.location_file:
        given.location_file.write_text(f"{given.location}\n")
    outputs = json.loads(run_in_foreground(["pulumi", "stack", "output", *stack, "--json"], env=shell, capture=True))
    namespace = ["--namespace", outputs["namespace"]]
    run_in_foreground(["kubectl", "get", "nodes"], env=shell)
    run_in_foreground(["kubectl", "get", "pods", *namespace, "--output", "wide"], env=shell)
    run_in_foreground(["kubectl", "exec", *namespace, "consul-0", "--", "consul", "members"], env=shell)
    for line in next_steps(given, outputs):
        print(line)


def _set_ingress_port(shell: dict[str, str]) -> None:
    settings, port = Path("Pulumi.dev.yaml"), shell["DEVCLUSTER_HTTPS_PORT"]
    if not (settings.exists() and has_ingress_port(settings.read_text(), port)):
        print(f"Setting ingressPort in {settings} to {port}, the port of the local Kubernetes.")
        run_in_foreground(["pulumi", "config", "set", "--stack", "dev", "ingressPort", port], env=shell)


@contextmanager
def _project_folder(given: Variables) -> Generator[Path]:
    """Yield the folder with the project's and the stack's file. For the stack dev it is a copy.

    Pulumi writes an encryptionsalt into settings that have none, and those of dev are committed without one.
    """
    if given.stack != "dev":
        yield Path.cwd()
        return
    with TemporaryDirectory() as folder:
        for file in (Path("Pulumi.yaml"), given.settings_file):
            if file.exists():
                shutil.copy(file, folder)
        yield Path(folder)


@contextmanager
def _settings_options(given: Variables) -> Generator[list[str]]:
    """Yield the options with which Pulumi leaves the committed settings of the stack dev unchanged."""
    with _project_folder(given) as folder:
        yield [f"--config-file={folder / given.settings_file}"] if given.stack == "dev" else []


def down(given: Variables) -> None:
    """Destroy the stack, and delete its Kubernetes if that is disposable."""
    # A first `make up` may have been stopped before Pulumi was built.
    never_created = given.disposable and not given.backend and not (given.state / ".pulumi").exists()
    if not never_created:
        _destroy(given)
    if given.location_file:
        given.location_file.unlink(missing_ok=True)
    if given.disposable and given.cluster == "kind":
        run_in_foreground(kind_commands(given.kind_name, given.kind_kubeconfig)["delete"])
    elif given.disposable:
        _become(given, "tools.devcluster.cli", "down")


def _destroy(given: Variables) -> None:
    shell = _shell_environment(given)
    if given.disposable:
        shell["PULUMI_K8S_DELETE_UNREACHABLE"] = "true"
    stack = ["--stack", given.stack]
    found = run(["pulumi", "stack", *stack], env=shell, check=False)
    if found.returncode == 0:
        _check_state(given, shell)
        if not given.disposable:
            _check_context(given, shell)
        with _settings_options(given) as settings:
            options = ["--yes", "--skip-preview", "--refresh=false", *settings]
            run_in_foreground(["pulumi", "destroy", *stack, *options], env=shell)
    elif given.stack != given.dev_stack or "no stack named" not in found.stderr:
        raise ToolError(found.stderr.strip())


def check_settings_file(given: Variables) -> None:
    """Refuse a production stack before anything is built."""
    if given.settings_file.exists() and says_production(given.settings_file.read_text(errors="replace")):
        raise production_refusal(given)


def _check_state(given: Variables, shell: dict[str, str]) -> None:
    """Refuse a stack whose last update was one of production, whatever its settings file says now."""
    exported = json.loads(run(["pulumi", "stack", "export", "--stack", given.stack], env=shell).stdout)
    resources: list[dict[str, Any]] = exported["deployment"].get("resources") or []
    if any(each.get("inputs", {}).get("environment") == "production" for each in resources):
        raise production_refusal(given)


def _check_context(given: Variables, shell: dict[str, str]) -> None:
    """Refuse a context whose Consul cluster has another CA. That cluster may have no lock."""
    outputs = json.loads(run(["pulumi", "stack", "output", "--stack", given.stack, "--json"], env=shell).stdout)
    if not outputs.get("caCertificate"):
        return
    secret = ["--namespace", outputs["namespace"], "get", "secret", outputs["secretName"], "--request-timeout=10s"]
    read = run(["kubectl", *secret, r"--output=jsonpath={.data.ca\.pem}"], env=shell, check=False)
    trusted = base64.b64decode(read.stdout).decode()
    if trusted and outputs["caCertificate"].partition("-----END")[0] not in trusted:
        raise ToolError(
            f"The Consul cluster in kubectl's current context has another CA than the stack {given.stack}, so it "
            "belongs to another stack. Choose the right context with kubectl config use-context."
        )


def preview(given: Variables, *options: str) -> None:
    """Preview the stack. If the user has set no backend or passphrase, use those of the stack dev, or kind's own."""
    own = replace(given, cluster="kind") if given.stack == "kind" else replace(given, cluster="current", stack="dev")
    shell = _shell_environment(own)
    if shell.get("PULUMI_BACKEND_URL") == f"file://{given.state}" and _is_logged_in(shell):
        del shell["PULUMI_BACKEND_URL"]
    refresh = ["--refresh"] if given.cluster == "current" else []
    _become(replace(given, environment=shell), "consul_cluster.cli", "preview", given.stack, *refresh, *options)


def _is_logged_in(shell: dict[str, str]) -> bool:
    """Return whether the user has a Pulumi of their own, which is logged in to a backend."""
    credentials = Path(shell.get("PULUMI_HOME", Path.home() / ".pulumi")) / "credentials.json"
    return bool(users_pulumi() and credentials.exists() and json.loads(credentials.read_text()).get("current"))


def _become(given: Variables, module: str, *arguments: str) -> NoReturn:
    """Replace this process with a module, so that only one process reports Ctrl-C."""
    python = given.venv / "python"
    os.execve(python, [python, "-m", "tools.make.interruptible", module, *arguments], given.environment)  # noqa: S606


def env(given: Variables) -> None:
    """Print the shell settings for pulumi and kubectl."""
    print(_shell_settings(given))


def _shell_settings(given: Variables) -> str:
    given.state.mkdir(mode=0o700, parents=True, exist_ok=True)
    lines = run_in_foreground([given.venv / "toolchain", "env"], capture=True).splitlines()
    lines.append(f'export PATH="{given.venv}:$PATH"')
    if given.cluster == "devcluster":
        lines += run_in_foreground([given.venv / "devcluster", "env"], capture=True).splitlines()
    lines += exports(given)
    return "\n".join(lines + passphrase_exports(given, lambda: _environment_after("\n".join(lines))))


def _shell_environment(given: Variables) -> dict[str, str]:
    """Return the environment that the user's shell has after `eval "$(make -s env)"`."""
    return _environment_after(_shell_settings(given))


def _environment_after(settings: str) -> dict[str, str]:
    script = f'{settings}\nexec "$0" -c "import json, os; print(json.dumps(dict(os.environ)))"'
    return json.loads(run_in_foreground(["/bin/bash", "-euc", script, sys.executable], capture=True))


def kind(given: Variables) -> None:
    """Create the kind cluster and the settings of its stack unless they exist, and wait for the nodes."""
    given.state.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not Path("Pulumi.kind.yaml").exists():
        shutil.copy("examples/kind/Pulumi.dev.yaml", "Pulumi.kind.yaml")
    commands = kind_commands(given.kind_name, given.kind_kubeconfig)
    exists = given.kind_name in run_in_foreground(commands["get"], capture=True).splitlines()
    run_in_foreground(commands["export" if exists else "create"])
    print(f"Waiting up to {_KIND_READY_SECONDS} s for kind's nodes to be Ready …")
    wait = ["wait", "nodes", "--all", "--for=condition=Ready", f"--timeout={_KIND_READY_SECONDS}s"]
    run_in_foreground(["kubectl", "--kubeconfig", given.kind_kubeconfig, *wait])


def check_recorded_location(given: Variables) -> None:
    """Refuse another Kubernetes than that of the last `make up`."""
    if given.location_file and given.location_file.exists():
        check_location(given, given.location_file.read_text().strip())


def remove_stale_locks(given: Variables) -> None:
    """Remove the locks that a killed Pulumi on this machine has left in the default backend."""
    for lock in given.state.glob(f".pulumi/locks/*/*/{given.stack}/*.json"):
        try:
            owner = json.loads(lock.read_text())
            stale = owner["hostname"] == socket.gethostname() and _has_ended(owner["pid"])
        except (OSError, ValueError, KeyError, TypeError):
            continue  # Pulumi reports a lock that is unreadable or belongs to another user's process
        if stale:
            print(f"Removing the stack's lock: its process {owner['pid']} has ended.")
            lock.unlink(missing_ok=True)


def _has_ended(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


def write_commands(given: Variables) -> None:
    """Write the commands `devcluster` and `toolchain` into the virtual environment.

    They are not in pyproject.toml, because whoever installs the package gets `consul-cluster` only.
    """
    for tool in ("devcluster", "toolchain"):
        command = given.venv / tool
        command.write_text(
            f"#!{given.venv}/python\nimport sys\n\nsys.path.insert(0, {str(Path.cwd())!r})\n"
            f"from tools.{tool}.cli import app\n\napp()\n"
        )
        command.chmod(0o755)

"""The Makefile's variables, and the decisions and messages that follow from them. Everything here is pure."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from tools.errors import ToolError

PUBLIC_PASSPHRASE = "development"  # noqa: S105 - public
"""The passphrase that earlier versions gave the stacks dev and kind. It is refused for other stacks."""


@dataclass(frozen=True)
class Variables:
    """The values of CLUSTER, STACK, STATE, VENV and KIND_NAME, and the environment of make."""

    cluster: str
    stack: str
    state: Path
    venv: Path
    kind_name: str
    environment: Mapping[str, str]

    @property
    def dev_stack(self) -> str:
        """Return the name of the stack that gets a default backend and passphrase."""
        return "kind" if self.cluster == "kind" else "dev"

    @property
    def disposable(self) -> bool:
        """Return whether `make down` also deletes Kubernetes."""
        return self.cluster != "current" and self.stack == self.dev_stack

    @property
    def backend(self) -> str:
        """Return the backend that the user has set, or an empty string."""
        return self.environment.get("PULUMI_BACKEND_URL", "")

    @property
    def default_backend(self) -> str:
        """Return the URL of the backend in the checkout."""
        return f"file://{self.state}"

    @property
    def settings_file(self) -> Path:
        """Return the stack's settings file, relative to the checkout."""
        return Path(f"Pulumi.{self.stack}.yaml")

    @property
    def passphrase_file(self) -> Path:
        """Return the file with the passphrase of the stack for development."""
        return self.state / f"{self.dev_stack}.passphrase"

    @property
    def has_passphrase_of_make(self) -> bool:
        """Return whether the shell has a passphrase from `make env`."""
        file = Path(self.environment.get("PULUMI_CONFIG_PASSPHRASE_FILE", ""))
        return "PULUMI_CONFIG_PASSPHRASE" not in self.environment and file.parent == self.state

    @property
    def provides_passphrase(self) -> bool:
        """Return whether make sets the stack's passphrase, because the user has set none."""
        unset = not {"PULUMI_CONFIG_PASSPHRASE", "PULUMI_CONFIG_PASSPHRASE_FILE"} & {*self.environment}
        return self.stack == self.dev_stack and (unset or self.has_passphrase_of_make)

    @property
    def kind_kubeconfig(self) -> Path:
        """Return kind's own kubeconfig, so that the user's current context does not change."""
        return self.state / "kind.kubeconfig"

    @property
    def location(self) -> str:
        """Return the arguments of make that select this Kubernetes."""
        if self.cluster == "devcluster":
            return f"CLUSTER=devcluster DEVCLUSTER_NAME={self.environment.get('DEVCLUSTER_NAME') or 'dev'}"
        return f"CLUSTER={self.cluster}"

    @property
    def location_file(self) -> Path | None:
        """Return the file with the location of the last `make up`. Only dev in the default backend has one."""
        return self.state / "runs-on" if self.stack == "dev" and self.backend in ("", self.default_backend) else None


def check_names(given: Variables) -> None:
    """Refuse an unknown CLUSTER, and a STACK that is not a name."""
    if given.cluster not in ("devcluster", "kind", "current"):
        raise ToolError(
            f'CLUSTER = "{given.cluster}" cannot be used; allowed: devcluster (the default, a local Kubernetes), '
            "kind (in Docker), current (the current context of your kubeconfig). For example: make up CLUSTER=kind"
        )
    if not re.fullmatch(r"[-A-Za-z0-9_./]+", given.stack):
        raise ToolError(
            f'STACK = "{given.stack}" cannot be used; allowed: the name of a stack, such as dev. '
            "Use only letters, digits and the characters - _ . /"
        )


def check_own_backend(given: Variables) -> None:
    """Refuse the default backend and passphrase for any stack but the one for development."""
    public = given.environment.get("PULUMI_CONFIG_PASSPHRASE") == PUBLIC_PASSPHRASE
    of_make = given.backend == given.default_backend or given.has_passphrase_of_make
    if given.stack != given.dev_stack and (public or of_make):
        raise ToolError(
            f"The stack {given.stack} needs its own backend and its own passphrase or secrets provider: those that "
            f"this shell has from `make env` are for {given.dev_stack} only. Use another shell; see "
            "docs/how-to/production.md."
        )


def says_production(settings: str) -> bool:
    """Return whether the text of a stack's settings file sets the environment to production."""
    return bool(re.search(r"""^[^#\n]*\benvironment["']?:\s*["']?production""", settings, re.I | re.M))


def production_refusal(given: Variables) -> ToolError:
    """Return the error for `make up` or `make down` of a production stack."""
    return ToolError(
        f"The stack {given.stack} has the environment production, and make up and make down neither preview nor ask. "
        f"Run pulumi up --stack {given.stack} as in docs/how-to/production.md, or follow "
        "docs/how-to/operations/teardown.md."
    )


def check_location(given: Variables, recorded: str) -> None:
    """Refuse another Kubernetes than the recorded one: `make down` would empty the state and leave the pods."""
    if recorded != given.location:
        raise ToolError(
            f"The stack dev of this checkout runs with {recorded}, not with {given.location}. To move it, first "
            f"destroy it: make down {recorded}. If that cluster is gone, delete {given.location_file}."
        )


def exports(given: Variables) -> list[str]:
    """Return the lines of `make env` that select kind's kubeconfig and the backend."""
    lines = [f'export KUBECONFIG="{given.kind_kubeconfig}"'] if given.cluster == "kind" else []
    if given.stack == given.dev_stack:
        lines += [
            f'export PULUMI_BACKEND_URL="${{PULUMI_BACKEND_URL:-{given.default_backend}}}"',
            # The settings file may have no encryptionsalt. Pulumi then takes that of the state, instead of a new one.
            "export PULUMI_FALLBACK_TO_STATE_SECRETS_MANAGER=true",
        ]
    return lines


def kind_commands(name: str, kubeconfig: Path) -> dict[str, list[str]]:
    """Return the commands for a kind cluster, by their verbs."""
    flags = ["--name", name, "--kubeconfig", str(kubeconfig)]
    return {
        "get": ["kind", "get", "clusters"],
        "create": ["kind", "create", "cluster", *flags, "--config", "examples/kind/cluster.yaml"],
        "export": ["kind", "export", "kubeconfig", *flags],
        "delete": ["kind", "delete", "cluster", *flags],
    }


def has_ingress_port(settings: str, port: str) -> bool:
    """Return whether the text of a stack's settings file sets ingressPort to the port."""
    return bool(re.search(rf'ingressPort: "?{port}\b', settings))


def next_steps(given: Variables, outputs: Mapping[str, object]) -> list[str]:
    """Return the last lines of `make up`, given the stack's outputs."""
    stack = f"--stack {given.stack}"
    lines: list[str] = []
    # On other clusters, only the update knows whether the Ingress works, and has printed the way to the UI.
    if given.cluster == "devcluster" and (url := outputs.get("uiUrl")):
        lines.append(f"The web UI: {url} (its CA: pulumi stack output caCertificate {stack})")
    if given.stack == given.dev_stack and outputs.get("managementToken"):
        cluster = "" if given.cluster == "devcluster" else f" CLUSTER={given.cluster}"
        lines += [
            "Set up the shell for pulumi and kubectl:",
            f'    eval "$(make -s env{cluster})"',
            "Then get the token to log in with, store a value, and change a setting:",
            f"    pulumi stack output managementToken --show-secrets {stack}",
            f"    kubectl -n {outputs['namespace']} exec consul-0 -- "
            "consul kv put -token-file /consul/acl/management-token hello world",
            f"    pulumi config set clientReplicas 5 {stack} && pulumi up {stack}",
        ]
    return lines

"""The command `consul-cluster preview`, which `make preview` also runs."""

import json
import os
import sys
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Any

import typer

from consul_cluster.cli.options import Stack
from consul_cluster.cli.preview import events, formatting
from consul_cluster.cli.preview.stacks import Target, target
from consul_cluster.cli.terminal import OperationError, completed, errors_presented
from consul_cluster.engine.stack import REFRESH_VARIABLE

PACK = Path(__file__).parents[2] / "policy" / "pack"

# The cluster of the shell, or that of the pod in which this runs, may be another one than the stack's. The component
# reads the last variable too.
_WITHOUT_CLUSTER = {"KUBECONFIG": os.devnull, "KUBERNETES_SERVICE_HOST": "", REFRESH_VARIABLE: "false"}


def preview(
    stack: Stack,
    comment: Annotated[Path | None, typer.Option(help="Write the summary as Markdown to this file.")] = None,
    approved: Annotated[
        Path | None, typer.Option(exists=True, help="Fail if the preview differs from this file.")
    ] = None,
    refresh: Annotated[bool, typer.Option("--refresh", help="Read the objects from Kubernetes first.")] = False,
    project: Annotated[Path, typer.Option(help="The folder of Pulumi.yaml.")] = Path(),
) -> None:
    """Preview STACK: check its settings and all policies, and summarize the changes.

    The command changes nothing, and exits with 1 if the preview fails. Without --refresh, it needs no cluster.
    """
    project = project.absolute()
    # The comment may be the same file.
    expected = approved.read_text() if approved else None
    with errors_presented(), _errors_in(comment, stack), target(stack, project) as found:
        seen, failed = _run(found, project, refresh=refresh)
    print(formatting.text(stack, seen, found.note, failed=failed), end="")
    markdown = formatting.markdown(stack, seen, found.note, failed=failed)
    if comment:
        comment.write_text(markdown)
    if expected is not None and (changed := formatting.deviations(expected, markdown)):
        print("\nThis preview differs from the approved one, so approve a new one:", *changed, sep="\n")
        failed = True
    if failed:
        raise typer.Exit(1)


@contextmanager
def _errors_in(comment: Path | None, stack: str) -> Generator[None]:
    """Write an error that prevents the preview to the comment too: its readers do not see the terminal."""
    try:
        yield
    except OperationError as error:
        if comment:
            comment.write_text(formatting.markdown(stack, events.Preview(errors=[str(error)]), "", failed=True))
        raise


def _run(found: Target, project: Path, *, refresh: bool) -> tuple[events.Preview, bool]:
    """Return the preview, and whether it failed. Raise OperationError if Pulumi did not even begin."""
    if not find_spec("pulumi_policy"):
        raise OperationError("The policies need another Python package: pip install pulumi-policy")
    stack = ["--stack", found.name, "--config-file", str(found.settings)]
    result = completed(
        ["pulumi", "preview", "--json", "--non-interactive", "--policy-pack", str(PACK), *stack],
        cwd=project,
        env={
            **found.environment,
            "PULUMI_PYTHON_CMD": sys.executable,
            # Print one event a line. The default JSON output has no policy violations.
            "PULUMI_ENABLE_STREAMING_JSON_PREVIEW": "true",
            **({} if refresh else _WITHOUT_CLUSTER),
        },
    )
    seen, failed = events.read(_events(result.stdout), found.sources), result.returncode != 0
    if failed and not seen.violations and not seen.errors:
        complaint = result.stderr.partition("error: ")[2] or result.stderr or "pulumi preview failed without a message"
        # Pulumi's errors about the settings file do not name it.
        raise OperationError(complaint.strip().replace("getting stack configuration", found.settings.name, 1))
    return seen, failed


def _events(output: str) -> Iterator[dict[str, Any]]:
    # `splitlines` would also split at U+0085, which JSON leaves as it is, and so lose the event.
    for line in output.split("\n"):
        try:
            yield json.loads(line)
        except ValueError:
            continue

"""Preview a stack with the policy pack: `make preview`. Change nothing; exit with 1 if the preview fails."""

import json
import os
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated, Any

import typer

from tools.command_group import errors_presented
from tools.commands import run
from tools.errors import ToolError
from tools.preview import events, formatting
from tools.preview.stacks import PreviewError, Target, target

PROJECT_DIR = Path(__file__).parents[2]
PACK = PROJECT_DIR / "policy"

# The cluster of the shell, or that of the pod in which this runs, may be another one than the stack's. The component
# reads the last variable too.
_WITHOUT_CLUSTER = {"KUBECONFIG": os.devnull, "KUBERNETES_SERVICE_HOST": "", "PULUMI_OPTION_REFRESH": "false"}


def preview(
    stack: str,
    comment: Annotated[Path | None, typer.Option(help="Write the summary as Markdown to this file.")] = None,
    approved: Annotated[
        Path | None, typer.Option(exists=True, help="Fail if the preview differs from this file.")
    ] = None,
    refresh: Annotated[bool, typer.Option("--refresh", help="Read the objects from Kubernetes first.")] = False,
    project: Annotated[Path, typer.Option(help="The folder of Pulumi.yaml.")] = PROJECT_DIR,
) -> None:
    """Preview STACK: check its settings and all policies, and summarize the changes."""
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
    except ToolError as error:
        if comment:
            comment.write_text(formatting.markdown(stack, events.Preview(errors=[str(error)]), "", failed=True))
        raise


def _run(found: Target, project: Path, *, refresh: bool) -> tuple[events.Preview, bool]:
    """Return the preview, and whether it failed. Raise PreviewError if Pulumi did not even begin."""
    stack = ["--stack", found.name, "--config-file", str(found.settings)]
    result = run(
        ["pulumi", "preview", "--json", "--non-interactive", "--policy-pack", str(PACK), *stack],
        check=False,
        cwd=project,
        env={
            **found.environment,
            # Print one event a line. The default JSON output has no policy violations.
            "PULUMI_ENABLE_STREAMING_JSON_PREVIEW": "true",
            **({} if refresh else _WITHOUT_CLUSTER),
        },
    )
    seen, failed = events.read(_events(result.stdout), found.sources), result.returncode != 0
    if failed and not seen.violations and not seen.errors:
        complaint = result.stderr.partition("error: ")[2] or result.stderr or "pulumi preview failed without a message"
        # Pulumi's errors about the settings file do not name it.
        raise PreviewError(complaint.strip().replace("getting stack configuration", found.settings.name, 1))
    return seen, failed


def _events(output: str) -> Iterator[dict[str, Any]]:
    # `splitlines` would also split at U+0085, which JSON leaves as it is, and so lose the event.
    for line in output.split("\n"):
        try:
            yield json.loads(line)
        except ValueError:
            continue


if __name__ == "__main__":
    typer.run(preview)

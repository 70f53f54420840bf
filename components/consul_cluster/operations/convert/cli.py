"""The command `consul-cluster convert`."""

import sys
from pathlib import Path
from typing import Annotated

import typer

from consul_cluster.operations.terminal import OperationError, errors_presented


def convert(
    files: Annotated[list[str], typer.Argument(help="Values and manifests; - is standard input.", metavar="FILE...")],
    settings: Annotated[bool, typer.Option("--settings", help="Print only the settings.")] = False,
    manifests: Annotated[bool, typer.Option("--manifests", help="Print only the manifests.")] = False,
    namespace: Annotated[
        str, typer.Option("--namespace", "-n", help="Where you apply the objects that name no namespace.")
    ] = "default",
    production: Annotated[bool, typer.Option("--production", help="Print settings for production.")] = False,
    storage_class: Annotated[str, typer.Option(help="The servers' StorageClass.", metavar="NAME")] = "",
) -> None:
    """Print the settings and manifests that replace those for HashiCorp's or Bitnami's Helm chart.

    The command changes no file, and needs no cluster. Standard error names each key that is not carried over.

    Exit codes: 0 if nothing is left to do, 3 if there is a "to do", 1 if a file cannot be read.
    """
    # Here, so that the other commands start without these modules.
    from consul_cluster.operations.convert.conversion import converted
    from consul_cluster.operations.convert.outcomes import report

    with errors_presented():
        contents = {file: _read(file) for file in dict.fromkeys(files)}
        result = converted(contents, namespace, production=production, storage_class=storage_class)
    both = settings == manifests
    parts = [result.settings] if both or settings else []
    parts += result.manifests if both or manifests else []
    typer.echo("---\n".join(parts).encode(), nl=False)
    print(report(result.notes), end="", file=sys.stderr)
    if any(note.needs_action for note in result.notes):
        raise typer.Exit(3)


def _read(file: str) -> bytes:
    try:
        return sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes()
    except OSError as error:
        raise OperationError(f"{file} cannot be read ({error.strerror}): name files with YAML or JSON") from None

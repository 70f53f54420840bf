"""The command `consul-cluster convert`."""

import sys
from typing import Annotated

import typer

from consul_cluster.cli.terminal import errors_presented

_HOW_TO_CLEAR = (
    "To clear a to do, change the input as it says. The command cannot see work elsewhere, such as a setting: after\n"
    "that work, remove the named key or object from the input, and keep what the command has printed for it."
)


def convert(
    files: Annotated[
        list[str],
        typer.Argument(help="Values and manifests, or folders with them; - is standard input.", metavar="FILE..."),
    ],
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
    from consul_cluster.cli.convert.conversion import converted
    from consul_cluster.cli.convert.files import read_files
    from consul_cluster.cli.convert.outcomes import report

    with errors_presented():
        contents, skipped = read_files(files)
        result = converted(contents, namespace, production=production, storage_class=storage_class)
    both = settings == manifests
    parts = [result.settings] if both or settings else []
    parts += result.manifests if both or manifests else []
    typer.echo("---\n".join(parts).encode(), nl=False)
    print(report([*skipped, *result.notes]), end="", file=sys.stderr)
    if any(note.needs_action for note in result.notes):
        print(_HOW_TO_CLEAR, file=sys.stderr)
        raise typer.Exit(3)

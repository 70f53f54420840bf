"""The arguments and options with which each command finds its cluster."""

from pathlib import Path
from typing import Annotated

import typer

Stack = Annotated[
    str,
    typer.Argument(
        help="The stack. The current context of kubectl must be its Kubernetes cluster.",
        metavar="STACK",
        show_default=False,
    ),
]
Component = Annotated[
    str | None,
    typer.Option(help="The name of the ConsulCluster, if the stack has several.", metavar="NAME", show_default=False),
]
Namespace = Annotated[
    str | None,
    typer.Option(
        help="The namespace of the ConsulCluster, if the stack has several of the same name.",
        metavar="NAMESPACE",
        show_default=False,
    ),
]
ConfigFile = Annotated[
    Path | None,
    typer.Option(help="The stack's settings file, if it is not beside the program.", metavar="FILE", exists=True),
]


def pulumi_options(config_file: Path | None) -> list[str]:
    """Return the options with which `pulumi` reads this settings file."""
    return ["--config-file", str(config_file)] if config_file else []

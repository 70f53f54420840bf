"""The commands `consul-cluster rotate`."""

from collections.abc import Callable
from enum import StrEnum
from functools import partial
from typing import Annotated

import typer

from consul_cluster.cli.options import Component, ConfigFile, Namespace, Stack, pulumi_options
from consul_cluster.cli.rotation.ca import rotate_ca
from consul_cluster.cli.rotation.certificates import rotate_certificates
from consul_cluster.cli.rotation.gossip import rotate_gossip
from consul_cluster.cli.rotation.steps import Target
from consul_cluster.cli.rotation.tokens import rotate_tokens
from consul_cluster.cli.server import Server, server_of
from consul_cluster.cli.terminal import errors_presented, require_terminal

rotate = typer.Typer(no_args_is_help=True, help="Change keys while the cluster runs.")

Yes = Annotated[bool, typer.Option("--yes", help="Do not ask before each update.")]


@rotate.command()
def gossip(
    stack: Stack,
    yes: Yes = False,
    config_file: ConfigFile = None,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Replace the gossip key, in three updates of the stack, each with a preview.

    Run it in the directory of the stack's program. It restarts no pod. If it is interrupted, run it again: it continues
    with the unfinished step. Commit the settings file afterwards.
    """
    _rotate(rotate_gossip, Target(stack, pulumi_options(config_file), yes, component, namespace))


@rotate.command()
def ca(
    stack: Stack,
    yes: Annotated[
        bool, typer.Option("--yes", help="Do not ask before each update, nor wait until callers trust the new CA.")
    ] = False,
    config_file: ConfigFile = None,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Replace the key of the CA, in four updates of the stack, each with a preview.

    Run it in the directory of the stack's program. It restarts no server; the last update restarts the clients, one at
    a time. Other projects must get the output caCertificate after the first update, so do not use --yes if there are
    any. If it is interrupted, run it again: it continues with the unfinished step. Commit the settings file afterwards.
    """
    _rotate(rotate_ca, Target(stack, pulumi_options(config_file), yes, component, namespace))


@rotate.command()
def certificates(
    stack: Stack,
    yes: Yes = False,
    config_file: ConfigFile = None,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Replace the agents' certificates and their private keys, in one update of the stack, with a preview.

    Run it in the directory of the stack's program. It restarts no pod. If it is interrupted, run it again. Commit the
    settings file afterwards.
    """
    _rotate(rotate_certificates, Target(stack, pulumi_options(config_file), yes, component, namespace))


class TokenSetting(StrEnum):
    """TOKEN_SETTINGS as values of an option."""

    MANAGEMENT = "managementKeys"
    AGENTS = "agentKeys"
    METRICS = "metricsKeys"
    SERVICES = "serviceKeys"


@rotate.command()
def tokens(
    stack: Stack,
    only: Annotated[
        list[TokenSetting] | None,
        typer.Option(help="Replace only the tokens of this setting. Can be repeated.", show_default=False),
    ] = None,
    yes: Annotated[
        bool, typer.Option("--yes", help="Do not ask before each update, nor wait until other projects are updated.")
    ] = False,
    config_file: ConfigFile = None,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Replace the ACL tokens, in two updates of the stack, each with a preview.

    Run it in the directory of the stack's program. A new management token restarts the servers, and new agentKeys the
    gateways, one pod at a time. Other projects must get the outputs managementToken, metricsToken, serviceTokens and
    accessTokens after the first update, so do not use --yes if there are any. If it is interrupted, run it again: it
    continues with the unfinished step. Commit the settings file afterwards.
    """
    settings = [setting.value for setting in only or TokenSetting]
    rotation = partial(rotate_tokens, settings=settings)
    _rotate(rotation, Target(stack, pulumi_options(config_file), yes, component, namespace))


def _rotate(rotation: Callable[[Target, Server], str], target: Target) -> None:
    with errors_presented():
        if not target.yes:
            require_terminal()
        print(rotation(target, server_of(target.stack, target.cluster())))

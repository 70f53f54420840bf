"""The command `consul-cluster peer`."""

from contextlib import suppress
from typing import Annotated, Any

import typer

from consul_cluster.cli.peering import handshake
from consul_cluster.cli.peering.failover_gaps import failover_gaps
from consul_cluster.cli.peering.sides import Place, no_entry, peer_name, side
from consul_cluster.cli.terminal import OperationError, errors_presented


def _pair(text: str) -> Any:
    return typer.Option(help=text, metavar="FIRST,SECOND", show_default=False)


def peer(
    first: Annotated[str, typer.Argument(help="A stack.", metavar="STACK", show_default=False)],
    second: Annotated[str, typer.Argument(help="The other stack.", metavar="OTHER", show_default=False)],
    contexts: Annotated[str, _pair("The kubectl contexts of the two stacks. By default, the current one.")] = "",
    end: Annotated[bool, typer.Option("--end", help="End the peering, on each side that answers.")] = False,
    names: Annotated[str, _pair("What each stack is called in the other's setting peers, if not by its name.")] = "",
    components: Annotated[str, _pair("The names of the ConsulClusters, if a stack has several.")] = "",
    namespaces: Annotated[str, _pair("Their namespaces, if a stack has several of the same name.")] = "",
) -> None:
    """Connect the Consul clusters of two stacks as peers, or repair their peering.

    Each stack must have the other in its setting peers, and be up to date: see docs/how-to/addons/peering.md.

    The command is safe to repeat, with the stacks in any order. Run it again whenever status says so.
    """
    options = {"--contexts": contexts, "--names": names, "--components": components, "--namespaces": namespaces}
    one, other = map(Place, (first, second), *(_two(option, text) for option, text in options.items()))
    with errors_presented():
        (_end if end else _connect)(one, other)


def _two(option: str, text: str) -> list[str | None]:
    """Return the two values of an option; None for one that is left out."""
    values = text.split(",") if text else ["", ""]
    if len(values) != 2:
        raise typer.BadParameter(f"{text}: write FIRST,SECOND, in the order of the stacks", param_hint=option)
    return [value.strip() or None for value in values]


def _connect(one: Place, other: Place) -> None:
    if one.cluster == other.cluster:
        raise OperationError(f"Stacks {one.stack} and {other.stack} are the same cluster: name two different ones")
    for_other, for_one = peer_name(one, other), peer_name(other, one)
    sides = side(one, other, for_other), side(other, one, for_one)
    handshake.shake_hands(*sides)
    print(f"Stacks {one.stack} and {other.stack} are peers")
    for each in sides:
        print(f"In stack {each.stack}: SERVICE.service.{each.peer}.peer.{each.cluster.settings['domain']}")
    for gap in (*failover_gaps(*sides), *failover_gaps(*sides[::-1])):
        print(f"warning: {gap}")


def _end(one: Place, other: Place) -> None:
    """End the peering on each side that answers: the other may be lost permanently, with its stack."""
    errors: list[str] = []
    for here, there in ((one, other), (other, one)):
        name = there.usual_name
        with suppress(OperationError):
            name = peer_name(here, there)
        try:
            ended = handshake.end(side(here, there, name))
        except OperationError as error:
            errors.append(f"The peering is not ended in stack {here.stack}. {error}")
            continue
        if not ended and here.cluster.peers and name not in here.cluster.peers:
            errors.append(f"No peering is ended in stack {here.stack}. {no_entry(here, there)}")
            continue
        print(f"Stack {here.stack} has {'ended its' if ended else 'no'} peering with the name {name}")
        if name in here.cluster.peers:
            print(f"Remove {name} from its settings peers, failover and intentions, or status and an alert report it")
    if errors:
        raise OperationError("\n".join(errors))

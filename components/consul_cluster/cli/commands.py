"""The command `consul-cluster`: day-2 operations on a running cluster."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path
from typing import Annotated

import typer

from consul_cluster.cli.adoption.adopt import adopt as adopt_cluster
from consul_cluster.cli.convert.cli import convert
from consul_cluster.cli.explain.cli import explain
from consul_cluster.cli.maintenance import maint
from consul_cluster.cli.options import Component, ConfigFile, Namespace, Stack, pulumi_options
from consul_cluster.cli.peering.cli import peer
from consul_cluster.cli.preview.cli import PACK, preview
from consul_cluster.cli.recorded_clusters import cluster_of
from consul_cluster.cli.recovery.minority import EMPTY, look, recover_from_minority
from consul_cluster.cli.recovery.one_server import repair_server
from consul_cluster.cli.recovery.total_loss import fetch_last_snapshot, form_cluster
from consul_cluster.cli.rotation.cli import rotate
from consul_cluster.cli.rotation.steps import Target
from consul_cluster.cli.server import server_of
from consul_cluster.cli.snapshots.changes import changed_keys, missing_services, other_changes
from consul_cluster.cli.snapshots.envoy_streams import renew_streams
from consul_cluster.cli.snapshots.fetch import fetch as fetch_snapshot
from consul_cluster.cli.snapshots.peer_connections import connect_again
from consul_cluster.cli.snapshots.restore import restore as restore_snapshot
from consul_cluster.cli.snapshots.save import file_name
from consul_cluster.cli.snapshots.save import save as save_snapshot
from consul_cluster.cli.snapshots.temporary_server import registrations_in, temporary_server
from consul_cluster.cli.snapshots.transactions import fits_url, limits_of, requests, write_keys
from consul_cluster.cli.status.answers import ask
from consul_cluster.cli.status.objects import look_at_objects
from consul_cluster.cli.status.report import as_text
from consul_cluster.cli.status.report import status as status_of
from consul_cluster.cli.terminal import OperationError, errors_presented

WATCH_SECONDS = 5

# The installed package has a copy. In a checkout, the folder is at the top.
_MANUAL = next((folder / "docs" for folder in Path(__file__).parents if (folder / "docs").is_dir()), "docs")

# Move the cursor to the top, and clear the screen below it: https://www.xfree86.org/current/ctlseqs.html
_CLEAR = "\x1b[H\x1b[J"

app = typer.Typer(
    no_args_is_help=True,
    add_completion=False,
    help="Operate the running Consul cluster of a Pulumi stack, in the current context of kubectl.",
    epilog=f"The policy pack is in {PACK}. The manual, whose pages messages name, is in {_MANUAL}.",
    # A traceback with local variables could print tokens.
    pretty_exceptions_enable=False,
)


def _print_version(asked: bool) -> None:
    if asked:
        print(version("consul-cluster"))
        raise typer.Exit


@app.callback()
def _options_of_all_commands(
    _version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, help="Print the version, and exit.")
    ] = False,
) -> None:
    pass


app.add_typer(rotate, name="rotate")

NewFile = Annotated[Path, typer.Argument(help="The file to create.", metavar="FILE", show_default=False)]
Yes = Annotated[bool, typer.Option("--yes", help="Do not ask for confirmation.")]


@app.command()
def status(
    stack: Stack,
    json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
    watch: Annotated[bool, typer.Option("--watch", help=f"Look again every {WATCH_SECONDS} s until Ctrl-C.")] = False,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Show the agents of the Consul cluster as they are now, against those declared, and every problem.

    Exit codes: 0 without problems, 3 with problems, 1 if the command could not read the state.
    """
    while watch:
        # An error may pass, such as one of a Kubernetes API server that restarts.
        with suppress(typer.Exit):
            _print_status(stack, component, namespace, json=json, watch=True)
        time.sleep(WATCH_SECONDS)
    if not _print_status(stack, component, namespace, json=json, watch=False):
        raise typer.Exit(3)


def _print_status(stack: str, component: str | None, namespace: str | None, *, json: bool, watch: bool) -> bool:
    """Print the status, as JSON in one line if more will follow; return whether there are no problems."""
    with errors_presented(), ThreadPoolExecutor() as pool:
        cluster = cluster_of(stack, component, namespace)
        objects = pool.submit(look_at_objects, cluster)
        try:
            answers = ask(stack, cluster)
        except OperationError:
            # Without pods, or with a CA certificate that somebody has changed, the cluster looks like another one.
            if (report := objects.result()).recognized and report.problems:
                raise OperationError("\n- ".join(["The agents cannot be asked. Problems:", *report.problems])) from None
            raise
        found = status_of(cluster, answers, datetime.now(UTC), objects.result())
    if json:
        print(found.model_dump_json(by_alias=True, indent=None if watch else 2), flush=True)
    else:
        print((_CLEAR if watch else "") + as_text(found), flush=True)
    return not found.problems


app.command()(explain)
app.command()(maint)


@app.command()
def snapshot(stack: Stack, file: NewFile, component: Component = None, namespace: Namespace = None) -> None:
    """Save all data of the Consul cluster in FILE.

    FILE contains all secrets of Consul in plain text, such as ACL tokens. Only its owner can read it.
    """
    with errors_presented():
        save_snapshot(server_of(stack, cluster_of(stack, component, namespace)), file)
    print(f"Saved the data of stack {stack} in {file}")


@app.command()
def fetch(
    stack: Stack,
    file: NewFile,
    snapshot: Annotated[str, typer.Option(help="The ID of a snapshot.", metavar="ID")] = "latest",
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Write a scheduled snapshot to FILE, also if no server of the cluster runs.

    FILE contains all secrets of Consul in plain text, such as ACL tokens. Only its owner can read it.
    """
    with errors_presented():
        fetch_snapshot(stack, cluster_of(stack, component, namespace), snapshot, file)
    print(f"Wrote a snapshot of stack {stack} to {file}")


@app.command()
def restore(
    stack: Stack,
    file: Annotated[
        Path,
        typer.Argument(
            help="A snapshot of this stack or of another stack.",
            metavar="FILE",
            exists=True,
            dir_okay=False,
            show_default=False,
        ),
    ],
    prefix: Annotated[
        str | None,
        typer.Option(
            help="Restore only the keys that begin with PREFIX. Keys that FILE does not have stay.",
            metavar="PREFIX",
            show_default=False,
        ),
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show what would change.")] = False,
    yes: Yes = False,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Replace all data of the Consul cluster with FILE, or restore only the keys that begin with PREFIX.

    The command first restores FILE in a temporary server, and shows which keys, services and tokens would change. Then
    it saves the current data in the directory of FILE, as STACK-before-TIME.snap. After a restore of all data, it
    restarts the servers one at a time if the cluster has a mesh, and the leader if it has peers.
    """
    # `consul kv export` would return the keys with another prefix.
    if prefix is not None and not fits_url(prefix):
        raise typer.BadParameter(
            "PREFIX must not be empty, begin with a slash or a space, end with a space, or contain %, //, /./ or /../: "
            "use a shorter one"
        )
    backup = file.with_name(file_name(stack, "before"))
    with errors_presented():
        cluster = cluster_of(stack, component, namespace)
        server = server_of(stack, cluster)
        with temporary_server(server, file) as temporary:
            registrations = [] if prefix else registrations_in(temporary, cluster.vault_ca, server)
            changes, entries = changed_keys(server, temporary, prefix)
            print(changes, flush=True)
            if prefix is None:
                print(*other_changes(server, temporary, registrations), sep="\n")
                print("Other data, such as ACL policies and configuration entries, is replaced too", flush=True)
                print(missing_services(server, registrations), flush=True)
        writes = [*requests(entries, limits_of(server))] if prefix else []
        if dry_run or (prefix and not entries):
            return
        replaced = f"{len(entries)} keys" if prefix else "all data"
        if not yes:
            typer.confirm(f"Replace {replaced} in the Consul cluster of stack {stack}?", abort=True)
        if prefix:
            write_keys(server, writes, backup)
        else:
            restore_snapshot(server, cluster, file, registrations, backup)
        print(f"Restored {replaced} from {file} in stack {stack}. The previous data is in {backup}", flush=True)
        if not prefix:
            restarted = renew_streams(server, cluster)
            connect_again(server, cluster, restarted=restarted)


@app.command()
def recover(
    stack: Stack,
    snapshot: Annotated[
        Path | None,
        typer.Option(
            help="If no server has data: the snapshot to restore, instead of the last scheduled one.",
            metavar="FILE",
            exists=True,
            dir_okay=False,
        ),
    ] = None,
    empty: Annotated[
        bool, typer.Option("--empty", help="If no server has data: form a new cluster without data.")
    ] = False,
    yes: Yes = False,
    config_file: ConfigFile = None,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Recover the cluster after a majority of the servers, or all of them, have permanently lost their disks.

    The command first shows what each server has. The server with the most recent data forms a new cluster, and the
    others join it. If no server has data, the servers form a new cluster with the data of the last snapshot. All
    servers must answer, so replace lost nodes and volumes first. The command changes nothing if the servers have a
    leader, or could elect one. Run it in the directory of the stack's program.
    """
    with errors_presented():
        cluster = cluster_of(stack, component, namespace)
        servers = look(stack, cluster)
        if {*servers.values()} == {EMPTY}:
            data = None if empty else snapshot or fetch_last_snapshot(stack, cluster)
            print(form_cluster(stack, cluster, data, pulumi_options(config_file), yes=yes))
        else:
            print(recover_from_minority(stack, cluster, servers, yes=yes))


@app.command()
def repair(
    stack: Stack,
    server: Annotated[str, typer.Argument(help="The server, such as consul-1.", metavar="SERVER", show_default=False)],
    yes: Yes = False,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Replace the damaged data of one server with that of the leader, also while the server crashes.

    The command refuses unless the other servers have a quorum and the data. It keeps the old data on the server's
    volume until the server votes again. If it is interrupted, run it again.
    """
    with errors_presented():
        print(repair_server(stack, cluster_of(stack, component, namespace), server.removeprefix("pod/"), yes=yes))


@app.command()
def adopt(stack: Stack, yes: Yes = False, config_file: ConfigFile = None) -> None:
    """Recreate the lost state of a stack from the running cluster, and preview the next update.

    The cluster keeps its gossip keys and tokens, and no agent restarts. If the private key of its CA is lost, the
    command declares a new CA in the settings file, and makes all agents trust both. First create the stack with
    `pulumi stack init`, with its old settings file. Run the command in the directory of the stack's program.
    """
    with errors_presented():
        print(adopt_cluster(Target(stack, pulumi_options(config_file), yes, component=None, namespace=None)))


app.command()(peer)
app.command()(preview)
app.command()(convert)

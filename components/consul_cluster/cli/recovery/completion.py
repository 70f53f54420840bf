"""Wait until a recovered cluster is as declared."""

from datetime import UTC, datetime

from consul_cluster.basics.polling import poll
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.status.answers import ask
from consul_cluster.cli.status.report import status
from consul_cluster.cli.terminal import OperationError

# A new server needs about 20 s for each GB of data, and 10 s until it votes.
_TIMEOUT_SECONDS = 900
_POLL_SECONDS = 3

# All servers can look healthy for a second between two restarts, so require as many looks as the pre-flight check.
_LOOKS = 3


def wait_until_complete(stack: str, cluster: RecordedCluster) -> None:
    """Wait until every declared server votes, and the pre-flight check would let an update restart servers.

    Raises OperationError after 15 minutes.
    """
    declared = len(cluster.declared_servers)
    complete, waits = 0, ""
    for _ in poll(_TIMEOUT_SECONDS, _POLL_SECONDS):
        try:
            now = status(cluster, ask(stack, cluster), datetime.now(UTC))
        except OperationError as error:
            waits = str(error)
        else:
            if now.may_restart_servers and now.voters == declared:
                complete += 1
                if complete == _LOOKS:
                    return
                waits = "all servers vote, but not yet for long enough"
                continue
            # Without a leader, the first problem only says so.
            waits = f"{now.voters} of {declared} servers vote. {next(iter(now.problems), '') if now.leader else ''}"
        complete = 0
        print(f"Waiting: {waits}", flush=True)
    raise OperationError(f"After {_TIMEOUT_SECONDS} s, {waits}. See consul-cluster status {stack}")

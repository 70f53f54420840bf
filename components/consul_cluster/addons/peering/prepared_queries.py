"""The prepared queries that the ACL Job writes for the setting `failover`. Pure.

https://developer.hashicorp.com/consul/api-docs/query
"""

import json
from typing import Any

from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK_TEXT

QUERIES_FILE = "queries"
"""The key of the ACL Job's ConfigMap with the queries."""


def failover_targets(settings: Settings) -> dict[str, dict[str, Any]]:
    """Return the stanza with the peers of each service in `failover`, as resolvers and prepared queries have it."""
    failover = sorted(settings.failover.items())
    return {name: {"Targets": [{"Peer": peer} for peer in peers]} for name, peers in failover if peers}


def queries_file(settings: Settings) -> str:
    """Return the file that scripts/apply_peers.sh reads: a line of JSON for each query."""
    # A query has no Meta. The ID of a check that does not exist marks it as the stack's.
    queries = (
        {"Name": name, "Service": {"Service": name, "Failover": targets, "IgnoreCheckIDs": [MARK_TEXT]}}
        for name, targets in failover_targets(settings).items()
    )
    return "".join(f"{json.dumps(query, separators=(',', ':'))}\n" for query in queries)

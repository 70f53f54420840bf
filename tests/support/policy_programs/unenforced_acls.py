"""Servers whose ACLs allow what no rule forbids."""

import json
from typing import Any

import pulumi

from tests.support.policy_programs.cluster import cluster


def allow_by_default(props: dict[str, Any], opts: pulumi.ResourceOptions) -> None:
    config = json.loads(props["data"]["server.json"])
    props["data"]["server.json"] = json.dumps(config | {"acl": {"default_policy": "allow"}})


cluster({"ConfigMap consul": allow_by_default})

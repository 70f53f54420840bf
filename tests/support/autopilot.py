"""Autopilot's state, as Consul's API has it, and a fake `curl` that answers by the end of the URL."""

import json
from collections.abc import Mapping
from pathlib import Path

from tests.support.scripts import write_program


def raft_id(ordinal: int) -> str:
    """Return the Raft ID of the server consul-<ordinal>."""
    return f"{ordinal}7772220e-87b0-5c54-ff58-0e39eb8e7ba2"


def autopilot_server(
    ordinal: int, status: str, *, healthy: bool = True, version: str = "1.22.6", since: str = "2020-01-01T00:00:00.5Z"
) -> str:
    """Return a line about the server consul-<ordinal>; `status` is leader, voter or non-voter."""
    server = {"ID": raft_id(ordinal), "Name": f"consul-{ordinal}", "Version": version, "StableSince": since}
    return f'"{raft_id(ordinal)}": {json.dumps(server | {"Status": status, "Healthy": healthy})},\n'


def autopilot_state(lines: str) -> str:
    """Return shell code that prints the state, with the lines that the shell code `lines` prints."""
    return f"""echo '{{"Servers": {{'; {lines} | sed '$s/,$//'; echo '}}}}'"""


def fake_curl(folder: Path, answers: Mapping[str, str], first: str = "") -> None:
    """Run the shell code `first`, and then that of the first pattern which matches $url. $name begins its host."""
    cases = "".join(f"{pattern}) {code} ;;\n" for pattern, code in answers.items())
    start = 'case "$*" in *@-*) cat >/dev/null ;; esac; for word; do case $word in http*) url=$word ;; esac; done'
    write_program(folder, "curl", f"{start}\nname=${{url#*//}}; name=${{name%%.*}}\n{first}\ncase $url in\n{cases}esac")

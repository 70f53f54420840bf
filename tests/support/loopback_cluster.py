"""A real cluster with TLS and ACLs on the loopback. The agents and the Jobs run the programs of their pods."""

import base64
import json
import os
import secrets
import signal
import subprocess
from collections.abc import Generator, Sequence
from contextlib import contextmanager, suppress
from ipaddress import ip_address
from pathlib import Path
from uuid import uuid4

import httpx
from cryptography import x509

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.resources.agents import SCRIPTS
from consul_cluster.resources.consul.acl_tokens import GENERATION_META
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.consul import wait_for
from tests.support.image import image_path, run_in_image
from tests.support.own_ca import ca, key_usage
from tests.support.scripts import quick_clock

TOKEN = str(uuid4())
SERVERS = ["consul-0", "consul-1", "consul-2"]
CLIENTS = ["consul-client-0", "consul-client-1"]
SERVER_SERVICE, CLIENT_SERVICE = "consul.here.svc", "consul-client.here.svc"

# The command knows only the names in the file hosts, and asks no DNS server.
_WITH_OWN_NAMES = """
for file in hosts nsswitch.conf; do mount --bind "$0/$file" "/etc/$file" || exit; done
PATH=$1 && shift && exec "$@"
"""


def gossip_key() -> str:
    return base64.b64encode(secrets.token_bytes(32)).decode()


class LoopbackCluster:
    """Each agent has an address of its own, and Consul's usual ports."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.processes = folder, {}
        self.network = f"127.{1 + secrets.randbelow(250)}.{secrets.randbelow(250)}"
        self.addresses = {name: f"{self.network}.{number}" for number, name in enumerate([*SERVERS, *CLIENTS], 1)}
        self.keys = [gossip_key()]
        names = {name: [f"{name}.{SERVER_SERVICE}", f"{name}.here.svc"] for name in SERVERS}
        names["consul-0"] += [SERVER_SERVICE, "consul-ui.here.svc"]
        names |= {name: [f"{name}.{CLIENT_SERVICE}"] for name in CLIENTS}
        authority = ca("CA", None, key_usage())
        hosts = [host for own in names.values() for host in own] + [CLIENT_SERVICE, "server.dc1.consul"]
        valid_for = [*map(x509.DNSName, hosts), *(x509.IPAddress(ip_address(ip)) for ip in self.addresses.values())]
        self.leaf = ca("agent", authority, x509.SubjectAlternativeName(valid_for), constraints=None)
        files = {
            "hosts": "".join(f"{self.addresses[name]} {' '.join(own)}\n" for name, own in names.items()),
            "nsswitch.conf": "hosts: files\n",
            "ca.pem": authority.pem,
            "agent.pem": self.leaf.pem + self.leaf.key,
            "management/token": TOKEN,
        }
        (folder / "management").mkdir()
        for name, text in files.items():
            (folder / name).write_text(text)
        self.declare_keys(self.keys)
        quick_clock(folder / "jobs")

    def declare_keys(self, keys: Sequence[str]) -> None:
        self.keys = [*keys]
        (self.folder / "keyring").write_text(json.dumps(self.keys))

    def api(self, agent: str = "consul-0") -> httpx.Client:
        url = f"http://{self.addresses[agent]}:8500/v1/"
        return httpx.Client(base_url=url, headers={"X-Consul-Token": TOKEN}, verify=False, timeout=15)  # noqa: S501 - HTTP

    def get(self, path: str, agent: str = "consul-0"):
        """Return an agent's answer; None if there is none."""
        with suppress(httpx.HTTPError), self.api(agent) as api:
            return api.get(path).raise_for_status().json()

    def leader(self, agent: str = "consul-0") -> str:
        raft = wait_for("leader", lambda: self.get("operator/raft/configuration", agent))
        return next(server["Node"] for server in raft["Servers"] if server["Leader"])

    def wait_until_healthy(self, servers: int = 3) -> None:
        def voters() -> list[bool]:
            state = self.get("operator/autopilot/state") or {"Servers": {}}
            return [each["Healthy"] and each["Status"] != "non-voter" for each in state["Servers"].values()]

        wait_for("healthy servers", lambda: voters() == [True] * servers)

    def pod(self, name: str) -> dict[str, str]:
        """Return the variables of an agent's container."""
        own, address = self.folder / name, self.addresses[name]
        stand_in = f"{self.network}.10{address[-1]}"
        return {
            "POD_NAME": name,
            "POD_IP": address,
            "TMPDIR": str(own),
            "CONSUL_HTTP_ADDR": f"http://{address}:8500",
            "CONSUL_OWN_GRPC_URL": f"https://{address}:8503",
            "CONSUL_SERVERS_URL": "https://consul-ui.here.svc:8501",
            "CONSUL_STAND_IN_IP": stand_in,
            "CONSUL_STAND_IN_ADDR": f"{stand_in}:8500",
            "JOIN_URL": f"http://{address}:8500/v1/agent/join/{SERVER_SERVICE}",
            "MANAGEMENT_TOKEN_FILE": str(self.folder / "management/token"),
            "AGENT_KEYRING": str(own / "data/serf/local.keyring"),
            "NODE_ID_FILE": str(own / "data/node-id"),
            "VOTER_FILE": str(own / "data/raft/voter"),
            "FORMED_FILE": str(self.folder / "formed"),
            "CONSUL_POD_REVISION": "1",
            "CONSUL_HOOKS_DIR": str(self.folder / "hooks"),
        }

    def start(self, name: str) -> subprocess.Popen[bytes]:
        """Start an agent's container. Its log is the file NAME.log."""
        own, is_server = self.folder / name, name in SERVERS
        own.mkdir(exist_ok=True)
        files = {"cert_file": str(self.folder / "agent.pem"), "key_file": str(self.folder / "agent.pem")}
        config = {
            "node_name": name,
            "data_dir": str(own / "data"),
            "bind_addr": self.addresses[name],
            "client_addr": self.addresses[name],
            "ports": {"https": 8501, "grpc_tls": 8503, "dns": -1, "serf_wan": -1},
            "retry_join": [self.addresses[server] for server in SERVERS],
            "retry_interval": "200ms",
            "tls": {"defaults": files | {"ca_file": str(self.folder / "ca.pem"), "verify_outgoing": True}},
            "acl": {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": TOKEN, "agent": TOKEN}},
            "node_meta": {GENERATION_META: "1"},
            "performance": {"raft_multiplier": 1, "leave_drain_time": "100ms"},
            "telemetry": {"prometheus_retention_time": "5m"},
            "leave_on_terminate": False,
            "disable_update_check": True,
            "log_level": "warn",
        }
        servers = {"server": True, "bootstrap_expect": 3, "autopilot": {"min_quorum": 3}}
        (own / "config.json").write_text(json.dumps(config | (servers if is_server else {})))
        command = shell(SCRIPTS / f"start_{'server' if is_server else 'client'}.sh", f"-config-file={own}/config.json")
        with (self.folder / f"{name}.log").open("w") as log:
            options = {"stdout": log, "stderr": log, "start_new_session": True}
            environment = self._environment() | self.pod(name) | {"PATH": os.environ["PATH"]}
            self.processes[name] = subprocess.Popen(self._named(self.folder, command), env=environment, **options)
        return self.processes[name]

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def run(self, command: Sequence[str], **environment: str) -> tuple[int, str]:
        """Run a command as in a Job, with a clock that skips most of each sleep. It must show no secret."""
        folder = self.folder / "jobs"
        variables = self._environment() | environment | {"PATH": os.environ["PATH"]}
        code, said = run_in_image(folder, self._named(folder, command), variables)
        assert not [secret for secret in (TOKEN, *self.keys) if secret in said]
        return code, said

    def _named(self, programs: Path, command: Sequence[str]) -> list[str]:
        unshare = ["unshare", "--map-root-user", "--mount", "sh", "-c", _WITH_OWN_NAMES]
        return [*unshare, str(self.folder), image_path(programs), *command]

    def _environment(self) -> dict[str, str]:
        return {
            "CONSUL_HTTP_ADDR": f"https://{SERVER_SERVICE}:8501",
            "CONSUL_CACERT": str(self.folder / "ca.pem"),
            "CONSUL_HTTP_TOKEN_FILE": str(self.folder / "management/token"),
            "MANAGEMENT_DIR": str(self.folder / "management"),
            "KEYRING": str(self.folder / "keyring"),
            "GOSSIP_FINGERPRINTS": " ".join(map(fingerprint, self.keys)),
            "SERVERS": " ".join(SERVERS),
            "SERVER_SERVICE": SERVER_SERVICE,
            "HTTPS_PORT": "8501",
        }


@contextmanager
def loopback_cluster(folder: Path, clients: int = 0) -> Generator[LoopbackCluster]:
    cluster = LoopbackCluster(folder)
    try:
        for name in (*SERVERS, *CLIENTS[:clients]):
            cluster.start(name)
        cluster.wait_until_healthy()
        for name in CLIENTS[:clients]:
            wait_for(name, lambda name=name: cluster.get("catalog/nodes", name))
        yield cluster
    finally:
        for name in [*cluster.processes]:
            cluster.kill(name)

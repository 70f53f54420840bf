"""The programs of docs/how-to/programs work as their pages say, also while Consul restarts."""

import json
import shlex
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

import pytest

from tests.support.applications import instances
from tests.support.consul import Consul, client_names, wait_for
from tests.support.program_pages import Page
from tests.support.program_pods import Program
from tests.support.program_watch import (
    INSTANCES,
    LOCKS,
    Probe,
    Seen,
    holder,
    incomplete,
    outlasting_sessions,
    watched,
)
from tests.support.programs import GREETING, programs, replace_web, start_all
from tests.support.stack import Stack
from tools import toolchain

# What the programs that end by themselves print if the lock is taken, and if they succeed.
UPDATES = {
    "terraform": ("Error acquiring the state lock", "Apply complete!"),
    "pulumi": ("timeout during lock acquisition", "Outputs:"),
}
FOLLOWERS = ("prometheus", "consul-template", "traefik", "haproxy", "nginx", "spring")

# The longest time for which a restart of the clients may take an instance out of the catalog.
# Nomad has one client, and compares its services with it every 30 s.
ABSENCE_SECONDS = dict.fromkeys(INSTANCES, 15) | {"hello": 45, "nomad-client": 45}

# A sidecar moves these to another client.
ANNOTATED = ("postgres", "orders")


@dataclass
class World:
    """The cluster, the programs, and the state that they must have learned from Consul."""

    consul: Consul
    programs: dict[str, Program]
    web_name: str = ""
    web_address: str = ""

    def change(self, name: str) -> None:
        """Replace the instance of `web` and the greeting."""
        self.web_name, self.web_address = f"web-{name}", replace_web(self.consul, f"web-{name}")
        self.consul.consul("kv", "put", GREETING, f"greeting-of-{self.web_name}")

    def expected(self, follower: str) -> list[str]:
        """Return what the section *Check it* of a page must print."""
        if follower in ("traefik", "haproxy", "nginx"):
            return [self.web_name]
        return [self.web_address, *([] if follower == "prometheus" else [f"greeting-of-{self.web_name}"])]

    def wait_follows(self, follower: str) -> None:
        def follows() -> bool:
            printed = self.programs[follower].check(self.consul)
            assert all(each in printed for each in self.expected(follower)), printed
            return True

        wait_for(f"current state in {follower}", follows, 60)

    def leading(self, name: str, script: str, expected: str) -> Probe:
        """Return a probe for the only pod of a program in which a script prints something."""
        program = self.programs[name]
        (number,) = [n for n in range(program.replicas) if expected in program.shell(self.consul, script, n)]
        return Probe(program, script, expected, number)

    def probes(self) -> dict[str, Probe]:
        made = {
            name: Probe(self.programs[name], Page(name).block("Check it", "sh"), self.expected(name)[0])
            for name in FOLLOWERS
        }
        return made | {
            # Not the instances: Spring asks Consul for them each time, and that fails while there is no leader.
            "spring": Probe(self.programs["spring"], "curl -sS localhost:8080/greeting", self.expected("spring")[1]),
            "vault": self.leading("vault", Page("vault").block("Check it", "sh"), '"is_self":true'),
            "patroni": self.leading("patroni", "curl -sS localhost:8008/primary", '"role": "primary"'),
        }


@pytest.fixture(scope="module")
def world(stack: Stack) -> World:
    outputs = stack.outputs()
    made = World(Consul(stack.kubeconfig, outputs["namespace"], outputs["managementToken"]), programs())
    made.change("first")
    start_all(made.consul, outputs, made.programs)
    wait_for("instances of all programs", lambda: not incomplete(made.consul), 180)
    return made


@pytest.mark.parametrize("name", FOLLOWERS)
def test_a_program_finds_the_service(world: World, name: str) -> None:
    world.wait_follows(name)


def test_patroni_replicates_and_the_catalog_has_the_primary(world: World) -> None:
    patroni = world.programs["patroni"]

    def members() -> dict[str, dict[str, str]]:
        return {member["role"]: member for member in json.loads(patroni.check(world.consul))["members"]}

    wait_for("replica", lambda: members().get("replica", {}).get("state") == "streaming")
    assert [each["Service"]["Address"] for each in instances(world.consul, "postgres")] == [members()["leader"]["host"]]


def test_external_dns_publishes_one_service(world: World) -> None:
    page = Page("external-dns")
    program, *flags = shlex.split(page.block("Run it", "sh"))
    command = [toolchain.binary(program), *flags, f"--kubeconfig={world.consul.kubeconfig}"]
    (record,) = json.loads(subprocess.run(command, capture_output=True, text=True, check=True, timeout=120).stdout)
    address = world.consul.kubectl("get", "service", "consul-ui", "--output=jsonpath={.spec.clusterIP}")
    assert (record["dnsName"], record["targets"]) == ("consul.example.com", [address])


def restart_clients(consul: Consul) -> None:
    """Restart each client in turn, as an update does, so that each program loses its client at least once."""
    for client in sorted(client_names(3), reverse=True):
        consul.kubectl("delete", "pod", client)
        consul.wait_healthy()


def restart_leader(consul: Consul) -> None:
    consul.kubectl("delete", "pod", consul.leader())


RESTARTS: dict[str, Callable[[Consul], None]] = {
    "clients": restart_clients,
    "leader": restart_leader,
}


@dataclass(frozen=True)
class Restart:
    """What a restart did. The updates of Terraform and Pulumi ran from before it until after it."""

    name: str
    seen: Seen
    holders_before: dict[str, tuple[str, int]]
    holders_after: dict[str, tuple[str, int]]
    second_updates: dict[str, str]
    updates: dict[str, str]


@pytest.fixture(scope="module", params=RESTARTS)
def restart(world: World, request: pytest.FixtureRequest) -> Restart:
    """Restart a part of Consul under the programs, and then change the service and the key that they follow."""
    part = request.param
    consul, updates = world.consul, {name: world.programs[name] for name in UPDATES}
    for program in updates.values():
        run = shlex.quote(program.page.block("Run it", "sh"))
        program.shell(consul, f'{{ sh -ec {run} && echo "exit code 0" || echo "exit code $?"; }} >update.log 2>&1 &')
    for name in FOLLOWERS:
        world.wait_follows(name)
    for name in LOCKS:
        wait_for(f"lock of {name}", lambda name=name: holder(consul, name)[0])
    before = {name: holder(consul, name) for name in LOCKS}
    with watched(consul, world.probes()) as seen:
        RESTARTS[part](consul)
        consul.wait_healthy()
    with outlasting_sessions(consul):
        world.change(part)
    after = {name: holder(consul, name) for name in LOCKS}
    second = {name: program.check(consul, check=False) for name, program in updates.items()}
    printed = {name: finish(consul, program) for name, program in updates.items()}
    absences = {name: round(seconds) for name, seconds in seen.absence_seconds.items()}
    wrong = {name: len(answers) for name, answers in seen.wrong.items()}
    print(f"\n{part}: seconds of absence {absences}; wrong answers {wrong}")
    return Restart(part, seen, before, after, second, printed)


def finish(consul: Consul, program: Program) -> str:
    """Let an update that waits go on, and return what it has printed at its end."""
    script = "timeout 1 sh -c 'echo >go-on' || true; grep -q 'exit code [0-9]*$' update.log; cat update.log"
    return wait_for("end of the update", lambda: program.shell(consul, script))


@pytest.mark.parametrize("name", LOCKS)
def test_the_lock_keeps_its_holder(restart: Restart, name: str) -> None:
    assert restart.holders_after[name] == restart.holders_before[name]


@pytest.mark.parametrize("name", UPDATES)
def test_an_update_keeps_others_out_and_succeeds(restart: Restart, name: str) -> None:
    refusal, success = UPDATES[name]
    assert refusal in restart.second_updates[name]
    assert success in restart.updates[name]
    assert restart.updates[name].endswith("exit code 0\n")


@pytest.mark.parametrize("name", [*FOLLOWERS, "vault", "patroni"])
def test_a_program_answers_all_the_time(restart: Restart, name: str) -> None:
    assert restart.seen.wrong[name] == []


@pytest.mark.parametrize("service", INSTANCES)
def test_the_instances_stay_or_return(restart: Restart, service: str) -> None:
    stays = restart.name == "leader" or (restart.name == "clients" and service in ANNOTATED)
    limit = 0 if stays else ABSENCE_SECONDS[service]
    assert restart.seen.absence_seconds[service] <= limit, f"failing checks: {restart.seen.failing[service]}"


@pytest.mark.usefixtures("restart")
@pytest.mark.parametrize("name", FOLLOWERS)
def test_a_program_still_follows_changes(world: World, name: str) -> None:
    world.wait_follows(name)


@pytest.mark.usefixtures("restart")
def test_the_job_in_nomad_still_follows_its_key(world: World) -> None:
    nomad = world.programs["nomad"]
    (service,) = [each["Service"] for each in instances(world.consul, "hello")]
    get = f"curl -sS {service['Address']}:{service['Port']}"
    wait_for("new greeting", lambda: nomad.shell(world.consul, get) == f"greeting-of-{world.web_name}")
    (allocation,) = nomad.check(world.consul).splitlines()[1:]
    assert "running" in allocation


def test_vault_still_stores_secrets(world: World, restart: Restart) -> None:
    vault = world.programs["vault"]
    vault.shell(world.consul, f"vault write kv/{restart.name} value=kept", 0)
    assert vault.shell(world.consul, f"vault read -field=value kv/{restart.name}", 1) == "kept"
    assert world.consul.consul("kv", "get", "-keys", "vault/logical/").strip()
    assert len(instances(world.consul, "vault", "passing&tag=active")) == 1

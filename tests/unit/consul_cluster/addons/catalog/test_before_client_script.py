"""The hook before a client's start, with a fake `curl`, and a clock that takes no time."""

import json

import pytest

from consul_cluster.addons.catalog import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.image import run_in_image
from tests.support.scripts import fake_clock, keyring_environment, write_program


def answer(count):
    return "" if count is None else json.dumps({"Services": [{"Meta": None}, *[{"Meta": {"pod-name": "a"}}] * count]})


@pytest.mark.parametrize(
    ("counts", "asked"),
    [([0, 0], 1), ([3, 2, 2, 1, 0, 0], 5), ([1] * 9, 5), ([300] * 20, 15), ([3, None, 0, 0], 3)],
    ids=["none", "all move", "one stays", "many stay", "no answer"],
)
def test_it_waits_while_sidecars_move_the_clients_instances(tmp_path, counts, asked):
    # Each question about the client's services takes a line of this file.
    (tmp_path / "services").write_text("".join(f"{answer(count)}\n" for count in counts))
    take = f"cat >/dev/null; cd {tmp_path}; sed q services; exec sed -i 1d services"
    write_program(tmp_path, "curl", f"case $* in *node-services/consul-client-0*) {take} ;; esac")
    fake_clock(tmp_path)
    pod = {"CONSUL_SERVERS_URL": "https://servers", "POD_NAME": "consul-client-0", **keyring_environment(tmp_path)}
    run_in_image(tmp_path, shell(SCRIPTS / "before_client.sh"), pod)
    assert len(counts) - len((tmp_path / "services").read_text().splitlines()) == asked

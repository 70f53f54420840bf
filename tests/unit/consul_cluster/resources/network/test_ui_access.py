"""The way to the web UI. tests/gate/dev calls it through a real ingress controller."""

import socket

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.network.ui_access import ingress_obstacle, way_to_ui
from tests.support.graph import development, production

NAMING = Naming("consul", "home")
INGRESS = {"ingress_enabled": True, "ingress_host": "consul.localhost", "ingress_tls_secret": "own"}


def test_an_ingress_that_works_needs_no_command():
    assert way_to_ui(NAMING, development(**INGRESS), "") == "The web UI: https://consul.localhost"


def test_the_command_has_the_providers_context():
    assert way_to_ui(NAMING, production(), "", "east") == (
        "The web UI: https://localhost:8501, while this command runs: "
        "kubectl --context east -n home port-forward service/consul-ui 8501"
    )


def test_a_port_at_which_nobody_listens_is_an_obstacle():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        settings = development(**INGRESS, ingress_port=unused.getsockname()[1])
        first, second = way_to_ui(NAMING, settings, ingress_obstacle(settings, "")).splitlines()
    assert first.endswith("Connection refused")
    assert "port-forward" in second


def test_a_controller_that_does_not_answer_points_to_its_namespace(monkeypatch):
    monkeypatch.setattr("consul_cluster.resources.network.ui_access._CALL_SECONDS", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        settings = development(**INGRESS, ingress_port=silent.getsockname()[1])
        assert "Check that ingressNamespace" in ingress_obstacle(settings, "")

"""The web UI in a real browser, through the Ingress."""

import os
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from tests.support.browser import listed, log_in, page
from tests.support.consul import Consul, client_names, server_names
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

AGENTS = server_names(3) | client_names(3)


@pytest.mark.usefixtures("mesh")
def test_the_ui_of_development_in_a_browser(
    cluster: LocalKubernetes, stack: Stack, consul: Consul, tmp_path: Path
) -> None:
    outputs = stack.outputs()
    url = urlsplit(str(outputs["uiUrl"]))
    assert url.hostname
    assert url.port == cluster.https_port
    with page(url.hostname, cluster.https_port, outputs["caCertificate"]) as ui:
        log_in(ui, outputs["managementToken"])
        assert AGENTS < listed(ui, "nodes") <= AGENTS | {f"consul-mesh-{node}" for node in consul.nodes()}
        # For the documentation: SCREENSHOT=docs/ui.png.
        ui.screenshot(path=os.environ.get("SCREENSHOT", tmp_path / "ui.png"))
        assert "consul" in listed(ui, "services")

        ui.goto("/ui/dc1/kv/create")
        ui.get_by_placeholder("Key or folder").fill("from/browser")
        ui.locator(".CodeMirror textarea").focus()
        ui.keyboard.type("written there")
        expect(ui.locator(".CodeMirror")).to_contain_text("written there")
        ui.get_by_role("button", name="Save").click()
        expect(ui.get_by_role("link", name="from", exact=True)).to_be_visible()
    assert consul.consul("kv", "get", "from/browser", pod="consul-client-0") == "written there\n"
    consul.consul("kv", "delete", "from/browser")

"""Which service in Consul gets the cluster IP of the Service shop/api."""

import json
import subprocess

import pytest

from consul_cluster.addons.catalog.sidecar import jq_program
from consul_cluster.addons.mesh import SCRIPTS
from tests.support.image import image_command

SPLITTER = {"Kind": "service-splitter", "Name": "api"}


def assigned(selected, meshed="shop/one shop/two", entry=None, unready="", port=80, address="10.0.0.1"):
    """Return the addresses of each service. A pod has the name of its service."""
    proxies = [
        {
            "Proxy": {"DestinationServiceName": pod, "LocalServicePort": 80},
            "Meta": {"k8s-namespace": at, "pod-name": pod},
        }
        for at, pod in (each.split("/") for each in meshed.split())
    ]
    metadata = {"namespace": "shop", "name": "api", "labels": {"kubernetes.io/service-name": "api"}}
    endpoints = [{"targetRef": {"name": pod}, "conditions": {"ready": pod != unready}} for pod in selected.split()]
    files = {
        "nodes": [{"Services": proxies}, {"Services": None}, None],
        "entries": [[entry] if entry else []],
        "services": [{"items": [{"metadata": metadata, "spec": {"clusterIP": address}}]}],
        "slices": [{"items": [{"metadata": metadata, "ports": [{"port": port}], "endpoints": endpoints or None}]}],
    }
    options = [word for name, value in files.items() for word in ("--argjson", name, json.dumps(value))]
    command = [*image_command("jq"), "-nr", *options, jq_program("cluster_ips.jq", folder=SCRIPTS)]
    bodies = (json.loads(line.split()[1]) for line in subprocess.check_output(command, text=True).splitlines())
    return {body["Service"]: body["ManualVIPs"] for body in bodies}


def test_a_service_without_a_cluster_ip_loses_its_addresses():
    assert assigned("one") == {"one": ["10.0.0.1"], "two": []}


@pytest.mark.parametrize(
    ("selected", "options", "service"),
    [
        ("one", {"unready": "one"}, "one"),
        ("one outside", {}, "one"),
        ("one outside", {"unready": "one"}, ""),
        ("one", {"port": 9090}, ""),
        ("one", {"address": "None"}, ""),
        ("one", {"meshed": "bank/one"}, ""),
        ("one two", {}, ""),
        ("api two", {"meshed": "shop/api shop/two"}, "api"),
        ("one two", {"entry": SPLITTER}, "api"),
        ("", {"entry": SPLITTER}, "api"),
        ("", {"entry": SPLITTER, "meshed": "bank/api"}, ""),
        ("outside", {"entry": SPLITTER}, ""),
    ],
)
def test_the_service_of_a_cluster_ip(selected, options, service):
    assert [name for name, addresses in assigned(selected, **options).items() if addresses] == service.split()

"""A real Envoy accepts the bootstrap that a sidecar writes, whatever the pod's check."""

import subprocess
from pathlib import Path

import pytest

from consul_cluster import mesh_sidecar
from tools import toolchain
from tools.toolchain.envoy_archive import PROGRAM
from tools.toolchain.parts import ENVOY_VERSION


def envoy() -> Path:
    return toolchain.part_folder("envoy") / PROGRAM


def test_the_image_of_the_tests_has_the_version_of_its_envoy() -> None:
    assert f"/{ENVOY_VERSION}/" in subprocess.check_output([envoy(), "--version"], text=True)


@pytest.mark.parametrize(
    "pod",
    [
        {"PORT": ""},
        {"POD_IP": "fd00::1"},
        *({"CHECK": check} for check in ("http", ':81/a"b#c?d=@E@', "https:443/a", "grpc", "gRPC:81/shop.Cart")),
    ],
    ids=str,
)
def test_envoy_accepts_the_bootstrap(tmp_path: Path, pod: dict[str, str]) -> None:
    register, proxy = mesh_sidecar(namespace="consul", image=toolchain.CONSUL_IMAGE).init_containers
    *_, program, template = register["command"]
    environment = {each["name"]: each.get("value", "") for each in register["env"]}
    environment |= {"INSTANCE": "web-1", "SERVICE": "123", "DATACENTER": "dc1", "POD_IP": "10.0.0.1", "PORT": "80"}
    awk = [toolchain.binary("busybox"), "awk", program]
    text = subprocess.check_output(awk, input=template, env=environment | {"PWD": str(tmp_path)} | pod, text=True)
    (tmp_path / "envoy.yaml").write_text(text)
    for name in ("client.yaml", "xds.yaml", "ca.yaml"):
        (tmp_path / name).write_text("resources: []")
    command = [envoy(), *proxy["command"][1:], "--mode", "validate"]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert said.stdout == "configuration 'envoy.yaml' OK\n", said.stderr

"""The sidecar notices when the intentions lose a permission, from a real Consul's listeners in Envoy."""

import json
from base64 import b64encode
from contextlib import contextmanager

import pytest

from consul_cluster.addons.mesh import SCRIPTS
from tests.support.consul import wait_for
from tests.support.dev_agent import TOKEN, dev_agent, free_ports, in_background
from tests.support.image import run_in_image
from tools import toolchain
from tools.toolchain.envoy_archive import PROGRAM

FUNCTIONS = f"{(SCRIPTS.parent / 'idle_connections.sh').read_text()}\nsleep() {{ :; }}\n"
JWKS = b64encode(json.dumps({"keys": [{"kty": "oct", "alg": "HS256", "k": "dGVzdA"}]}).encode()).decode()
JWT = {"JWT": {"Providers": [{"Name": "staff"}]}}


def caller(name, *paths, action="allow"):
    permissions = [{"Action": "allow", "HTTP": {"PathPrefix": path}} for path in paths]
    return {"Name": name, **({"Permissions": permissions} if paths else {"Action": action})}


# Each step follows the one above it.
STEPS = [
    ([caller("web")], {}, False),
    ([caller("web"), caller("job")], {}, False),
    ([caller("job")], {}, True),
    ([caller("job"), caller("web", "/a")], {}, False),
    ([caller("job"), caller("web", "/a", "/b")], {}, False),
    ([caller("job"), caller("web", "/a")], {}, True),
    ([caller("job"), caller("web")], {}, False),
    ([caller("*")], {}, True),
    ([caller("*"), caller("web", action="deny")], {}, True),
    ([caller("*"), caller("web", action="deny")], JWT, True),
    ([caller("*", action="deny")], {}, True),
]


@contextmanager
def envoy_of(proxy, grpc_port, folder):
    http2 = {
        "envoy.extensions.upstreams.http.v3.HttpProtocolOptions": {
            "@type": "type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions",
            "explicit_http_config": {"http2_protocol_options": {}},
        }
    }
    endpoint = {"endpoint": {"address": {"socket_address": {"address": "127.0.0.1", "port_value": grpc_port}}}}
    servers = {"cluster_name": "xds", "endpoints": [{"lb_endpoints": [endpoint]}]}
    service = {"envoy_grpc": {"cluster_name": "xds"}, "initial_metadata": [{"key": "x-consul-token", "value": TOKEN}]}
    ads = {"api_type": "DELTA_GRPC", "grpc_services": [service]}
    bootstrap = {
        "node": {"id": proxy, "cluster": "api"},
        "admin": {"address": {"pipe": {"path": "admin.sock"}}},
        "layered_runtime": {"layers": [{"name": "base", "static_layer": {"re2.max_program_size.error_level": 9999}}]},
        "dynamic_resources": {"cds_config": {"ads": {}}, "lds_config": {"ads": {}}, "ads_config": ads},
        "static_resources": {
            "clusters": [{"name": "xds", "load_assignment": servers, "typed_extension_protocol_options": http2}]
        },
    }
    (folder / "envoy.json").write_text(json.dumps(bootstrap))
    options = ["--config-path", "envoy.json", "--disable-hot-restart", "--concurrency", "1", "--log-level", "warn"]
    with in_background([toolchain.part_folder("envoy") / PROGRAM, *options], cwd=folder):
        yield


@pytest.mark.parametrize("kind", ["connect-proxy", "terminating-gateway"])
def test_only_a_lost_permission_closes_idle_connections(tmp_path, kind):
    def shell(command):
        return run_in_image(tmp_path, ["sh", "-c", f"{FUNCTIONS}cd {tmp_path}; {command}"], {})[1]

    def write(kind, name, **fields):
        agent.api.put("config", json={"Kind": kind, "Name": name, **fields}).raise_for_status()

    grpc_port, mesh_port = free_ports(2)
    with dev_agent(tmp_path, grpc_port=grpc_port) as agent:
        write("service-defaults", "api", Protocol="http")
        write("jwt-provider", "staff", Issuer="staff", JSONWebKeySet={"Local": {"JWKS": JWKS}})
        proxy = {"Kind": kind, "Name": "proxy", "Address": "127.0.0.1", "Port": mesh_port}
        if kind == "connect-proxy":
            proxy["Proxy"] = {"DestinationServiceName": "api", "LocalServicePort": 1}
        else:
            write(kind, "proxy", Services=[{"Name": "api"}])
        for service in ({"Name": "api", "Address": "127.0.0.1", "Port": 1}, proxy):
            agent.api.put("agent/service/register", json=service).raise_for_status()
        (tmp_path / "grants").touch()
        with envoy_of("proxy", grpc_port, tmp_path):
            wait_for("HTTP listener", lambda: "filters.http.rbac" in shell("inbound_listeners"))
            for sources, more, narrows in STEPS:
                # The terminating gateway checks no JWT.
                if more and kind != "connect-proxy":
                    continue
                write("service-intentions", "api", Sources=sources, **more)
                wait_for("new grants", lambda: shell("inbound_listeners | grants") != (tmp_path / "grants").read_text())
                assert ("narrowed" in shell('apply_grants "$(inbound_listeners)"')) is narrows, sources
        assert (tmp_path / "pressure").read_text() == "0\n"

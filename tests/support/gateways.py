"""What the tests of gateways need: certificates, and a web server that holds thousands of connections."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from tests.support.applications import application
from tools import toolchain

ADDRESS_HEADERS = ("x-forwarded-for", "x-real-ip", "forwarded", "x-envoy-external-address", "x-original-forwarded-for")
HEADERS = (":authority", *ADDRESS_HEADERS)


def tls_secret(name: str, host: str) -> dict[str, Any]:
    key, subject, now = (
        ec.generate_private_key(ec.SECP256R1()),
        x509.Name.from_rfc4514_string(f"CN={host}"),
        datetime.now(UTC),
    )
    made = x509.CertificateBuilder(subject, subject, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
    made = made.add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False)
    pem = made.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    data = {"tls.crt": pem, "tls.key": private, "ca.crt": pem}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data}


def _typed(kind, **fields):
    return {"name": kind, "typed_config": {"@type": f"type.googleapis.com/envoy.extensions.{kind}", **fields}}


def echo(name: str, account: str, *, tls: str = "", **annotations: str) -> dict[str, Any]:
    """Return a pod that answers at port 8080, with TLS if `tls` names a Secret.

    The answer's header `seen` has the pod's name and the request's HEADERS. The paths /18 and /130 take
    that many seconds.
    """
    seen = " ".join([name, *(f"{header}=%REQ({header})%" for header in HEADERS)])
    route = {"match": {"prefix": "/"}, "direct_response": {"status": 200}}
    route["response_headers_to_add"] = [{"header": {"key": "seen", "value": seen}}]
    delays = [
        _typed(
            "filters.http.fault.v3.HTTPFault",
            delay={"fixed_delay": f"{seconds}s", "percentage": {"numerator": 100}},
            headers=[{"name": ":path", "string_match": {"exact": f"/{seconds}"}}],
        )
        for seconds in (18, 130)
    ]
    manager = _typed(
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix="echo",
        route_config={"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [route]}]},
        http_filters=[*delays, _typed("filters.http.router.v3.Router")],
    )
    chain = {"filters": [manager]}
    made = application(account, **annotations)
    made["metadata"]["name"] = name
    (container,) = made["spec"]["containers"]
    if tls:
        files = {"certificate_chain": {"filename": "/tls/tls.crt"}, "private_key": {"filename": "/tls/tls.key"}}
        context = {"tls_certificates": [files]}
        chain["transport_socket"] = _typed("transport_sockets.tls.v3.DownstreamTlsContext", common_tls_context=context)
        made["spec"]["volumes"] = [{"name": "tls", "secret": {"secretName": tls}}]
        container["volumeMounts"] = [{"name": "tls", "mountPath": "/tls"}]
    address = {"socket_address": {"address": "0.0.0.0", "port_value": 8080}}  # noqa: S104 - in the pod
    config = json.dumps({"static_resources": {"listeners": [{"address": address, "filter_chains": [chain]}]}})
    container["image"] = toolchain.ENVOY_IMAGE
    container["command"] = [
        "envoy",
        "--disable-hot-restart",
        "--concurrency",
        "1",
        "-l",
        "error",
        "--config-yaml",
        config,
    ]
    return made

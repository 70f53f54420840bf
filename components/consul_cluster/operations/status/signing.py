"""Whether the leader can sign a certificate of the mesh.

It is asked by gRPC, because the agents refuse the HTTP route: docs/explanation/security.md. The messages are those of
proto-public/pbconnectca/ca.proto in Consul's source.
"""

import re
import struct
from urllib.parse import unquote

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from consul_cluster.operations.server import Server

_METHOD = "hashicorp.consul.connectca.ConnectCAService/Sign"

# Prints the answer's headers and trailers.
_SIGN = """
api --show-error --max-time 20 --noproxy '*' --cacert "$CONSUL_CACERT" --header 'Content-Type: application/grpc' \\
    --data-binary @/dev/fd/3 --dump-header - --output /dev/null "$CONSUL_OWN_GRPC_URL/$1" 3<&0 2>&1 || true
"""


def signing_error(server: Server) -> str:
    """Return why the leader does not sign a certificate whose key nobody keeps; or an empty string."""
    domain = server.call("connect/ca/roots")["TrustDomain"]
    datacenter = server.call("catalog/datacenters")[0]
    request = sign_request(f"spiffe://{domain}/ns/default/dc/{datacenter}/svc/consul-cluster-status")
    return grpc_error(server.run(_SIGN, _METHOD, stdin=request))


def sign_request(identity: str) -> bytes:
    """Return the gRPC message that asks for a certificate with a new key."""
    name = x509.SubjectAlternativeName([x509.UniformResourceIdentifier(identity)])
    builder = x509.CertificateSigningRequestBuilder(x509.Name([])).add_extension(name, critical=True)
    pem = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256()).public_bytes(
        serialization.Encoding.PEM
    )
    # Protobuf's field 1, and its length, which needs two groups of seven bits.
    message = bytes([0x0A, len(pem) & 0x7F | 0x80, len(pem) >> 7]) + pem
    return struct.pack(">?I", False, len(message)) + message


def grpc_error(printed: str) -> str:
    """Return the error in what curl has printed of a gRPC call, in one line; empty if the call has succeeded. Pure."""
    if re.search(r"^grpc-status: 0\s*$", printed, re.MULTILINE):
        return ""
    message = re.search("^(?:grpc-message|curl): (.*)", printed, re.MULTILINE)
    return " ".join((unquote(message[1]) if message else printed).split()) or "no answer"

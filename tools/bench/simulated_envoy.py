"""What an Envoy asks of a server: a stream of its configuration, which it acknowledges and discards.

https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol#incremental-xds
"""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.struct_pb2 import Struct, Value
from google.protobuf.unknown_fields import UnknownFieldSet

from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT

_METHOD = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"
_CLUSTERS, _ENDPOINTS, _LISTENERS = (
    f"type.googleapis.com/envoy.config.{kind}".encode()
    for kind in ("cluster.v3.Cluster", "endpoint.v3.ClusterLoadAssignment", "listener.v3.Listener")
)

# The numbers of fields in Envoy's api/envoy/service/discovery/v3/discovery.proto: of a request, an answer, a resource.
_NODE, _NODE_ID, _METADATA, _ASKED_TYPE, _SUBSCRIBE, _ACKNOWLEDGE = 1, 1, 3, 2, 3, 6
_RESOURCES, _TYPE, _NONCE = 2, 4, 5
_NAME = 3

# Those of envoy.yaml.
LOST_SECONDS, _HOLD_SECONDS, _PING_SECONDS = 3, 1, 16

_OPTIONS = {
    "grpc.ssl_target_name_override": "localhost",
    "grpc.use_local_subchannel_pool": 1,
    "grpc.keepalive_time_ms": 1000 * _PING_SECONDS,
    "grpc.http2.max_pings_without_data": 0,
    "grpc.http2.bdp_probe": 0,
}


@dataclass(frozen=True)
class Proxy:
    """A proxy in the catalog."""

    node: str
    name: str
    token: str = field(repr=False)


async def follow(proxy: Proxy, servers: str, ca: str) -> AsyncIterator[int]:
    """Follow a proxy's configuration until the stream ends. Yield the number of listeners in each update of them."""
    library: Any = grpc
    trust = library.ssl_channel_credentials(ca.encode())
    metadata = Struct(fields={"node_name": Value(string_value=proxy.node)}).SerializeToString()
    node = _field(_NODE, _field(_NODE_ID, proxy.name.encode()) + _field(_METADATA, metadata))
    async with library.aio.secure_channel(f"{servers}:{GRPC_TLS_PORT}", trust, [*_OPTIONS.items()]) as channel:
        stream = channel.stream_stream(_METHOD)(metadata=[("x-consul-token", proxy.token)])
        with suppress(grpc.RpcError, asyncio.InvalidStateError):
            for kind in (_CLUSTERS, _LISTENERS):
                await stream.write(node + _field(_ASKED_TYPE, kind))
            await stream.initial_metadata()
            await asyncio.sleep(_HOLD_SECONDS)
            while (answer := await stream.read()) is not library.aio.EOF:
                (kind,), (nonce,) = _values(answer, _TYPE), _values(answer, _NONCE)
                names = [name for resource in _values(answer, _RESOURCES) for name in _values(resource, _NAME)]
                if kind == _CLUSTERS:
                    wanted = b"".join(_field(_SUBSCRIBE, name) for name in names if name.endswith(b".consul"))
                    await stream.write(_field(_ASKED_TYPE, _ENDPOINTS) + wanted)
                await stream.write(_field(_ASKED_TYPE, kind) + _field(_ACKNOWLEDGE, nonce))
                if kind == _LISTENERS:
                    yield len(names)


def notice_lost_servers() -> None:
    """Give the open sockets of this process the keep-alive of envoy.yaml. gRPC has no option for it."""
    options = {socket.TCP_KEEPIDLE: 1, socket.TCP_KEEPINTVL: 1, socket.TCP_USER_TIMEOUT: 1000 * LOST_SECONDS}
    for file in Path("/proc/self/fd").iterdir():
        with suppress(OSError):
            each = socket.socket(fileno=int(file.name))
            try:
                for option, value in options.items():
                    each.setsockopt(socket.IPPROTO_TCP, option, value)
                each.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            finally:
                each.detach()


def _field(number: int, value: bytes) -> bytes:
    """Return a field of less than 16 KiB: https://protobuf.dev/programming-guides/encoding/#length-types."""
    high, low = divmod(len(value), 128)
    return bytes([number << 3 | 2, *([low | 128, high] if high else [low])]) + value


def _values(message: bytes, number: int) -> list[bytes]:
    fields: Any = UnknownFieldSet(Empty.FromString(message))
    return [each.data for each in fields if each.field_number == number]

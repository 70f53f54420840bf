"""What an Envoy asks of its client: a stream of its configuration, which it acknowledges and discards.

https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol#incremental-xds
"""

from collections.abc import Callable
from typing import Any

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet

from consul_cluster.consul.agent_config import GRPC_TLS_PORT

_METHOD = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"
_CLUSTERS, _ENDPOINTS, _LISTENERS = (
    f"type.googleapis.com/envoy.config.{kind}".encode()
    for kind in ("cluster.v3.Cluster", "endpoint.v3.ClusterLoadAssignment", "listener.v3.Listener")
)

# The numbers of fields in Envoy's api/envoy/service/discovery/v3/discovery.proto: of a request, an answer, a resource.
_NODE, _NODE_ID, _ASKED_TYPE, _SUBSCRIBE, _ACKNOWLEDGE = 1, 1, 2, 3, 6
_RESOURCES, _TYPE, _NONCE = 2, 4, 5
_NAME = 3


async def follow(client: str, host: str, ca: str, token: str, proxy: str, configured: Callable[[], object]) -> None:
    """Follow a proxy's configuration, and call `configured` when it has listeners. Raises grpc.RpcError."""
    options = [("grpc.ssl_target_name_override", host), ("grpc.use_local_subchannel_pool", 1)]
    library: Any = grpc
    trust = library.ssl_channel_credentials(ca.encode())
    async with library.aio.secure_channel(f"{client}:{GRPC_TLS_PORT}", trust, options) as channel:
        stream = channel.stream_stream(_METHOD)(metadata=[("x-consul-token", token)])
        node = _field(_NODE, _field(_NODE_ID, proxy.encode()))
        for kind in (_CLUSTERS, _LISTENERS):
            await stream.write(node + _field(_ASKED_TYPE, kind))
        while (answer := await stream.read()) is not library.aio.EOF:
            (kind,), (nonce,) = _values(answer, _TYPE), _values(answer, _NONCE)
            if kind == _CLUSTERS:
                names = (name for resource in _values(answer, _RESOURCES) for name in _values(resource, _NAME))
                wanted = b"".join(_field(_SUBSCRIBE, name) for name in names if name.endswith(b".consul"))
                await stream.write(_field(_ASKED_TYPE, _ENDPOINTS) + wanted)
            await stream.write(_field(_ASKED_TYPE, kind) + _field(_ACKNOWLEDGE, nonce))
            if kind == _LISTENERS:
                configured()


def _field(number: int, value: bytes) -> bytes:
    """Return a field of less than 16 KiB: https://protobuf.dev/programming-guides/encoding/#length-types."""
    high, low = divmod(len(value), 128)
    return bytes([number << 3 | 2, *([low | 128, high] if high else [low])]) + value


def _values(message: bytes, number: int) -> list[bytes]:
    fields: Any = UnknownFieldSet(Empty.FromString(message))
    return [each.data for each in fields if each.field_number == number]

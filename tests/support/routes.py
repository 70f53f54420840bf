"""Each route of Consul's HTTP API, https://developer.hashicorp.com/consul/api-docs, with values that exist.

A line has the methods, the path below /v1/, and the body of a request that writes. `$NAME` is a value.
"""

import json
from base64 import b64encode
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from itertools import chain
from string import Template
from typing import NamedTuple
from uuid import uuid4

from tests.support.consul import Consul

_ROUTES = """
PUT acl/bootstrap
POST acl/login {"AuthMethod":"$method","BearerToken":"none"}
POST acl/logout
GET acl/replication
GET acl/policies
PUT acl/policy {"Name":"intruder"}
GET,PUT,DELETE acl/policy/$policy {"Name":"intruder"}
GET acl/policy/name/global-management
GET acl/roles
PUT acl/role {"Name":"intruder"}
GET,PUT,DELETE acl/role/$uuid {"Name":"intruder"}
GET acl/role/name/intruder
GET acl/binding-rules
PUT acl/binding-rule {"AuthMethod":"$method","BindType":"service","BindName":"db"}
GET,PUT,DELETE acl/binding-rule/$uuid {"AuthMethod":"$method","BindType":"service","BindName":"db"}
GET acl/auth-methods
PUT acl/auth-method {"Name":"intruder","Type":"jwt"}
GET,PUT,DELETE acl/auth-method/$method {"Type":"kubernetes"}
GET acl/tokens
PUT acl/token {}
GET acl/token/self
GET,PUT,DELETE acl/token/$accessor {}
PUT acl/token/$accessor/clone {}
GET acl/templated-policies
GET acl/templated-policy/name/builtin/dns
POST acl/templated-policy/preview/builtin/dns {}
PUT agent/token/default {"Token":"intruder"}
GET agent/self
GET agent/host
GET agent/version
PUT agent/maintenance?enable=true
PUT agent/reload
GET agent/monitor
GET agent/metrics
GET agent/metrics/stream
GET agent/services
GET agent/service/$proxy
GET agent/checks
GET agent/members
PUT agent/join/127.0.0.1
PUT agent/leave
PUT agent/force-leave/$node
GET agent/health/service/id/$proxy
GET agent/health/service/name/$service-sidecar-proxy
PUT agent/check/register {"Name":"intruder","TTL":"1m"}
PUT agent/check/deregister/$check
PUT agent/check/pass/$check
PUT agent/check/warn/$check
PUT agent/check/fail/$check
PUT agent/check/update/$check {"Status":"critical"}
POST agent/connect/authorize {"Target":"$service","ClientCertURI":"spiffe://a.consul/ns/default/dc/dc1/svc/web"}
GET agent/connect/ca/roots
GET agent/connect/ca/leaf/$service
PUT agent/service/register {"Name":"intruder"}
PUT agent/service/deregister/$proxy
PUT agent/service/maintenance/$proxy?enable=true
PUT catalog/register {"Node":"intruder","Address":"127.0.0.1"}
PUT catalog/deregister {"Node":"$node"}
GET catalog/datacenters
GET catalog/nodes
GET catalog/services
GET catalog/service/$service
GET catalog/connect/$service
GET catalog/node/$node
GET catalog/node-services/$node
GET catalog/gateway-services/$service
PUT config {"Kind":"service-defaults","Name":"intruder"}
GET config/service-intentions
GET,DELETE config/service-intentions/$service
GET,PUT connect/ca/configuration {"Provider":"consul"}
GET connect/ca/roots
GET,POST connect/intentions {"SourceName":"intruder","DestinationName":"$service","Action":"allow"}
GET connect/intentions/match?by=destination&name=$service
GET connect/intentions/check?source=web&destination=$service
GET,PUT,DELETE connect/intentions/exact?source=web&destination=$service {"Action":"allow"}
GET,PUT,DELETE connect/intentions/$uuid {"SourceName":"web","DestinationName":"$service","Action":"allow"}
GET coordinate/datacenters
GET coordinate/nodes
GET coordinate/node/$node
PUT coordinate/update {"Node":"$node","Coord":{"Vec":[0,0,0,0,0,0,0,0]}}
GET,POST discovery-chain/$service {}
GET exported-services
GET imported-services
PUT event/fire/intruder
GET event/list
GET health/node/$node
GET health/checks/$service
GET health/state/any
GET health/service/$service
GET health/connect/$service
GET health/ingress/$service
GET,PUT,DELETE kv/$key {}
GET kv/?recurse
GET kv/?keys
GET operator/raft/configuration
POST operator/raft/transfer-leader
DELETE operator/raft/peer?id=$uuid
GET,POST,PUT,DELETE operator/keyring {"Key":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}
GET operator/usage
GET,PUT operator/autopilot/configuration {}
GET operator/autopilot/health
GET operator/autopilot/state
POST peering/token {"PeerName":"intruder"}
POST peering/establish {"PeerName":"intruder","PeeringToken":"$peering_token"}
GET,DELETE peering/west
GET peerings
GET,POST query {"Name":"intruder","Service":{"Service":"$service"}}
GET,PUT,DELETE query/$query {"Name":"intruder","Service":{"Service":"$service"}}
GET query/$query/execute
GET query/$query/explain
PUT session/create {}
PUT session/renew/$session
PUT session/destroy/$session
GET session/info/$session
GET session/node/$node
GET session/list
GET,PUT snapshot
GET status/leader
GET status/peers
PUT txn [{"KV":{"Verb":"set","Key":"intruder"}}]
"""

# These two answer without end.
STREAMS = ("agent/monitor", "agent/metrics/stream")

_PEERING_TOKEN = b64encode(json.dumps({"ServerAddresses": ["127.0.0.1:1"], "PeerID": str(uuid4())}).encode()).decode()

# Clients and followers repeat these calls if the leader refuses them, together for more than a minute.
REPEATED = ("GET peering/west", "GET peerings")

_REPEATED_SECONDS = 5
_CALL_SECONDS = 30
_AT_ONCE = 8

_END = "<end of answer>"


class Call(NamedTuple):
    route: str
    """The method, and the path without values."""
    path: str
    body: str


def calls(values: Mapping[str, str]) -> Iterator[Call]:
    """Yield each call. One that reads comes twice, the second time from the agent's cache."""
    for line in _ROUTES.strip().splitlines():
        methods, route, *_ = line.split()
        _, path, *body = Template(line).substitute(values, peering_token=_PEERING_TOKEN, uuid=uuid4()).split()
        for method in methods.split(","):
            yield Call(f"{method} {route}", path, "" if method == "GET" else "".join(body))
            if method == "GET":
                yield Call(f"{method} {route}", f"{path}{'&' if '?' in path else '?'}cached", "")


def answers(namespace: Consul, pod: str, url: str, made: list[Call], token: str = "") -> dict[Call, tuple[int, str]]:
    """Make the calls from a pod; return the status and the text of each answer."""
    shares = [made[first::_AT_ONCE] for first in range(min(_AT_ONCE, len(made)))]
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        found = pool.map(lambda share: zip(share, _one_by_one(namespace, pod, url, share, token), strict=True), shares)
        return dict(chain.from_iterable(found))


def _one_by_one(namespace: Consul, pod: str, url: str, made: list[Call], token: str) -> list[tuple[int, str]]:
    requests = [
        {
            "url": f"{url}/v1/{call.path}",
            "request": call.route.split()[0],
            "header": f"X-Consul-Token: {token}",
            "write-out": f"\n%{{http_code}}{_END}",
            "max-time": str(_REPEATED_SECONDS if call.route in REPEATED else _CALL_SECONDS),
            **({"data": call.body} if call.body else {}),
        }
        for call in made
    ]
    config = "next\n".join(
        "insecure\nsilent\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in each.items())
        for each in requests
    )
    said = namespace.run(pod, "sh", "-c", "curl --config - | tr -cd '\\n -~'", stdin=config)
    return [(int(each[-3:]), each[:-3].strip()) for each in said.split(_END)[:-1]]

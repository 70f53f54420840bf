"""The warnings for a Service whose transparent calls differ from it."""

from types import SimpleNamespace

import pytest

from consul_cluster.addons.syncs.program.client import StatusError
from consul_cluster.addons.syncs.program.events import EventWriter
from consul_cluster.addons.syncs.program.kubernetes import Name
from consul_cluster.addons.syncs.program.mesh.service_events import ServiceEvents, event_of, problems_of
from tests.support.mesh_states import API, allow, entry, meshed, service, state_of

WEB, ALL = meshed("web", "web", 0, Mode="transparent"), allow("*", "web")
BLUE, GREEN, CANARY = meshed("blue", "api"), meshed("green", "api"), meshed("canary")
TWO_PORTS = meshed("blue", "api", 8080, 9080)
SPLITTER = entry("splitter", "api", Splits=[{"Weight": 90}, {"Weight": 10, "Service": "canary"}])
STICKY = entry("resolver", "api", LoadBalancer={"Policy": "maglev", "HashPolicies": [{"SourceIP": True}]})
ALL_HTTP = {"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}


def warnings(made, pods=(BLUE,), entries=(), callers=(WEB,), intentions=(ALL,), open_ports=()):
    return problems_of(state_of([made], [*pods, *callers], [*entries, *intentions], open_ports)).get(API, [""])[:-1]


@pytest.mark.parametrize(
    ("made", "options"),
    [
        (service("blue", {80: 8080, 81: 8080}, sessionAffinity="None", internalTrafficPolicy="Cluster"), {}),
        (service("blue green", unready="green"), {"pods": [BLUE, GREEN]}),
        (service("blue"), {"pods": [BLUE, meshed("job", "api", 0)]}),
        (service("blue"), {"pods": [BLUE, meshed("far", "api", namespace="bank")]}),
        (service("blue"), {"pods": [BLUE, GREEN], "open_ports": [8080]}),
        (service("blue starting", unready="starting"), {}),
        (service("blue", {9090: 9090}, type="LoadBalancer", internalTrafficPolicy="Local"), {"open_ports": [9090]}),
        (service("blue", type="NodePort"), {"open_ports": [8080]}),
        (service("blue", clusterIP="None"), {"open_ports": [8080]}),
        (service("", clusterIP="", type="ExternalName", externalName="api.service.example.com"), {}),
        (service("outside", sessionAffinity="ClientIP", clusterIP="None"), {}),
        (service("blue", sessionAffinity="ClientIP"), {"entries": [STICKY, entry("defaults", "api", Protocol="http")]}),
        (service("blue", sessionAffinity="ClientIP"), {"entries": [STICKY, ALL_HTTP]}),
        (service("blue", annotations={"service.kubernetes.io/topology-mode": "Disabled"}), {}),
        (service("blue canary"), {"pods": [BLUE, CANARY], "entries": [SPLITTER]}),
        (service("canary"), {"pods": [CANARY], "entries": [entry("resolver", "api", Redirect={"Service": "canary"})]}),
        (service(""), {"entries": [SPLITTER]}),
        (service("", clusterIP="", type="ExternalName", externalName="db.shop.svc.cluster.local"), {}),
    ],
)
def test_a_service_that_is_followed_gets_no_warning(made, options):
    assert warnings(made, **options) == []


@pytest.mark.parametrize(
    ("made", "options", "text"),
    [
        (service("blue"), {"pods": [BLUE, GREEN]}, "time out, because the mesh cannot follow the selector"),
        (service("blue"), {"pods": [BLUE, GREEN], "entries": [STICKY]}, "cannot follow the selector"),
        (service("blue canary"), {"pods": [BLUE, CANARY]}, "none to the pods of canary"),
        (service("blue canary"), {"pods": [BLUE, CANARY], "entries": [STICKY]}, "none to the pods of canary"),
        (service("blue outside"), {}, "Some selected pods get no traffic"),
        (service("blue", {80: 8080, 90: 9090}), {}, "port 90 reach the pods' port 8080, not 9090. Move the port 90"),
        (service("blue", {80: 8080, 90: 9080}), {"pods": [TWO_PORTS]}, "not 9080. List api:8080, api:9080"),
        (service("blue", {90: 9080}), {"pods": [TWO_PORTS]}, "closed port 9080. List api:8080, api:9080"),
        (service("blue", {80: 8081}), {}, "port 80 time out at the closed port 8081. Correct the targetPort"),
        (service("", {80: 8080, 90: 9090}), {"entries": [SPLITTER]}, "all ports reach the pods' first port"),
        (service("blue", sessionAffinity="ClientIP"), {"entries": [STICKY]}, "Give the service Protocol http"),
        (service("blue", {53: 8080}), {}, "port 53 bypass the mesh"),
        (service("blue", sessionAffinity="ClientIP"), {}, "Despite sessionAffinity = ClientIP"),
        (service("blue", internalTrafficPolicy="Local"), {}, "all nodes"),
        (service("blue", trafficDistribution="PreferSameZone"), {}, "all zones"),
        (service("blue", annotations={"service.kubernetes.io/topology-mode": "Auto"}), {}, "all zones"),
        (service("blue", publishNotReadyAddresses=True), {}, "only healthy instances"),
        (service("blue", type="NodePort"), {}, "node port"),
        (service("blue", externalIPs=["192.0.2.1"]), {}, "external IP"),
        (service("blue", clusterIP="None"), {}, "the pods' addresses"),
        (service("", clusterIP="", type="ExternalName", externalName="v1.api.service.consul"), {}, "pods' addresses"),
        (service("blue", clusterIPs=["10.0.0.1", "fd00::1"]), {}, "SingleStack"),
        (service("blue", clusterIP="fd00::1"), {}, "ipFamilies to [IPv4]"),
        (
            service("blue"),
            {"pods": [meshed("blue", "api", Mode="transparent")], "intentions": [allow("api", "api")]},
            "own service",
        ),
    ],
)
def test_each_difference_gets_one_warning(made, options, text):
    (only,) = warnings(made, **options)
    assert text in only


def test_the_ninth_service_of_one_destination_gets_a_warning():
    services = [service("blue", name=f"s{number}") for number in range(9)]
    assert [*problems_of(state_of(services, [BLUE, WEB], [ALL]))] == [Name("shop", "s8")]


@pytest.mark.parametrize(
    ("options", "count"),
    [
        ({"intentions": [allow("api", "*")]}, 1),
        ({"intentions": [entry("intentions", "api", Sources=[{"Name": "web", "Permissions": [{}]}])]}, 1),
        ({"intentions": [entry("intentions", "api", Sources=[{"Name": "web", "Action": "deny"}]), ALL]}, 0),
        ({"intentions": [allow("other", "web")]}, 0),
        ({"callers": [meshed("web")]}, 0),
        ({"callers": [meshed("web", Mode="transparent", Upstreams=[{"DestinationName": "api"}])]}, 0),
    ],
)
def test_only_a_service_that_a_transparent_proxy_may_call_gets_a_warning(options, count):
    assert len(warnings(service("blue", clusterIP="None"), **options)) == count


def test_an_event_reports_a_lasting_problem_once_and_then_its_end():
    right, wrong = (state_of([service(pods)], [BLUE, GREEN, WEB], [ALL]) for pods in ("blue green", "blue"))
    states, written = [None, right, wrong, right, wrong, wrong, wrong, right, right, right], []
    kubernetes = SimpleNamespace(call=lambda _method, _path, event: written.append((len(states), event["type"])))
    events = ServiceEvents(kubernetes, lambda: states.pop(0))
    while states:
        events.report()
    assert written == [(4, "Warning"), (1, "Normal")]


def test_a_namespace_that_refuses_events_hinders_no_other():
    def call(_method, path, _event):
        paths.append(path.split("/")[4])
        if "/full/" in path:
            raise StatusError("Kubernetes", 403, "exceeded quota")

    paths, writer = [], EventWriter(SimpleNamespace(call=call))
    for _ in range(2):
        with pytest.raises(StatusError):
            writer.write(event_of(Name(namespace, "api"), namespace, ["wrong"]) for namespace in ("full", "shop"))
    assert paths == ["full", "shop", "full"]

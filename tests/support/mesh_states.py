"""A mesh in the namespace shop, as Consul and Kubernetes print it, for the pure functions of transparent calls."""

from consul_cluster.addons.syncs.program.kubernetes import Name
from consul_cluster.addons.syncs.program.mesh.mesh_state import (
    MeshState,
    read_entry,
    read_proxies,
    read_service,
    read_slice,
)

API = Name("shop", "api")


def meshed(pod, service="", *ports, namespace="shop", age=0, **proxy):
    """Return the instance and the proxy of a pod. By default, it has the name of its service, and the port 8080."""
    ports = ports or (8080,)
    tagged = {f"port-{port}": {"Port": port} for port in ports}
    proxy |= {"DestinationServiceName": service or pod, "DestinationServiceID": pod, "LocalServicePort": ports[0]}
    own = {"Meta": {"k8s-namespace": namespace, "pod-name": pod}, "Address": address_of(pod), "CreateIndex": 99 - age}
    return [{"ID": pod, "TaggedAddresses": tagged}, own | {"Kind": "connect-proxy", "Proxy": proxy}]


def address_of(pod):
    return f"10.1.0.{sum(pod.encode()) % 251}"


def entry(kind, name, **fields):
    return {"Kind": f"service-{kind}", "Name": name, "CreateIndex": 1, **fields}


def allow(name, *callers):
    return entry("intentions", name, Sources=[{"Name": caller, "Action": "allow"} for caller in callers])


def service(selected, ports=None, name="api", unready="", annotations=None, **spec):
    """Return a Service and its slice. `selected` has pods or addresses, and `ports` the target of each port."""
    ports, address = ports or {80: 8080}, spec.setdefault("clusterIP", "10.0.0.1" if name == "api" else "10.0.0.2")
    spec = {"clusterIPs": [address], "ports": [{"name": str(port), "port": port} for port in ports], **spec}
    endpoints = [
        {"addresses": [each], "conditions": {"ready": each not in unready.split()}}
        | ({} if "." in each else {"targetRef": {"name": each}})
        for each in selected.split()
    ]
    return (
        {"metadata": {"name": name, "uid": name, "annotations": annotations}, "spec": spec},
        {
            "metadata": {"labels": {"kubernetes.io/service-name": name}},
            "ports": [each | {"port": ports[each["port"]]} for each in spec["ports"]],
            "endpoints": endpoints or None,
        },
    )


def state_of(services, pods, entries=(), open_ports=()):
    """Return the state. The pods are ready, and have these open ports, in the slices of the mesh's own Service."""
    proxies = read_proxies("node", {"Services": [each for pod in pods for each in pod]})
    slices = {Name("shop", found["metadata"]["name"]): read_slice(own) for found, own in services}
    opened = [{"name": f"consul-open-{index}", "port": port} for index, port in enumerate(open_ports)]
    for proxy in proxies:
        own = service(proxy.pod, name="consul-mesh-pods")[1] | {"ports": opened or None}
        slices[Name(proxy.key.namespace, f"mesh-{proxy.pod}")] = read_slice(own)
    found = {Name("shop", each["metadata"]["name"]): read_service(each) for each, _ in services}
    return MeshState(proxies, [*map(read_entry, entries)], found, slices)

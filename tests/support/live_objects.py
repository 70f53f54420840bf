"""Small objects as Kubernetes has them, for a cluster `consul` with three servers."""

import json


def named(kind, name, deleted=False, **fields):
    metadata = {"name": name, "uid": f"uid of {name}"} | ({"deletionTimestamp": "2027"} if deleted else {})
    return {
        "kind": kind,
        "metadata": metadata | ({} if kind == "PersistentVolume" else {"namespace": "consul"}),
        **fields,
    }


def pod(name, node, cpu="100m", **more):
    containers = [{"name": "consul", "resources": {"requests": {"cpu": cpu}}}]
    return named("Pod", name, spec={"nodeName": node, "containers": containers, "volumes": [], **more})


def servers(cpu="100m", **more):
    template = {"metadata": {}, "spec": pod("", "", cpu, **more)["spec"]}
    claims = [{"metadata": {"name": "data"}}]
    spec = {"replicas": 3, "selector": {"matchLabels": {}}, "template": template, "volumeClaimTemplates": claims}
    return named("StatefulSet", "consul", spec=spec)


def claim(ordinal, deleted=False):
    return named("PersistentVolumeClaim", f"data-consul-{ordinal}", deleted, spec={"volumeName": f"pv-{ordinal}"})


def volume(ordinal, labels=None, deleted=False):
    expressions = [{"key": key, "operator": "In", "values": [value]} for key, value in (labels or {}).items()]
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": expressions}]}}
    return named("PersistentVolume", f"pv-{ordinal}", deleted, spec={"nodeAffinity": affinity}, status={})


def quota(resource, hard, used, **spec):
    return named("ResourceQuota", "team", spec=spec, status={"hard": {resource: hard}, "used": {resource: used}})


def service(name, address):
    return named("Service", name, spec={"clusterIP": address})


def addresses(name, by_agent):
    data = {f"{agent}.json": json.dumps({"advertise_addr": address}) for agent, address in by_agent.items()}
    return named("ConfigMap", name, data=data)

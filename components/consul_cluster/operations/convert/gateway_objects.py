"""The Gateways of the chart, and the objects that are attached to them."""

from itertools import product

from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.inventory import Inventory
from consul_cluster.operations.convert.trees import Tree, at, list_at, map_at, text_at

GATEWAY_GROUP = "gateway.networking.k8s.io"


def is_consul_gateway(document: Document, inventory: Inventory) -> bool:
    """Return whether an object is a Gateway of the chart."""
    name = text_at(document.data, "spec", "gatewayClassName")
    found = inventory.find("GatewayClass", name)
    return document.kind == "Gateway" and "consul" in (text_at(found.data, "spec", "controllerName") if found else name)


def class_config(gateway: Document, inventory: Inventory) -> Document | None:
    """Return the GatewayClassConfig of a Gateway, if the files have it and its class."""
    found = inventory.find("GatewayClass", text_at(gateway.data, "spec", "gatewayClassName"))
    return found and inventory.find("GatewayClassConfig", text_at(found.data, "spec", "parametersRef", "name"))


def gateway_name(gateway: Document) -> str:
    """Return a Gateway's key in the setting, which has at most 16 characters. The stack appends `-gateway`."""
    return gateway.name.removesuffix("-gateway")[:16].rstrip("-")


def referred(document: Document, reference: Tree, inventory: Inventory) -> Document | None:
    """Return the object that a route's parent or a policy's target names, if the files have it."""
    kind, name = text_at(reference, "kind") or "Gateway", text_at(reference, "name")
    found = inventory.find(kind, name, text_at(reference, "namespace") or document.namespace)
    # A guard must not be lost because --namespace is not where people apply the files.
    return found or (inventory.find(kind, name) if document.kind == "GatewayPolicy" else None)


def attached(inventory: Inventory, *keys: str) -> dict[Document, dict[Document, list[Tree]]]:
    """Return the objects that refer to each object by these keys of their spec, each with its references."""
    found: dict[Document, dict[Document, list[Tree]]] = {}
    for document, key in product(inventory.objects, keys):
        for reference in map(map_at, list_at(document.data, "spec", key) or [at(document.data, "spec", key)]):
            if reference and (target := referred(document, reference, inventory)):
                found.setdefault(target, {}).setdefault(document, []).append(reference)
    return found

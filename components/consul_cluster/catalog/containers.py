"""What a pod's containers say about their ports and their readiness, as CEL expressions. Pure.

A container cannot read its pod's spec, so the admission policy copies these fields into an annotation, as JSON in the
form of Kubernetes' API. CEL has no function that writes JSON.
"""

import json


def running_containers(spec: str) -> str:
    """Return the expression for the containers that run as long as a pod with this spec, sidecars included."""
    sidecars = f"{spec}.?initContainers.orValue([]).filter(each, each.?restartPolicy.orValue('') == 'Always')"
    return f"({spec}.containers + {sidecars})"


def as_json(containers: str) -> str:
    """Return the expression for the names, named ports and readiness probes of a list of containers, in JSON."""
    probe = "each.readinessProbe"
    http, tcp, grpc = (f"{probe}.{handler}" for handler in ("httpGet", "tcpSocket", "grpc"))
    headers = _list(f"{http}.httpHeaders", "header", _object("header", *_texts("header", "name", "value")))
    numbers = ("timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold")
    readiness = _object(
        probe,
        ("httpGet", _object(http, *_texts(http, "path", "port", "scheme", "host"), ("httpHeaders", headers))),
        ("tcpSocket", _object(tcp, *_texts(tcp, "port", "host"))),
        ("grpc", _object(grpc, *_texts(grpc, "port", "service"))),
        *((name, f"string({probe}.{name})") for name in numbers),
    )
    port = _object("port", *_texts("port", "name"), ("containerPort", "string(port.containerPort)"))
    ports = _list("each.ports.filter(port, has(port.name))", "port", port)
    return _list(
        containers, "each", _object("each", *_texts("each", "name"), ("ports", ports), ("readinessProbe", readiness))
    )


def _texts(parent: str, *names: str) -> list[tuple[str, str]]:
    return [(name, f"strings.quote(string({parent}.{name}))") for name in names]


def _object(parent: str, *fields: tuple[str, str]) -> str:
    """Return the expression for a JSON object with those of the fields that `parent` has."""
    members = (f"(has({parent}.{name}) ? ['{json.dumps(name)}:' + {value}] : [])" for name, value in fields)
    return f"'{{' + ({' + '.join(members)}).join(',') + '}}'"


def _list(items: str, name: str, item: str) -> str:
    return f"'[' + {items}.map({name}, {item}).join(',') + ']'"

"""The host, the class and the annotations of the Ingress."""

import json

import pytest

from tests.support.parsed_settings import assert_refused, parse

INGRESS = {"ingressEnabled": "true"}


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param({}, "ingressEnabled", '"maybe"', id="a word for a boolean"),
        pytest.param({}, "uiServiceType", '"ExternalName"', id="a type without an address"),
        pytest.param({"environment": "production"}, "uiServiceType", '"NodePort"', id="a node port in production"),
        pytest.param({}, "ingressPort", "0", id="port 0"),
        pytest.param({}, "ingressPort", "65536", id="a port beyond the last"),
        pytest.param({}, "ingressAnnotations", '{"a b": "x"}', id="an annotation's key with a space"),
        pytest.param({}, "ingressAnnotations", json.dumps({"a": "x" * 2**18}), id="annotations too long"),
        pytest.param(
            INGRESS | {"ingressHost": "a.example", "ingressClass": "traefik"},
            "ingressAnnotations",
            '{"kubernetes.io/ingress.class": "nginx"}',
            id="two classes",
        ),
        pytest.param(INGRESS, "ingressHost", '"10.0.0.1"', id="an address for a host"),
        pytest.param(INGRESS | {"ingressHost": "a.example"}, "uiGateway", '"public"', id="no namespace"),
        pytest.param({}, "uiGateway", '"edge/public"', id="a Gateway without ingressEnabled"),
        pytest.param({"environment": "production"}, "uiGateway", '"edge/public"', id="a Gateway in production"),
        pytest.param(
            INGRESS | {"ingressHost": "a.example", "uiGateway": "edge/public"},
            "ingressTlsSecret",
            '"own"',
            id="a certificate that a Gateway would not use",
        ),
        pytest.param(
            INGRESS | {"ingressHost": "a.example", "uiGateway": "edge/public"},
            "ingressAnnotations",
            '{"haproxy.org/allow-list": "10.0.0.0/8"}',
            id="a guard that a Gateway would not have",
        ),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("ingressHost", "consul.example.com"),
        ("ingressAnnotations", '{"nginx.ingress.kubernetes.io/ssl-passthrough": true}'),
        ("ingressHost", "localhost"),
        ("ingressTlsSecret", "s" * 72),
    ],
)
def test_an_unusual_value_that_works_is_accepted(key: str, value: str) -> None:
    parse(INGRESS | {"ingressHost": "a.example"} | {key: value}).check_new_cluster()

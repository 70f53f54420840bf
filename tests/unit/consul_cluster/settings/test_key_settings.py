"""The validity of certificates, the user's own CAs, and the certificates' keys."""

from typing import Any

import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.settings import Problem, SettingsError
from tests.support.graph import development
from tests.support.own_ca import own_ca
from tests.support.parsed_settings import assert_refused
from tests.support.secrets import shows
from tests.support.settings import as_config

OWN = own_ca()
CERTIFICATES, KEYS, ISSUERS = {"1": OWN.chain}, {"1": OWN.key}, {"1": "consul-ca"}


def parse(secret_keys: list[str] | None = None, **values: Any) -> Settings:
    """Return the settings of a stack's configuration, in which every value is text."""
    return Settings.parse(as_config({"environment": "development", "storageClass": "fast"} | values), secret_keys)


def problems(secret_keys: list[str] | None = None, **values: Any) -> list[Problem]:
    """Return the problems of settings, of which none may show the private key."""
    with pytest.raises(SettingsError) as raised:
        parse(secret_keys, **values)
    assert not shows(str(raised.value), OWN.key)
    return raised.value.problems


@pytest.mark.parametrize(
    "value", [KEYS, OWN.key, [OWN.key], {"x": OWN.key}], ids=["valid", "a string", "a list", "another key"]
)
def test_private_keys_in_plain_text_are_refused_and_not_shown(value: Any) -> None:
    (problem,) = problems([], caCertificates=CERTIFICATES, caPrivateKeys=value)
    assert str(problem).startswith(
        'consul-cluster:caPrivateKeys = "[secret]" cannot be used: it is stored in plain text; '
        "use pulumi config set --secret"
    )


@pytest.mark.parametrize("secret_keys", [None, ["caPrivateKeys"]], ids=["unknown", "secret"])
@pytest.mark.parametrize(
    "value", [OWN.key, [OWN.key], {"x": OWN.key}, {"1": OWN.key, "2": 3}], ids=["string", "list", "key", "value"]
)
def test_private_keys_that_are_invalid_are_not_shown(value: Any, secret_keys: list[str] | None) -> None:
    (problem,) = problems(secret_keys, caCertificates=CERTIFICATES, caPrivateKeys=value)
    assert (problem.key, problem.value, problem.reason) == ("caPrivateKeys", "[secret]", "")


def test_a_program_that_constructs_settings_is_not_shown_the_private_key_either() -> None:
    with pytest.raises(SettingsError, match=r'ca_private_keys = "\[secret\]" cannot be used') as raised:
        development(ca_private_keys=KEYS)
    assert not shows(str(raised.value), OWN.key)


def test_settings_do_not_show_the_private_key() -> None:
    with pytest.raises(SettingsError) as raised:
        development(ca_private_keys=[OWN.key])
    assert OWN.key[:40] not in str(raised.value)
    assert OWN.key[:40] not in repr(parse(caCertificates=CERTIFICATES, caPrivateKeys=KEYS))


def test_private_keys_are_always_secrets_and_certificates_and_issuers_never() -> None:
    for secret_keys in (None, ["caPrivateKeys"], ["caCertificates", "caIssuers", "caPrivateKeys"]):
        settings = parse(secret_keys, caCertificates=CERTIFICATES, caPrivateKeys=KEYS)
        assert settings.secrets == {"caPrivateKeys": KEYS}
    assert development(ca_certificates=CERTIFICATES, ca_private_keys=KEYS).secrets == {"caPrivateKeys": KEYS}
    assert parse([], caPrivateKeys={}).secrets == {}


@pytest.mark.parametrize("generation", ["0", "-1", "x", "", "01", "+1", "1.5", "1.0", "1e0", " 1", "1000000"])
@pytest.mark.parametrize("setting", ["caCertificates", "caPrivateKeys", "caIssuers"])
def test_the_keys_of_the_maps_are_generations(setting: str, generation: str) -> None:
    (problem,) = problems(None, **{setting: {generation: OWN.key if setting == "caPrivateKeys" else "x"}})
    assert problem.key == setting


@pytest.mark.parametrize(
    ("values", "key"),
    [
        pytest.param({"caCertificates": CERTIFICATES}, "caPrivateKeys", id="a CA that cannot sign"),
        pytest.param({"caPrivateKeys": KEYS}, "caPrivateKeys", id="a key without a certificate"),
        pytest.param(
            {"caCertificates": {"2": OWN.chain}, "caPrivateKeys": KEYS}, "caPrivateKeys", id="a key of another CA"
        ),
        pytest.param(
            {"caCertificates": {"2": OWN.chain + OWN.key}}, "caCertificates", id="a private key among certificates"
        ),
        pytest.param(
            {"caKeys": [1, 2], "caCertificates": {"2": OWN.chain}}, "caPrivateKeys", id="a CA that could never sign"
        ),
        pytest.param({"caCertificates": {"3": OWN.chain}}, "caCertificates", id="a number that no rotation uses"),
        pytest.param({"caIssuers": ISSUERS}, "caIssuers", id="an issuer without a certificate"),
        pytest.param(
            {"caCertificates": CERTIFICATES, "caPrivateKeys": KEYS, "caIssuers": ISSUERS},
            "caIssuers",
            id="a key and an issuer",
        ),
        pytest.param(
            {
                "caCertificates": CERTIFICATES,
                "caIssuers": ISSUERS,
                "ingressEnabled": True,
                "ingressHost": "consul.example.com",
            },
            "ingressTlsSecret",
            id="an Ingress for which nobody signs",
        ),
        pytest.param({"caCertificates": CERTIFICATES, "caIssuers": {"1": ""}}, "caIssuers", id="an empty issuer"),
        pytest.param({"caCertificates": CERTIFICATES, "caIssuers": {"1": "a/b C"}}, "caIssuers", id="not a name"),
        pytest.param({"certificateKeys": [1, 2]}, "certificateKeys", id="two keys of certificates"),
        pytest.param({"certificateKeys": []}, "certificateKeys", id="no key of certificates"),
        pytest.param({"certificateKeys": 2}, "certificateKeys", id="not a list"),
    ],
)
def test_settings_that_do_not_fit_each_other_are_one_problem(values: dict[str, Any], key: str) -> None:
    assert [problem.key for problem in problems(**values)] == [key]


@pytest.mark.parametrize(
    ("values", "issuer"),
    [
        pytest.param({"caCertificates": CERTIFICATES, "caPrivateKeys": KEYS}, None, id="a key"),
        pytest.param({"caCertificates": CERTIFICATES, "caIssuers": ISSUERS}, "consul-ca", id="an issuer"),
        pytest.param(
            {"caKeys": [2, 1], "caCertificates": CERTIFICATES, "caPrivateKeys": KEYS}, None, id="a key that ends"
        ),
        pytest.param(
            {"caKeys": [2, 1], "caCertificates": CERTIFICATES, "caIssuers": ISSUERS}, None, id="an issuer that ends"
        ),
        pytest.param({"caKeys": [2, 1], "caCertificates": CERTIFICATES}, None, id="a lost key that a new one replaces"),
        pytest.param(
            {
                "caCertificates": CERTIFICATES,
                "caIssuers": ISSUERS,
                "ingressEnabled": True,
                "ingressHost": "consul.example.com",
                "ingressTlsSecret": "mine",
            },
            "consul-ca",
            id="an Ingress with a certificate of its own",
        ),
    ],
)
def test_the_first_generation_says_who_signs(values: dict[str, Any], issuer: str | None) -> None:
    assert parse(**values).issuer == issuer


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param({}, "caValidityHours", "-1", id="negative hours"),
        pytest.param({}, "caValidityHours", "99999999999", id="more hours than Go's time.Duration holds"),
        pytest.param({}, "certificateValidityHours", "90000", id="a certificate that outlives its CA"),
        pytest.param({}, "certificateRenewalHours", "8759", id="a renewal at every run"),
        pytest.param({}, "certificateRenewalHours", "0", id="no renewal"),
        pytest.param({}, "serverDnsNames", '["https://consul.example.com"]', id="a URL as a name"),
        pytest.param({}, "serverDnsNames", '["10.0.0.1"]', id="an address as a name"),
        pytest.param({}, "serverDnsNames", '["consul.*.com"]', id="a wildcard inside of a name"),
        pytest.param({}, "serverDnsNames", '["a.example.com", "a.example.com"]', id="a name twice"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)


def test_a_certificate_may_be_valid_for_weeks() -> None:
    assert parse(certificateValidityHours=1000).certificate_validity_hours == 1000

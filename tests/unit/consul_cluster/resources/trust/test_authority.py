"""Certificates: the validity as curl prints it and the unit, by which the health check recognizes a certificate."""

import pytest

from consul_cluster.resources.trust.authority import printed_validity
from consul_cluster.resources.trust.subject import generations_in, organizational_unit, subject
from tests.support.graph import declare, development


@pytest.mark.parametrize(
    ("start", "printed"),
    [
        ("2026-11-29T20:38:04Z", "Nov 29 20:38:04 2026 GMT"),
        ("2026-11-29T21:38:17.813995334Z", "Nov 29 21:38:17 2026 GMT"),
        ("2026-11-09T20:38:04Z", "Nov  9 20:38:04 2026 GMT"),
        ("2027-01-01T01:00:00+02:00", "Dec 31 23:00:00 2026 GMT"),
    ],
)
def test_a_validity_is_printed_as_curl_prints_it(start: str, printed: str) -> None:
    assert printed_validity(start, "2036-01-01T00:00:00Z") == (
        f"start date: {printed}\nexpire date: Jan  1 00:00:00 2036 GMT"
    )


@pytest.mark.parametrize(
    ("ca_keys", "certificate_keys", "unit"),
    [
        ((1, 2), (1,), "trusts CA 1 2"),
        ((2, 1), (1,), "trusts CA 2 1"),
        ((2,), (1,), "trusts CA 2"),
        ((1,), (3,), "trusts CA 1 key 3"),
        ((2, 1), (3,), "trusts CA 2 1 key 3"),
    ],
)
def test_a_subject_has_the_cas_that_its_owner_trusts_and_the_generation_of_the_key(
    ca_keys: tuple[int, ...], certificate_keys: tuple[int, ...], unit: str
) -> None:
    settings = development(ca_keys=ca_keys, certificate_keys=certificate_keys)
    assert organizational_unit(settings) == unit
    assert subject("a.example", settings) == {"common_name": "a.example", "organizational_unit": unit}
    assert generations_in(f"OU = {unit}; CN = a.example") == ([*ca_keys], *certificate_keys)


def test_a_subject_with_first_generations_has_no_unit() -> None:
    assert subject("a.example", development()) == {"common_name": "a.example"}
    assert generations_in("CN = a.example") == ([1], 1)
    # cert-manager's certificates always have one.
    assert organizational_unit(development()) == "trusts CA 1"


def test_a_name_too_long_for_a_common_name_is_left_out() -> None:
    longest = f"{'a' * 56}.example"
    assert subject(longest, development()) == {"common_name": longest}
    assert subject(f"a{longest}", development()) == {}


@pytest.mark.parametrize(
    ("overdue_hours", "of_others"), [(720, 4380), (6000, 6000)], ids=["half of the validity", "an earlier alert"]
)
def test_every_certificate_is_renewed_in_its_second_half_or_when_overdue(overdue_hours: int, of_others: int) -> None:
    ingress = {"ingress_enabled": True, "ingress_host": "a.example"}
    recorder = declare(development(**ingress, certificate_renewal_hours=overdue_hours))
    signed = {**recorder.of_kind("SelfSignedCert"), **recorder.of_kind("LocallySignedCert")}
    assert {name: certificate["earlyRenewalHours"] for name, certificate in signed.items()} == {
        "consul-ca": 43800,
        **dict.fromkeys(("consul-server", "consul-client", "consul-ui"), of_others),
    }

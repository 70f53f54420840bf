"""The workflow Certificates fails 30 days before a certificate expires."""

import datetime
import json

import pytest

from tests.support.own_ca import DAY, NOW, ca
from tests.support.policies import alarm
from tests.support.settings import DEVELOPMENT
from tests.support.stack import WITHOUT_CLUSTER, Stack


def in_days(days: int) -> str:
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


@pytest.fixture(scope="module")
def first_state(tmp_path_factory):
    """Return a stack with certificates, and its exported state. Each test imports a changed copy."""
    stack = Stack(tmp_path_factory.mktemp("certificates"))
    stack.configure(DEVELOPMENT)
    stack.up(*WITHOUT_CLUSTER)
    return stack, stack.pulumi("stack", "export").stdout


def test_the_alarm_fails_30_days_before_a_certificate_expires(first_state) -> None:
    """The test changes the outputs in the state instead of waiting."""
    stack, exported = first_state[0], json.loads(first_state[1])
    (root,) = (
        resource for resource in exported["deployment"]["resources"] if resource["type"] == "pulumi:pulumi:Stack"
    )
    original = root["outputs"]

    def alarm_with(**outputs: str | None) -> str:
        root["outputs"] = original | outputs
        file = stack.folder / "state.json"
        file.write_text(json.dumps(exported))
        stack.pulumi("stack", "import", "--file", str(file))
        return alarm(stack)

    assert alarm_with() == ""
    assert alarm_with(serverCertificateExpiry=in_days(31)) == ""
    assert "The servers' certificate expires at" in alarm_with(serverCertificateExpiry=in_days(29))
    assert alarm_with(serverCertificateExpiry="") == "", "cert-manager renews the certificates"
    issuer = ca("Example Root", end=NOW + 29 * DAY).pem
    assert "A CA certificate expires at" in alarm_with(caCertificate=original["caCertificate"] + issuer)
    for missing in ("caCertificate", "serverCertificateExpiry"):
        assert "The expiry is unknown" in alarm_with(**{missing: None})


@pytest.mark.parametrize("days", [183, 182], ids=["before the window", "in the window"])
def test_expecting_no_changes_fails_once_a_renewal_is_due(first_state, days: int) -> None:
    """Renewal is due after half a year. The test changes the certificate's end in the state instead of waiting."""
    stack, exported = first_state[0], json.loads(first_state[1])
    (certificate,) = [
        resource
        for resource in exported["deployment"]["resources"]
        if resource["urn"].endswith("locallySignedCert:LocallySignedCert::consul-server")
    ]
    certificate["outputs"]["validityEndTime"] = in_days(days)
    file = stack.folder / "state.json"
    file.write_text(json.dumps(exported))
    stack.pulumi("stack", "import", "--file", str(file))

    result = stack.pulumi("preview", "--refresh=false", "--expect-no-changes", *WITHOUT_CLUSTER, check=False)
    assert (result.returncode != 0) == (days < 365 / 2), result.stdout + result.stderr
    assert ("LocallySignedCert consul-server" in result.stdout) == (days < 365 / 2)

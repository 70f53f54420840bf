"""The setting `vaultCa`, what it changes in the cluster, and when it may be removed."""

import json
from base64 import b64encode

import pytest

from consul_cluster.addons.vault_ca.add_on import VaultAsCa
from consul_cluster.addons.vault_ca.settings import VaultCa
from consul_cluster.addons.vault_ca.vault_access import policy
from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.settings import SettingsError
from consul_cluster.state.record import Mark, Record
from consul_cluster.state.update import Update
from tests.support.add_ons import added
from tests.support.gateways import tls_secret
from tests.support.graph import EVERYTHING, declare, development, production
from tests.support.mesh import settings_of
from tests.support.parsed_settings import assert_refused, parse
from tests.support.stack import PROJECT_DIR

VAULT = settings_of("vault-ca.md")["vaultCa"]
PEM = tls_secret("tls", "vault")["stringData"]


@pytest.mark.parametrize(
    "changes",
    [
        {"address": "vault:8200"},
        {"address": "https://vault:8200/v1"},
        {"address": "https://vault:99999"},
        {"address": ""},
        {"role": ""},
        {"role": "a b"},
        {"rootPkiPath": "../sys"},
        {"intermediatePkiPath": "/connect-root/"},
        {"authPath": "/"},
        {"caCertificate": "vault-ca.pem"},
        {"token": "secret"},
    ],
    ids=str,
)
def test_an_invalid_value_is_one_error(changes):
    assert_refused({}, "vaultCa", json.dumps(VAULT | changes))


def test_a_private_key_is_refused_and_not_shown():
    with pytest.raises(SettingsError, match="without a private key") as raised:
        parse({"vaultCa": json.dumps(VAULT | {"caCertificate": PEM["tls.crt"] + PEM["tls.key"]})})
    assert PEM["tls.key"].splitlines()[1] not in str(raised.value)


def test_values_as_people_type_them_work_like_the_clean_form():
    typed = {"address": " https://Vault-Active.vault.svc:8200/", "rootPkiPath": "/connect-root/", "enabled": "True"}
    assert parse({"vaultCa": json.dumps(VAULT | typed)}).vault_ca == VaultCa.model_validate(VAULT)


@pytest.mark.parametrize(
    ("others", "address", "reason"),
    [
        ({"acl_enabled": False}, "https://vault", "without ACLs"),
        ({"server_config": {"connect": {"enabled": False}}}, "https://vault", "turns off the service mesh"),
        ({key: EVERYTHING[key] for key in ("outside_agents", "server_addresses")}, "https://vault", "agents outside"),
        ({"environment": "production"}, "http://vault", "use https"),
    ],
)
def test_what_cannot_be_made_safe_is_refused(others, address, reason):
    with pytest.raises(SettingsError, match=reason):
        development(vault_ca=VAULT | {"address": address}, **others)


def test_a_gateway_of_the_same_mesh_is_refused():
    (problem,) = added(development(vault_ca=VAULT | {"address": "https://consul-door-gateway.consul"})).problems
    assert "cannot start without Vault" in problem.reason


@pytest.mark.parametrize(("recorded", "refused"), [({}, True), ({"vaultCaRoot": "https://vault/root"}, False)])
def test_the_setting_is_not_added_in_an_update_that_runs_the_acl_job_first(recorded, refused):
    update = Update(Record(recorded, Mark()), prepares=True)
    assert bool(added(development(vault_ca=VAULT), update).problems) == refused


@pytest.mark.parametrize(
    ("enabled", "in_vault", "refused"),
    [(True, False, False), (False, True, True), (True, KubectlError("no"), True), (False, KubectlError("no"), False)],
)
def test_the_removal_depends_on_the_running_ca_or_else_on_the_record(enabled, in_vault, refused):
    update = Update(Record({"vaultCaRoot": "https://vault/root" if enabled else ""}, Mark()))
    (inquiry,) = VaultAsCa().contribute(Naming("consul", "consul"), development(), update).inquiries
    assert bool([*inquiry.judge([in_vault])]) == refused


def test_only_the_servers_and_the_check_can_log_in():
    declared = declare(production(vault_ca=VAULT | {"caCertificate": PEM["ca.crt"]}))
    with_token = {
        name
        for name, inputs in declared.inputs.items()
        if "serviceAccountToken" in json.dumps(inputs, default=str).replace("automountServiceAccountToken", "")
    }
    assert with_token == {"StatefulSet consul", "Job consul-vault-check"}
    for name in with_token:
        pod = declared.inputs[name]["spec"]["template"]["spec"]
        assert pod["serviceAccountName"] == "consul"
        assert {"name": "VAULT_CACERT_BYTES", "value": PEM["ca.crt"].strip()} in pod["containers"][0]["env"]


@pytest.mark.parametrize(
    "written",
    [
        lambda pem: pem.replace("\n", "\r\n"),
        lambda pem: pem.replace("\n", "\\n"),
        lambda pem: pem.replace("\n", " "),
        lambda pem: b64encode(pem.encode()).decode(),
    ],
    ids=["windows", "escaped", "one line", "base64"],
)
def test_a_certificate_in_another_form_is_the_same_setting(written):
    texts = (PEM["ca.crt"].strip(), written(PEM["ca.crt"]))
    clean, saved = (parse({"vaultCa": json.dumps(VAULT | {"caCertificate": text})}).vault_ca for text in texts)
    assert saved == clean


def test_clients_need_no_certificate_of_the_mesh():
    client = json.loads(declare(production(vault_ca=VAULT)).of_kind("ConfigMap")["consul"]["data"]["client.json"])
    assert client["auto_encrypt"] == {"tls": False}
    assert client["tls"]["internal_rpc"] == client["tls"]["https"] | {"verify_server_hostname": True}


def test_an_update_that_repairs_the_cluster_neither_checks_vault_nor_changes_the_ca():
    settings = production(vault_ca=VAULT, allow_degraded=True)
    assert "consul-vault-check" not in declare(settings).of_kind("Job")
    assert added(settings).acl_steps == ()
    assert "does not change the CA" in added(settings).warnings[0]


def test_each_change_of_the_root_warns_about_peers():
    def warns(before, **changes):
        settings = development(vault_ca=VAULT | changes, peers={"west": {"namespace": "west"}})
        return "restart the leader of each peer (west)" in str(added(settings, Update(Record(before, Mark()))).warnings)

    in_vault = added(development(vault_ca=VAULT)).record
    assert [warns({}), warns(in_vault, enabled=False), warns(in_vault, rootPkiPath="other")] == [True] * 3
    assert [warns({}, enabled=False), warns(in_vault), warns(in_vault, role="other")] == [False] * 3


def test_the_port_of_an_earlier_address_stays_open():
    first = added(development(vault_ca=VAULT | {"address": "https://vault"}))
    second = added(development(vault_ca=VAULT | {"address": "https://vault:1"}), Update(Record(first.record)))
    assert [port["port"] for port in second.connections[0][2]] == [1, 443, 8200]


def test_the_manual_has_the_policy_that_the_update_prints():
    assert policy(VaultCa.model_validate(VAULT)) in (PROJECT_DIR / "docs/how-to/addons/vault-ca.md").read_text()

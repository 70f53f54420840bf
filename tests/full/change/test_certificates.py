"""Certificates get further names while the agents run, and an update renews those that have expired."""

from datetime import datetime, timedelta
from typing import Any

from tests.support.certificates import now, outdated, served, shorten
from tests.support.consul import Consul, wait_for
from tests.support.stack import Stack

# How long the agents may take to serve a changed certificate. The devcluster's nodes look at Secrets every 10 to 15 s.
RELOAD_SECONDS = 30


def all_expire_at(consul: Consul, end: datetime) -> bool:
    return {certificate.not_valid_after_utc for certificate in served(consul).values()} == {end}


def test_further_names_verify_without_a_restart(
    stack: Stack, settings: dict[str, Any], consul: Consul, insider: str
) -> None:
    def called(name: str) -> str:
        target = ("--connect-to", f"::consul-ui.{consul.namespace}.svc:", f"https://{name}:8501/v1/status/leader")
        return consul.run(insider, "curl", "--no-progress-meter", "--cacert", "/tls/ca.pem", *target, check=False)

    agents, restarts = consul.uids(), consul.restarts()
    stack.configure(settings | {"serverDnsNames": ["consul.example.com", "*.servers.example.com"]})
    stack.up()
    assert called("consul.example.com").endswith(':8300"')
    assert called("east.servers.example.com").endswith(':8300"')
    assert "no alternative certificate subject name" in called("other.example.com")
    assert (consul.uids(), consul.restarts()) == (agents, restarts)


def test_one_update_renews_an_expired_ca_and_restarts_the_agents(
    stack: Stack, settings: dict[str, Any], consul: Consul, insider: str
) -> None:
    consul.consul("kv", "put", "expired", "kept")
    end = now() + timedelta(seconds=RELOAD_SECONDS + 15)
    shorten(stack, consul, end)
    wait_for("the certificates that expire soon", lambda: all_expire_at(consul, end), RELOAD_SECONDS)
    wait_for("the end of the certificates", lambda: now() > end)
    # Running agents keep open connections, which Consul does not verify again. New connections fail.
    consul.consul("kv", "put", "expired", "kept again")
    call = ("members", f"-http-addr={stack.outputs()['httpsAddress']}", "-ca-file=/tls/ca.pem")
    assert "certificate has expired" in consul.consul(*call, pod=insider, check=False)
    # A restarted server cannot connect to the others.
    consul.kubectl("delete", "pod", "consul-2", "--force", "--grace-period=0")
    stack.configure(settings | {"logLevel": "warn"})
    stack.up()
    assert outdated(consul, stack) == []
    consul.wait_healthy()
    assert consul.consul("kv", "get", "expired") == "kept again\n"
    wait_for(
        "an answer with the new CA", lambda: "alive" in consul.consul(*call, pod=insider, check=False), RELOAD_SECONDS
    )

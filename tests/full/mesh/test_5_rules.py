"""Config entries in the ConfigMaps of teams: docs/how-to/addons/team-rules.md."""

import json

from tests.support.consul import wait_for
from tests.support.mesh import allowing, call, rules, running_example
from tests.support.pods import running
from tests.support.sites import explained
from tests.support.stack import PROJECT_DIR


def callers(consul, service):
    entries = consul.api("config/service-intentions")
    return [source["Name"] for entry in entries if entry["Name"] == service for source in entry["Sources"]]


def apply(namespace, manifest):
    namespace.kubectl("apply", "--filename=-", stdin=json.dumps(manifest))


def wait_for_event(namespace, name, text):
    wait_for(text, lambda: text in namespace.kubectl("describe", "configmap", name).partition("Events:")[2], 30)


def test_the_example_allows_a_call_and_its_deletion_denies_it(stack, mesh):
    def allowed():
        return call(mesh, "deployment/web", "127.0.0.1:5432").startswith("db-")

    with running_example(mesh, "mesh/shop.yaml"):
        assert not allowed()
        example = f"--filename={PROJECT_DIR}/examples/team-rules"
        mesh.kubectl("apply", example)
        wait_for("an allowed call", allowed)
        assert "Entries in effect: 3" in explained(stack, "mesh/configmap/rules")
        mesh.kubectl("delete", example)
        wait_for("a denied call", lambda: not allowed())


def test_a_wrong_entry_changes_nothing_and_hinders_nobody(stack, consul, mesh):
    with running(mesh, rules("own", allowing("db", "web"))):
        wait_for_event(mesh, "own", "Entries in effect: 1")
        wrong = {"Sorces": allowing("db", "other") | {"Sorces": []}, "does not belong": allowing("bd", "other")}
        for message, entry in wrong.items():
            apply(mesh, rules("own", entry, allowing("web", entry["Name"])))
            wait_for_event(mesh, "own", message)
            assert (callers(consul, "db"), callers(consul, "web")) == (["web"], [entry["Name"]])
        assert "add mesh/bd to serviceLogins" in explained(stack, "mesh/cm/own", check=False)
    wait_for("deletion", lambda: callers(consul, "db") + callers(consul, "web") == [])


def test_no_team_changes_the_entries_of_another_or_of_the_stack(consul, books):
    with running(books, rules("greedy", *(allowing(name, "thief") for name in ("db", "free", "*", "back")))):
        wait_for_event(books, "greedy", "the stack has the entry service-intentions/back")
        assert "thief" not in json.dumps(consul.api("config/service-intentions"))


def test_a_silent_api_removes_nothing(consul, mesh):
    policy, sync = "networkpolicy/consul-rules-sync", "--selector=app.kubernetes.io/name=consul-rules-sync"
    *others, to_kubernetes = json.loads(consul.kubectl("get", policy, "--output=jsonpath={.spec.egress}"))

    def allow(*egress):
        consul.kubectl("patch", policy, "--type=merge", f"--patch={json.dumps({'spec': {'egress': egress}})}")

    with running(mesh, rules("own", allowing("db", "web"))):
        wait_for("entry", lambda: callers(consul, "db"))
        allow(*others)
        try:
            consul.kubectl("delete", "pods", sync)
            wait_for("failures", lambda: consul.kubectl("logs", sync).count("Rules of mesh: a round has failed") > 3)
            apply(mesh, rules("own", allowing("db", "next")))
            assert callers(consul, "db") == ["web"]
        finally:
            allow(*others, to_kubernetes)
        wait_for("change", lambda: callers(consul, "db") == ["next"])


def test_an_entry_returns_and_moves_between_config_maps_while_the_leader_is_replaced(consul, mesh):
    def entries():
        return [each for each in consul.api("config/service-intentions") if each["Name"] == "db"]

    with running(mesh, rules("old", allowing("db", "web"))):
        wait_for("entry", entries)
        consul.consul("config", "delete", "-kind=service-intentions", "-name=db")
        (before,) = wait_for("return", entries, 30)
        consul.kubectl("delete", "pod", consul.leader(), "--wait=false")
        with running(mesh, rules("new", allowing("db", "web"))):
            mesh.kubectl("delete", "configmap/old")
            (after,) = wait_for(
                "move", lambda: [each for each in entries() if each["Meta"]["config-map"] == "mesh/new"]
            )
            assert after["CreateIndex"] == before["CreateIndex"]


def test_entries_move_between_the_stack_and_a_team(stack, consul, mesh):
    with running(mesh, rules("own", allowing("db", "team"), allowing("stock", "team"))):
        wait_for("entry", lambda: callers(consul, "db") == ["team"])
        stack.configure(stack.settings | {"intentions": {"db": ["owner"]}})
        stack.up()
        wait_for_event(mesh, "own", "the stack has the entry service-intentions/db")
        assert (callers(consul, "db"), callers(consul, "stock")) == (["owner"], ["team"])
        stack.configure(stack.settings | {"teamRules": False})
        stack.up()
        assert (callers(consul, "db"), callers(consul, "stock")) == (["owner"], [])

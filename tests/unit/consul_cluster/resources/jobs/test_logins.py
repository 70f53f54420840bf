"""The resources with which pods of other projects log in."""

from tests.support.graph import declare, production


def test_logins_add_a_reviewer_and_restart_no_agent() -> None:
    shop = production(client_namespaces=("shop", "blog"))
    used = shop.model_copy(update={"service_logins": ("shop/web", "blog/web", "shop/api")})
    before, after = declare(shop), declare(used)
    changed = {name for name, inputs in after.inputs.items() if before.inputs.get(name) != inputs}
    reviewer = {f"{kind} consul-login" for kind in ("ClusterRole", "ClusterRoleBinding", "Secret", "ServiceAccount")}
    kinds = ("ClusterRole", "ClusterRoleBinding", "CronJob", "NetworkPolicy", "ServiceAccount")
    logout = {f"{kind} consul-logout" for kind in kinds}
    its_token = {"ConfigMap consul-acl", "Secret consul-acl", "SecretPatch consul-agent-acl", "Stash consul"}
    changes = {"ConsulCluster consul", "Job consul-acl", "NetworkPolicy consul-servers"}
    for_sidecars = {f"{kind} consul-registration" for kind in ("ConfigMap", "Role", "RoleBinding")}
    assert changed == reviewer | logout | its_token | changes | for_sidecars | {"ConfigMap consul-hooks"}
    (reads,) = after.of_kind("ClusterRole")["consul-logout"]["rules"]
    assert (reads["resources"], reads["verbs"]) == (["pods"], ["get"])
    role = after.of_kind("ClusterRole")["consul-login"]
    assert role["metadata"]["name"] == "consul-login:consul:consul"
    assert [rule.get("resourceNames") for rule in role["rules"]] == [None, ["api", "web"]]


def test_an_access_token_with_a_login_restarts_no_agent() -> None:
    shop = {"client_namespaces": ("shop",)}
    tokens = {"vault": {"keys": "write", "logins": ["shop/store"]}}
    before, after = declare(production(**shop)), declare(production(**shop, access_tokens=tokens))
    assert after.of_kind("StatefulSet") == before.of_kind("StatefulSet")
    assert after.of_kind("ClusterRole")["consul-login"]["rules"][1]["resourceNames"] == ["store"]

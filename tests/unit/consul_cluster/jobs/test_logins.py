"""The resources with which pods of other projects log in."""

from tests.support.graph import declare, production


def test_logins_add_a_reviewer_and_restart_no_agent() -> None:
    shop = production(client_namespaces=("shop", "blog"))
    used = shop.model_copy(update={"service_logins": ("shop/web", "blog/web", "shop/api")})
    before, after = declare(shop), declare(used)
    changed = {name for name, inputs in after.inputs.items() if before.inputs.get(name) != inputs}
    reviewer = {f"{kind} consul-login" for kind in ("ClusterRole", "ClusterRoleBinding", "Secret", "ServiceAccount")}
    changes = {"ConsulCluster consul", "Job consul-acl", "NetworkPolicy consul-servers"}
    for_sidecars = {f"{kind} consul-registration" for kind in ("ConfigMap", "Role", "RoleBinding")}
    assert changed == reviewer | changes | for_sidecars
    role = after.of_kind("ClusterRole")["consul-login"]
    assert role["metadata"]["name"] == "consul-login:consul:consul"
    assert [rule.get("resourceNames") for rule in role["rules"]] == [None, ["api", "web"]]

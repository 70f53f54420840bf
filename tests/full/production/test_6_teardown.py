"""The steps of docs/how-to/operations/teardown.md: the data remains, and no new cluster uses it unnoticed."""

from dataclasses import replace

from tests.support.consul import server_names, wait_for


def claims(consul):
    return {claim["metadata"]["uid"]: claim["status"]["phase"] for claim in consul.objects("persistentvolumeclaims")}


def test_a_destroy_keeps_the_data_and_a_new_cluster_waits_for_a_choice(stack, consul):
    consul.consul("kv", "put", "old", "data")
    kept = claims(consul)
    stack.destroy_protected()
    assert claims(consul) == kept
    # Nothing remains that runs or that contains secrets.
    assert consul.kubectl("get", "pods,secrets,services,statefulsets", "--output=name") == ""

    with stack.updating() as update:
        for server in server_names(3):
            wait_for(f"{server}'s reason", lambda server=server: "old data" in consul.kubectl("logs", server), 120)
        # The choice to keep the data.
        for server in server_names(3):
            consul.run(server, "rm", "/consul/data/serf/local.keyring")
        assert update.wait(300) == 0
    new = replace(consul, token=stack.outputs()["managementToken"])
    new.wait_healthy()
    assert new.consul("kv", "get", "old") == "data\n"
    assert "ACL not found" in consul.consul("acl", "token", "read", "-self", check=False)
    assert claims(consul) == kept

"""`pulumi destroy` removes the stack dev, and nothing else."""


def test_destroy_leaves_only_the_namespace_and_what_the_user_has_put_there(stack, consul):
    def objects():
        kinds = "all,secrets,pvc,networkpolicies,pv,validatingadmissionpolicies,validatingadmissionpolicybindings"
        return consul.kubectl("get", kinds, "--output=name").split()

    consul.kubectl("create", "secret", "generic", "own", "--from-literal=key=value")
    assert "statefulset.apps/consul" in objects()
    stack.pulumi("destroy", "--yes")
    assert objects() == ["secret/own"]
    assert stack.deployment() == []

"""`pulumi destroy` removes the stack dev."""


def test_destroy_leaves_no_namespace_and_no_volume(stack, consul):
    def objects():
        return consul.kubectl("get", "namespaces,persistentvolumes", "--output=name").split()

    assert f"namespace/{consul.namespace}" in objects()
    stack.pulumi("destroy", "--yes")
    assert [name for name in objects() if consul.namespace in name or name.startswith("persistentvolume/")] == []
    assert stack.deployment() == []

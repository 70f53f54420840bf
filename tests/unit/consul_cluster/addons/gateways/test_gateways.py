"""When the gateways' pods are replaced."""

from tests.support.graph import declare, development

GATEWAY = {
    "client_namespaces": ("shop",),
    "register_pods": True,
    "mesh_namespaces": ("shop",),
    "terminating_gateway": {"legacy": {}},
}


def template(*agent_keys):
    declared = declare(development(**GATEWAY, agent_keys=agent_keys))
    return declared.inputs["Deployment consul-terminating-gateway"]["spec"]["template"]


def test_the_pods_are_replaced_with_a_new_token_and_not_again_when_the_old_one_is_revoked():
    assert template(1) == template(1, 2) != template(2, 1) == template(2)

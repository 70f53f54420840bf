"""The preview's warning for an option that does not work with the stack's Envoys."""

from tests.support.add_ons import added
from tests.support.graph import development

ENTRY = {"Kind": "proxy-defaults", "Name": "global", "TransparentProxy": {"DialedDirectly": True}}


def test_an_option_without_an_effect_gets_a_warning():
    mesh = {"client_namespaces": ["shop"], "mesh_namespaces": ["shop"], "register_pods": True}
    (warning,) = added(development(**mesh, config_entries=[ENTRY])).warnings
    assert "proxy-defaults/global: TransparentProxy.DialedDirectly has no effect" in warning

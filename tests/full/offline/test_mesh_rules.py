"""What a preview on the real engine says about intentions and config entries, without a cluster."""

from tests.support.manifests import previewed
from tests.support.stack import Stack

REGISTERING = {"clientNamespaces": ["shop"], "registerPods": True, "serviceLogins": ["shop/web"]}


def test_an_unknown_service_is_a_warning_and_an_impossible_one_an_error(stack: Stack) -> None:
    stack.configure(stack.settings | REGISTERING | {"intentions": {"*": ["wbe"]}})
    assert "wbe (did you mean web?). The annotations of pods were not checked" in " ".join(stack.preview().split())
    stack.configure(stack.settings | {"intentions": {"web": ["consul"]}})
    assert 'intentions.web[0] = "consul" cannot be used' in stack.preview(check=False)


def test_open_keys_are_a_warning(stack: Stack) -> None:
    open_mesh = {"meshNamespaces": ["shop"], "connectNativeApi": "open", "image": "hashicorp/consul:1.22.7"}
    stack.configure(stack.settings | REGISTERING | open_mesh)
    assert "can read the mesh's private keys" in " ".join(stack.preview().split())


def test_numbers_and_wildcards_reach_the_job(stack: Stack) -> None:
    splitter = {"Kind": "service-splitter", "Name": "api", "Splits": [{"Weight": 99.5}, {"Weight": 0.5}]}
    stack.configure(stack.settings | {"intentions": {"*": ["*"]}, "configEntries": [splitter]})
    declared = str(previewed(stack))
    assert "99.5" in declared
    assert "service-intentions/* " in declared

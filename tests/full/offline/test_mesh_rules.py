"""What a preview on the real engine says about intentions and config entries, without a cluster."""

import json

from tests.support.stack import Stack

REGISTERING = {"clientNamespaces": ["shop"], "registerPods": True, "serviceLogins": ["shop/web"]}


def test_a_preview_has_the_warnings_and_numbers_and_wildcards_reach_the_job(stack: Stack) -> None:
    open_mesh = {"meshNamespaces": ["shop"], "connectNativeApi": "open", "image": "hashicorp/consul:1.22.7"}
    splitter = {"Kind": "service-splitter", "Name": "api", "Splits": [{"Weight": 99.5}, {"Weight": 0.5}]}
    rules = {"intentions": {"*": ["wbe"]}, "configEntries": [splitter]}
    stack.configure(stack.settings | REGISTERING | open_mesh | rules)
    preview = json.loads(stack.pulumi("preview", "--json").stdout)
    warnings = " ".join(each["message"] for each in preview["diagnostics"])
    assert "did you mean web?" in warnings
    assert "can read the mesh's private keys" in warnings
    declared = str(
        [step["newState"] for step in preview["steps"] if step["newState"]["type"].startswith("kubernetes:")]
    )
    assert "99.5" in declared
    assert "service-intentions/* " in declared

"""The policy pack of this checkout: `pulumi preview --policy-pack policy`."""

import sys
from pathlib import Path

# The package need not be installed.
sys.path.insert(0, str(Path(__file__).parents[1] / "components"))

from consul_cluster.policy.rules import serve_rules

serve_rules()

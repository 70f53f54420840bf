"""The values file for HashiCorp's Helm chart."""

from typing import Any

import yaml

from tests.support.stack import PROJECT_DIR


def chart_values(namespace: str = "consul") -> dict[str, Any]:
    """Return the values for a cluster in this namespace, changed as docs/how-to/addons/official-chart.md says."""
    text = (PROJECT_DIR / "examples" / "official-chart" / "values.yaml").read_text()
    return yaml.safe_load(text.replace("consul.consul.svc", f"consul.{namespace}.svc"))

"""A Consul cluster on Kubernetes as a Pulumi component: `from consul_cluster import ConsulCluster, Settings`."""

import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

if sys.version_info < (3, 11):  # noqa: UP036 - a clone is not installed, so pip has not checked it
    from pulumi import RunError

    raise RunError(f"Python 3.11 or later is needed, not {sys.version.split()[0]}: install it, and delete .venv")

if TYPE_CHECKING:
    from consul_cluster.addons.catalog.sidecar import Sidecar, registration_sidecar
    from consul_cluster.addons.mesh.envoy import mesh_sidecar
    from consul_cluster.all_settings import Settings
    from consul_cluster.component import ConsulCluster
    from consul_cluster.outputs import Outputs
    from consul_cluster.settings import SettingsError

__all__ = ["ConsulCluster", "Outputs", "Settings", "SettingsError", "Sidecar", "mesh_sidecar", "registration_sidecar"]

_MODULES = {
    "ConsulCluster": "component",
    "Outputs": "outputs",
    "Settings": "all_settings",
    "SettingsError": "settings",
    "Sidecar": "addons.catalog.sidecar",
    "mesh_sidecar": "addons.mesh.envoy",
    "registration_sidecar": "addons.catalog.sidecar",
}


def __getattr__(name: str) -> Any:
    """Import a public name at its first use: the pure modules are used without Pulumi as well (PEP 562)."""
    if name in _MODULES:
        return getattr(import_module(f"consul_cluster.{_MODULES[name]}"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

"""The core's settings: one file for each topic, all of them in one model (`core_settings`), and errors (`problems`).

Of Pulumi they use only the type of outputs, and the error that it shows without a traceback. Settings are validated
before the first resource is registered.
"""

from consul_cluster.basics.identity import PROJECT
from consul_cluster.settings.core_settings import CoreSettings
from consul_cluster.settings.pod_settings import OWN_VARIABLES, ObjectMetadata, Sidecar
from consul_cluster.settings.problems import Problem, SettingsError
from consul_cluster.settings.quantities import quantity
from consul_cluster.settings.scheduling_settings import Toleration
from consul_cluster.settings.server_settings import MOST_SERVERS
from consul_cluster.settings.setting import Entry
from consul_cluster.settings.value_types import ResourceAmounts, Resources, port_of

__all__ = [
    "MOST_SERVERS",
    "OWN_VARIABLES",
    "PROJECT",
    "CoreSettings",
    "Entry",
    "ObjectMetadata",
    "Problem",
    "ResourceAmounts",
    "Resources",
    "SettingsError",
    "Sidecar",
    "Toleration",
    "port_of",
    "quantity",
]

"""The stack's config entries as an add-on."""

from functools import partial

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.catalog.admission import validating_spec
from consul_cluster.addons.catalog.annotated_services import workload_inquiry
from consul_cluster.addons.catalog.registration_objects import create_policy
from consul_cluster.addons.config_entries import SCRIPTS
from consul_cluster.addons.config_entries.intention_warnings import intention_inquiry
from consul_cluster.addons.config_entries.stack_entries import (
    ENTRIES_FILE,
    entries_file,
    stack_entries,
    unusable_entries,
)
from consul_cluster.addons.config_entries.workload_rules import (
    admission_rules,
    implied_owners,
    needs_workloads,
    workload_problems,
)
from consul_cluster.addons.gateways.gateway_entries import known_kinds
from consul_cluster.addons.team_rules.team_services import team_environment
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK_TEXT
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.contribution import STEP_FILES_DIR, AclStep, Contribution
from consul_cluster.state.update import Update

_NAME = "config_entries"


class ConfigEntries(AddOn):
    """The config entries that follow from the settings, also from those of the gateways and of peers."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the step that writes the entries and deletes earlier ones, and what may be wrong with them."""
        writes = bool(stack_entries(settings)) or settings.team_rules
        used = writes or update.last.used_add_ons.has(_NAME, ENTRIES_FILE, "TEAM_SERVICES")
        searched = settings.client_namespaces if needs_workloads(settings) else ()
        return Contribution(
            problems=[*unusable_entries(naming, settings)],
            inquiries=[intention_inquiry(settings), workload_inquiry(searched, partial(workload_problems, settings))],
            implied_owners=implied_owners(settings),
            acl_steps=[entries_step(settings, update.confirmed.image)] if used else [],
            used=[_NAME] if used else [],
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the admission policy that refuses the workloads for which an intention would not hold."""
        settings = cluster.settings
        if settings.register_pods and settings.mesh_namespaces and (rules := [*admission_rules(settings)]):
            spec = validating_spec(settings.mesh_namespaces, rules, settings.cluster_domain)
            create_policy(cluster, "intentions", spec, "Deny", core.opts)


def entries_step(settings: Settings, running_image: str = "") -> AclStep:
    """Return the step of the ACL Job that writes the entries. It runs before an upgrade of the servers."""
    environment = {
        "ENTRIES": f"{STEP_FILES_DIR}/{ENTRIES_FILE}",
        "ENTRY_KINDS": ",".join(known_kinds(settings.image, running_image)),
        "ENTRY_MARK": MARK_TEXT,
        **team_environment(settings),
        "DATACENTER": settings.datacenter,
        "TRIAL_IP": "127.0.0.1",
    }
    return AclStep(_NAME, SCRIPTS / "apply_entries.sh", environment, {ENTRIES_FILE: entries_file(settings)})

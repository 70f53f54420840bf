"""The stack's config entries as an add-on."""

from consul_cluster.addons.base import AddOn
from consul_cluster.addons.config_entries import SCRIPTS
from consul_cluster.addons.config_entries.intention_warnings import intention_inquiry
from consul_cluster.addons.config_entries.stack_entries import ENTRIES_FILE, entries_file, unusable_entries
from consul_cluster.addons.gateways.gateway_entries import known_kinds
from consul_cluster.addons.team_rules.team_services import team_environment
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK_TEXT
from consul_cluster.basics.naming import Naming
from consul_cluster.changes.update import Update
from consul_cluster.consul.acl_tokens import STEP_REFUSED
from consul_cluster.contribution import STEP_FILES_DIR, AclStep, Contribution

# The servers have just accepted the ACLs, so only an election can delay the config entries.
_ENTRIES_SECONDS = 60


class ConfigEntries(AddOn):
    """The config entries that follow from the settings, also from those of the gateways and of peers."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the step that writes the entries, and what may be wrong with them."""
        return Contribution(
            problems=[*unusable_entries(naming, settings)],
            inquiries=[intention_inquiry(settings)],
            acl_steps=[entries_step(settings, update.confirmed.get("image", ""))],
        )


def entries_step(settings: Settings, running_image: str = "") -> AclStep:
    """Return the step of the ACL Job that writes the entries. It runs before an upgrade of the servers."""
    environment = {
        "ENTRIES": f"{STEP_FILES_DIR}/{ENTRIES_FILE}",
        "ENTRY_KINDS": ",".join(known_kinds(settings.image, running_image)),
        "ENTRY_MARK": MARK_TEXT,
        **team_environment(settings),
        "ENTRIES_TIMEOUT": str(_ENTRIES_SECONDS),
        "REFUSED": str(STEP_REFUSED),
        "DATACENTER": settings.datacenter,
        "TRIAL_IP": "127.0.0.1",
    }
    return AclStep(SCRIPTS / "apply_entries.sh", environment, {ENTRIES_FILE: entries_file(settings)})

"""What the add-ons hand to the core, and the core's pure results with it."""

from consul_cluster.addons.all_add_ons import AddOns
from consul_cluster.addons.monitoring.alerts import alert_rules
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.acl_tokens import all_tokens
from consul_cluster.resources.consul.merged_config import agent_configs, refused_configs
from consul_cluster.state.update import Update

_NAMING = Naming("consul", "consul")


def added(settings, update=None):
    return AddOns().contribute(_NAMING, settings, update or Update())


def tokens_of(settings):
    return all_tokens(_NAMING, settings, added(settings).tokens)


def configs_of(settings):
    contribution = added(settings)
    return agent_configs(_NAMING, settings, contribution.agent_config, contribution.server_defaults)


def config_problems(settings):
    return refused_configs(_NAMING, settings, added(settings).agent_config)


def alerts_of(settings, ca_expiry, naming=_NAMING):
    return alert_rules(naming, settings, ca_expiry, AddOns().contribute(naming, settings, Update()).alerts)

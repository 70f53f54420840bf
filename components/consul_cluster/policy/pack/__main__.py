"""The policy pack of the installed package. It has its own folder, in which Python looks for modules first."""

from consul_cluster.policy.rules import serve_rules

serve_rules()

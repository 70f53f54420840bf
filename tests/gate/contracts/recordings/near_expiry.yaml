# Consul 1.22.6, three servers and one client in namespace expiry, development settings, created by
# this project on its local Kubernetes on 24 November 2026. A pod in the namespace of monitoringNamespace read the metrics of
# each agent every 15 s over HTTPS, as Prometheus does. Only the metrics that alerts use are kept.
#
# certificateValidityHours is 2 and certificateRenewalHours is 1. Test this recording with the rules for the default of 720.
# After 6 min, the servers' own CA is configured to issue certificates for 1 h. 2 min later it gets a new key, and thereby
# a root certificate for 25 h.
interval: 15s
input_series:
  - series: 'consul_agent_tls_cert_expiry{namespace="expiry", pod="consul-0"}'
    values: '7189x58'
  - series: 'consul_agent_tls_cert_expiry{namespace="expiry", pod="consul-1"}'
    values: '7190x58'
  - series: 'consul_agent_tls_cert_expiry{namespace="expiry", pod="consul-2"}'
    values: '7188x58'
  - series: 'consul_agent_tls_cert_expiry{namespace="expiry", pod="consul-client-0"}'
    values: '259138x23 3539x34'
  - series: 'consul_autopilot_failure_tolerance{namespace="expiry", pod="consul-0"}'
    values: '1x2 0 1x48 0 1x4'
  - series: 'consul_autopilot_failure_tolerance{namespace="expiry", pod="consul-1"}'
    values: '1x2 0 1x54'
  - series: 'consul_autopilot_failure_tolerance{namespace="expiry", pod="consul-2"}'
    values: '1x2 0 1x48 0 1x4'
  - series: 'consul_mesh_active_root_ca_expiry{namespace="expiry", pod="consul-0"}'
    values: '315359936x2 NaN 315359840 NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN 89996x6 NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN'
  - series: 'consul_mesh_active_root_ca_expiry{namespace="expiry", pod="consul-1"}'
    values: 'NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN 315359520x5 NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN 89823x12 89622x3'
  - series: 'consul_mesh_active_root_ca_expiry{namespace="expiry", pod="consul-2"}'
    values: 'NaN NaN NaN NaN NaN 315359808x18 NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN 89896x4 NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN'
  - series: 'consul_server_isLeader{namespace="expiry", pod="consul-0"}'
    values: '1x4 0x25 1x5 0x21'
  - series: 'consul_server_isLeader{namespace="expiry", pod="consul-1"}'
    values: '0x24 1x5 0x10 1x16'
  - series: 'consul_server_isLeader{namespace="expiry", pod="consul-2"}'
    values: '0x5 1x18 0x12 1x3 0x16'
  - series: 'consul_server_isLeader{namespace="expiry", pod="consul-client-0"}'
    values: '0x58'
  - series: 'up{namespace="expiry", pod="consul-0"}'
    values: '1x58'
  - series: 'up{namespace="expiry", pod="consul-1"}'
    values: '1x58'
  - series: 'up{namespace="expiry", pod="consul-2"}'
    values: '1x58'
  - series: 'up{namespace="expiry", pod="consul-client-0"}'
    values: '1x58'

# Consul 1.22.6, three servers and one client in namespace nonvoter, development settings, created by
# this project on its local Kubernetes on 24 November 2026. A pod in the namespace of monitoringNamespace read the metrics of
# each agent every 15 s over HTTPS, as Prometheus does. Only the metrics that alerts use are kept.
#
# After 3 min, a NetworkPolicy blocks RPC between consul-0 and the other servers, but not gossip. consul-0 is killed and then
# removed from the Raft peers. It restarts repeatedly and never becomes a voter again.
interval: 15s
input_series:
  - series: 'consul_agent_tls_cert_expiry{namespace="nonvoter", pod="consul-0"}'
    values: '31535984x12 stale _x45'
  - series: 'consul_agent_tls_cert_expiry{namespace="nonvoter", pod="consul-1"}'
    values: '31535984x58'
  - series: 'consul_agent_tls_cert_expiry{namespace="nonvoter", pod="consul-2"}'
    values: '31535984x58'
  - series: 'consul_agent_tls_cert_expiry{namespace="nonvoter", pod="consul-client-0"}'
    values: '259139x58'
  - series: 'consul_autopilot_failure_tolerance{namespace="nonvoter", pod="consul-0"}'
    values: '1x2 0 1x1 0x2 1x3 stale _x45'
  - series: 'consul_autopilot_failure_tolerance{namespace="nonvoter", pod="consul-1"}'
    values: '1x5 0x2 1x4 0x44'
  - series: 'consul_autopilot_failure_tolerance{namespace="nonvoter", pod="consul-2"}'
    values: '1x2 0 1x1 0x2 1x4 0x44'
  - series: 'consul_mesh_active_root_ca_expiry{namespace="nonvoter", pod="consul-0"}'
    values: '315360000x2 315359840x1 NaN NaN NaN NaN NaN NaN NaN NaN stale _x45'
  - series: 'consul_mesh_active_root_ca_expiry{namespace="nonvoter", pod="consul-1"}'
    values: 'NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN 315359328x4 315359264x11 315359104 315359072x3'
  - series: 'consul_mesh_active_root_ca_expiry{namespace="nonvoter", pod="consul-2"}'
    values: 'NaN NaN NaN NaN NaN 315359808x2 315359776x28 NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN'
  - series: 'consul_server_isLeader{namespace="nonvoter", pod="consul-0"}'
    values: '1x4 0x7 stale _x45'
  - series: 'consul_server_isLeader{namespace="nonvoter", pod="consul-1"}'
    values: '0x37 1x20'
  - series: 'consul_server_isLeader{namespace="nonvoter", pod="consul-2"}'
    values: '0x5 1x30 0x21'
  - series: 'consul_server_isLeader{namespace="nonvoter", pod="consul-client-0"}'
    values: '0x58'
  - series: 'up{namespace="nonvoter", pod="consul-0"}'
    values: '1x12 0x45'
  - series: 'up{namespace="nonvoter", pod="consul-1"}'
    values: '1x58'
  - series: 'up{namespace="nonvoter", pod="consul-2"}'
    values: '1x58'
  - series: 'up{namespace="nonvoter", pod="consul-client-0"}'
    values: '1x58'

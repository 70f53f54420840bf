# Not a recording: an Envoy refuses a listener after 10 minutes. tests/full/mesh checks the metric's name.
interval: 1m
input_series:
  - series: envoy_listener_manager_lds_update_rejected{namespace="shop", pod="db-1"}
    values: 0x9 1x20
  - series: envoy_cluster_manager_cds_update_rejected{namespace="shop", pod="db-1"}
    values: 0x30
  - series: consul_server_isLeader{namespace="mesh", pod="consul-0"}
    values: 1x30
  - series: up{namespace="mesh", pod="consul-0"}
    values: 1x30
  - series: up{namespace="mesh", pod="consul-client-0"}
    values: 1x30
  - series: consul_sync_last_good_round_age_seconds{namespace="mesh", pod="a", sync="consul-mesh-sync", task="Readiness"}
    values: 9x30

# Not a recording: two namespaces use one name from minute 10 to 20. tests/full/offline/test_syncs.py checks the metric's name.
interval: 1m
input_series:
  - series: consul_health_service_query{namespace="east", pod="consul-0", service="name_in_several_namespaces"}
    values: _x10 0+4x10 40x4 stale
  - series: consul_health_service_query{namespace="east", pod="consul-0", service="web"}
    values: 0+100x30
  - series: consul_server_isLeader{namespace="east", pod="consul-0"}
    values: 1x30
  - series: up{namespace="east", pod="consul-0"}
    values: 1x30
  - series: consul_sync_last_good_round_age_seconds{namespace="east", pod="a", sync="consul-sync", task="Instances"}
    values: 9x30

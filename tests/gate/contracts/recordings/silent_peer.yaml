# Not a recording: the server restarts after 10 minutes, and the peer is silent from minute 20 to 40. Then the Prometheus Operator
# takes over the scraping. tests/gate/pods/test_peer_scripts.py checks the metric's name.
interval: 1m
input_series:
  - series: consul_health_service_query{namespace="east", pod="consul-0", service="peer_west_is_connected"}
    values: 0+12x9 stale _x1 0+12x8 96x4 stale
  - series: consul_health_service_query{namespace="east", pod="consul-0", service="consul", exported_service="peer_west_is_connected"}
    values: _x40 0+12x10
  - series: consul_health_service_query{namespace="east", pod="consul-0", service="web"}
    values: 0+100x50
  - series: consul_server_isLeader{namespace="east", pod="consul-0"}
    values: 1x50
  - series: up{namespace="east", pod="consul-0"}
    values: 1x50

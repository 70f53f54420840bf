# Not a recording: one pod of the sync is stuck from minute 5 on, and the other from minute 20 to 30. Both are gone from
# minute 40 to 50, and then come back without a good round. tests/full/mesh checks the metric's name and labels.
interval: 1m
input_series:
  - series: consul_sync_last_good_round_age_seconds{namespace="east", pod="a", sync="consul-sync", task="Instances"}
    values: 9x4 60+60x34 stale _x9 +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf
  - series: consul_sync_last_good_round_age_seconds{namespace="east", pod="b", sync="consul-sync", task="Instances"}
    values: 9x19 60+60x9 9x9 stale
  - series: consul_sync_last_good_round_age_seconds{namespace="east", pod="b", sync="consul-sync", task="Watch of Services"}
    values: 9x39 stale
  - series: consul_server_isLeader{namespace="east", pod="consul-0"}
    values: 1x60
  - series: up{namespace="east", pod="consul-0"}
    values: 1x60

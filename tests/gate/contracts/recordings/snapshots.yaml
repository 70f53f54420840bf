# Not a recording: what kube-state-metrics reports about a CronJob that last succeeded a minute after the start, and then fails.
interval: 1h
input_series:
  - series: kube_cronjob_created{namespace="snapshots", cronjob="consul-snapshot-test"}
    values: 0x60
  - series: kube_cronjob_status_last_successful_time{namespace="snapshots", cronjob="consul-snapshot-test"}
    values: _ 60x59
  - series: consul_server_isLeader{namespace="snapshots", pod="consul-0"}
    values: 1x60
  - series: up{namespace="snapshots", pod="consul-0"}
    values: 1x60

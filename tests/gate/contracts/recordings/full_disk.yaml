# Not a recording: what a kubelet reports about a server's disk of 1000 bytes that fills up by 50 bytes a minute, for 14 minutes.
interval: 1m
input_series:
  - series: kubelet_volume_stats_capacity_bytes{namespace="disks", persistentvolumeclaim="data-consul-0"}
    values: 1000x30
  - series: kubelet_volume_stats_available_bytes{namespace="disks", persistentvolumeclaim="data-consul-0"}
    values: 850-50x14 150x15
  - series: consul_server_isLeader{namespace="disks", pod="consul-0"}
    values: 1x30
  - series: up{namespace="disks", pod="consul-0"}
    values: 1x30

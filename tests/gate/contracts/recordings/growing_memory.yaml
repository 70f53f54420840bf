# Not a recording: a client whose need grows to 200 MB in 10 minutes, with a limit of 256Mi, and a server that needs 900 MB of 1Gi
# from the 20th minute on.
interval: 1m
input_series:
  - series: go_memstats_next_gc_bytes{namespace="memory", pod="consul-client-0"}
    values: 100000000+10000000x10 200000000x29
  - series: go_memstats_stack_inuse_bytes{namespace="memory", pod="consul-client-0"}
    values: 5000000x40
  - series: go_memstats_next_gc_bytes{namespace="memory", pod="consul-0"}
    values: 100000000x19 900000000x20
  - series: go_memstats_stack_inuse_bytes{namespace="memory", pod="consul-0"}
    values: 5000000x40
  - series: consul_server_isLeader{namespace="memory", pod="consul-0"}
    values: 1x40
  - series: up{namespace="memory", pod="consul-0"}
    values: 1x40
  - series: up{namespace="memory", pod="consul-client-0"}
    values: 1x40

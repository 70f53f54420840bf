# The rules for the services of examples/mesh/shop.yaml: docs/how-to/addons/team-rules.md
apiVersion: v1
kind: ConfigMap
metadata:
  name: rules
  labels: { consul-cluster/rules: "true" }
data:
  # web may call db.
  db-callers.json: |
    { "Kind": "service-intentions", "Name": "db", "Sources": [{ "Name": "web", "Action": "allow" }] }
  # A key may also have a list of entries.
  timeouts.json: |
    [
      { "Kind": "service-resolver", "Name": "db", "ConnectTimeout": "2s" },
      { "Kind": "service-defaults", "Name": "db", "LocalConnectTimeoutMs": 1000 }
    ]

# Print four lines about an instance: its client's node, the status of the application, the reason for maintenance, and what the
# checks have said. The status is empty until a check has run. The input is an answer of a client or of the catalog. With $node, only
# the checks of this node count.

def line: gsub("\\s+"; " ");
def is_maintenance: .CheckID | startswith("_service_maintenance:");

(.Checks? // .) | map(select($node == "" or .Node == $node)) | select(. != [])
| map(select(is_maintenance or (.CheckID | endswith(":sidecar")) | not)) as $own
| ($own | map(select(.Status != "passing"))) as $failing
| last.Node,
  if $failing == [] then "passing" else $failing | map(select(.Output != "").Status) | min // "" end,
  (map(select(is_maintenance).Notes | line) | first // ""),
  ($failing | map(.Output[:190] | select(. != "") | line) | join(" "))

# Print one Event for each ConfigMap. The input is the first line of team_changes.jq, and $refusals is the file of rules_sync.sh.

# Kubernetes deletes an Event after an hour. This number changes every 10 minutes, and the Event is then written again.
def period: now / 600 | floor | tostring;

# The prefix depends on which server has answered.
def reason: ltrimstr("rpc error making call: ") | .[:400];

def verdict($count):
    if . == [] then {type: "Normal", reason: "Applied", message: "Entries in effect: \($count)"}
    else {type: "Warning", reason: "Refused", message: (.[:10] + [.[10:] | select(. != []) | "and \(length) more"] | join("\n"))} end;

($refusals | split("\n") | map(split(" ") | select(. != []) | {key: .[0], value: (.[1:] | join(" ") | reason)}) | from_entries) as $reasons
| . as {$maps, $items, $removed} | $maps[] as $map
| ($items | map(select(.map == $map.name))) as $own
| [
    ($own[] | "\(.key): \(.problem // "Consul refuses \(.id): \($reasons[.id] | values)")"),
    # A deleted ConfigMap cannot show an Event, so report its remaining entries on all others.
    ($removed[] | select(.map == $map.name or $maps[.map] == null) | "the removed entry \(.id) stays until no other needs it: \($reasons[.id] | values)")
]
| verdict($own | length) + {
    metadata: {name: "consul-rules.\($map.uid)", annotations: {period: period}},
    involvedObject: ({apiVersion: "v1", kind: "ConfigMap"} + $map),
    source: {component: "consul-rules-sync"}
}

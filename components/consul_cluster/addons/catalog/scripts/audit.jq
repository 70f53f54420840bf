# Print the keys whose entries in the catalog a round has not verified, and whether a name is shared by accident, as in
# merged_names.py. The inputs are all nodes with their services and checks, and the file state.

input as $nodes | input as $state
| ([$nodes[] | select(.Node == env.NODE and (.PeerName // "") == "") | .Services[]?, .Checks[]?] | by_key | map_values(version)) as $live
| {
    unverified: ($live + $state | keys | map(select($live[.] != $state[.].verified))),
    merged: ([$nodes[] | select((.PeerName // "") == "").Services[]? | select((.Kind // "") == "")
            | [.Service, (.Meta["k8s-namespace"] | values)] | select(length > 1)]
        | unique | group_by(.[0]) | any((length > 1 or (.[0][0] | is_external)) and map(.[1]) - (.[0][0] | owners // []) != []))
}

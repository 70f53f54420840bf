# End the stack's peerings that are no longer declared. Write the declared prepared queries, and delete the stack's others. Idempotent.
#   PEERING, PEERS  on or off, and the names of the declared peers
#   QUERIES  a file with the queries; missing if there is none
#   ENTRY_MARK  the KEY=VALUE that marks the stack's peerings and queries
#   MANAGEMENT_DIR  the management tokens
#   STEP_TIMEOUT  how long to try
#   REFUSED  the exit code if a query of somebody else has a declared name
set -u
. library.sh

end_peerings() {
    local changes
    [ "$PEERING" = on ] || return 0
    changes=$(ask peerings '.[]? | select(any(.Meta // {} | to_entries[]; "\(.key)=\(.value)" == env.ENTRY_MARK)).Name
        | select(IN(env.PEERS | split(" ")[]) | not) | "DELETE peering/\(.)"') && send_each "$changes"
}

write_queries() {
    local declared=/dev/null found
    [ ! -e "$QUERIES" ] || declared=$QUERIES
    found=$(ask query --slurpfile declared "$declared" '
        def ids: map({(.Name | ascii_downcase): .ID}) | add // {};
        def is_own: any(.Service.IgnoreCheckIDs[]?; . == env.ENTRY_MARK);
        (map(select(is_own)) | ids) as $own | (map(select(is_own | not)) | ids) as $foreign
        | {taken: [$declared[].Name | select($foreign[.])],
           changes: [($declared[] | if $own[.Name] then "PUT query/\($own[.Name]) \(.)" else "POST query \(.)" end),
                     "DELETE query/\($own | del(.[$declared[].Name])[])"]}') || return 1
    if holds "$found" '.taken != []'; then
        echo "Consul already has prepared queries with these names, and this stack did not write them:" \
            "$(pick "$found" '.taken[:10] | join(" ")')"
        echo "Remove them from the setting failover, or delete them in Consul: docs/how-to/addons/peering.md, Failover"
        return "$REFUSED"
    fi
    send_each "$(pick "$found" '.changes[]')"
}

write_all() { choose_management_token && end_peerings && write_queries; }

main() { retry "$STEP_TIMEOUT" "The peerings and prepared queries are not in place" write_all; }

main

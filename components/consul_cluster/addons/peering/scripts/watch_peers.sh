# Report each peer that is connected. Make the imported instances of the others critical. Consul writes their true status when the
# peer connects again: docs/adr/0042-peering.md.
#   PEERS  their names
#   HEARTBEAT_SECONDS  for how long a heartbeat shows that a peer is connected
#   TIMEOUT  after how many seconds of silence instances become critical; never if it is 0
#   WORK  a directory, in which the file PEER.STATE has the time at which the state began
set -u
. library.sh

# Consul ends its import within this time after a peer connects. If a check then has the note, this program changed it after the import.
IMPORT_SECONDS=30

# `change PEER STATE`: with `silent`, make the checks critical; with `connected`, take that back. A transaction may have 128 operations,
# and fails if Consul has changed one of its checks meanwhile.
change() {
    local changes
    changes=$(ask "internal/ui/nodes?filter=PeerName==%22$1%22" --arg state "$2" --arg note "The peer is silent. Its last status was " '
        [.[].Checks[]? | {Node, CheckID, Name, ServiceID, ServiceName, PeerName, ModifyIndex}
            + if $state == "silent" then select(.Status != "critical") | {Status: "critical", Output: ($note + .Status)}
              else .Output | select(startswith($note)) | {Status: ltrimstr($note)} end
         | {Check: {Verb: "cas", Check: .}}]
        | "PUT txn \(range(0; length; 100) as $first | .[$first:$first + 100])"') && send_each "$changes" || return
    [ -z "$changes" ] || echo "Changed the status of instances of $1, which is $2"
}

# Print the name and the state of each peer: connected or silent; or unknown, without a peering or without a leader. Consul can call a
# working peering FAILING, so a recent heartbeat counts too.
states() {
    pick "$(call peerings 2>/dev/null || echo '[]')" "$EPOCH"'
        (env.PEERS | split(" ")[]) as $peer | first(.[]? | select(.Name == $peer)) // null
        | if . == null then "unknown"
          elif .State == "ACTIVE"
            or any(.StreamStatus.LastHeartbeat | values; now - epoch < (env.HEARTBEAT_SECONDS | tonumber)) then "connected"
          else "silent" end | "\($peer) \(.)"'
}

# `react PEER STATE`
react() {
    local seconds
    [ -e "$1.$2" ] || { rm -f "$1".*; now >"$1.$2"; echo "The peer $1 is $2"; }
    # Consul's metrics count the lookups of each name. The alert ConsulPeerSilent uses this one.
    [ "$2" != connected ] || call "health/service/peer_$1_is_connected" >/dev/null
    [ "$TIMEOUT" != 0 ] || return 0
    seconds=$(($(now) - $(cat "$1.$2")))
    case $2 in
    silent) [ "$seconds" -lt "$TIMEOUT" ] || change "$1" "$2" ;;
    connected) [ "$seconds" -lt "$IMPORT_SECONDS" ] || [ -e "$1.done" ] || { change "$1" "$2" && touch "$1.done"; } ;;
    esac
}

main() {
    local peer state
    cd "$WORK" || return
    trap exit TERM
    while :; do
        states | while read -r peer state; do react "$peer" "$state"; done
        pause 5
    done
}

main

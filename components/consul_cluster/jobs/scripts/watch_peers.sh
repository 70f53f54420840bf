# Report each of $PEERS that is connected. Make the imported instances of the others critical after $TIMEOUT s, unless that is 0.
# Consul writes their true status when the peer connects again: docs/adr/0042-peering.md. management_token.sh comes before this file.
set -u

NOTE="The peer is silent. Its last status was"

# Consul ends its import within this time after a peer connects. If a check then has the note, this script changed it after the import.
IMPORT_SECONDS=30

# `changes STATE`: read Consul's nodes, and print transactions, one in a line. With `silent` they make checks critical, with `connected`
# they take that back. Each fails if Consul has changed one of its checks meanwhile. A transaction may have 128 operations.
changes() {
    awk -F '"' -v state="$1" -v note="$NOTE" '
        /^        "/ { section = $2 }
        section != "Checks" { next }
        /^            [{]/ { fields = "" }
        /^                "(Node|CheckID|Name|ServiceID|ServiceName|PeerName)"/ { fields = fields $0 }
        /^                "Status"/ { status = $4 }
        /^                "Output"/ { last = index($4, note) == 1 ? substr($4, length(note) + 2) : "" }
        /^                "ModifyIndex"/ && (state == "silent" ? status != "critical" : last != "") {
            new = state == "silent" ? "critical\",\"Output\":\"" note " " status : last
            printf "%s{\"Check\":{\"Verb\":\"cas\",\"Check\":{%s\"Status\":\"%s\",%s}}}", (count % 100 ? "," : "["), fields, new, $0
            if (++count % 100 == 0) print "]"
        }
        END { if (count % 100) print "]" }'
}

# `change PEER STATE`
change() {
    call_servers "internal/ui/nodes?pretty&filter=PeerName==%22$1%22" --fail --output nodes || return
    changes "$2" <nodes | while read -r transaction; do
        call_servers txn --fail --output /dev/null --request PUT --data "$transaction" || exit
        echo "Changed the status of instances of $1, which is $2"
    done
}

# `state_of PEER`: print connected or silent; or unknown, without a peering or without a leader. Consul can call a working peering
# FAILING, so a recent heartbeat counts too.
state_of() {
    recent=$(date -u -d "@$(($(date -u +%s) - HEARTBEAT_SECONDS))" +%FT%T)
    printf %s "$peerings" | awk -F '"' -v peer="$1" -v recent="$recent" '
        /^        "Name"/ { name = $4 }
        name != peer { next }
        /^        "State"/ { state = $4 == "ACTIVE" ? "connected" : "silent" }
        /^            "LastHeartbeat"/ && $4 > recent { state = "connected" }
        END { print state ? state : "unknown" }'
}

# `look PEER`: the file PEER.STATE has the time at which the state began.
look() {
    state=$(state_of "$1")
    [ -e "$1.$state" ] || { rm -f "$1".*; date +%s >"$1.$state"; echo "The peer $1 is $state"; }
    # Consul's metrics count the lookups of each name. The alert ConsulPeerSilent uses this one.
    [ "$state" != connected ] || call_servers "health/service/peer_$1_is_connected" --output /dev/null
    [ "$TIMEOUT" != 0 ] || return 0
    seconds=$(($(date +%s) - $(cat "$1.$state")))
    case $state in
    silent) [ "$seconds" -lt "$TIMEOUT" ] || change "$1" "$state" ;;
    connected) [ "$seconds" -lt "$IMPORT_SECONDS" ] || [ -e "$1.done" ] || { change "$1" "$state" && touch "$1.done"; } ;;
    esac
}

cd "$WORK" || exit
trap exit TERM
while :; do
    peerings=$(call_servers "peerings?pretty" --fail 2>/dev/null)
    for peer in $PEERS; do look "$peer"; done
    sleep 5 &
    wait $!
done

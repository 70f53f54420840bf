# Wait until the cluster matches the declaration, every agent serves its current certificate and uses its current token, and the
# members have the declared gossip keys. Steps and invariants: agents/README.md.
#   SERVERS, CLIENTS, OUTSIDE_AGENTS  the names of the servers, the number of a StatefulSet's clients, the names of other agents
#   SERVER_SERVICE, SERVER_PORTS, CLIENT_SERVICE, CLIENT_PORTS, HTTPS_PORT  where the agents serve TLS
#   CERTIFICATE_UNIT, or SERVER_VALIDITY and CLIENT_VALIDITY  how to recognize the current certificates
#   GENERATION_META, TOKEN_GENERATION  the key and the value in the metadata of an agent that has the current tokens
#   KEYRING, GOSSIP_FINGERPRINTS  the declared gossip keys, the primary key first
#   CHANGE_STARTED, ROLLOUT_SECONDS  when this change began, and for how long the update may have waited for the agents
#   TIMEOUT, RELOAD_TIMEOUT  how long to wait for the cluster while no certificate has expired, and for each of the others
set -u
. library.sh

# How many seconds a wait lasts before the first look at UDP, and between two looks. A look takes 5 s if UDP works.
UDP_PATIENCE=10
UDP_PAUSE=30

# The exit code with which a command ends `wait_until_silent`. Neither jq nor curl has it.
REFUSED=200

# Print a JSON list of the agents that are declared or members. Their `kind` is declared, outside, removed (from the StatefulSet),
# daemon (a DaemonSet has any number) or foreign. Pulumi deletes the clients of the previous clientKind only after this check.
agents() {
    ask agent/members --arg prefix "${CLIENT_SERVICE%%.*}-" '
        [({type: "server", name: (env.SERVERS | split(" ")[])}, {type: "client", name: "\($prefix)\(range(env.CLIENTS | tonumber))"}
            | .kind = "declared"),
         {type: "client", name: (env.OUTSIDE_AGENTS // "" | split(" ")[]), kind: "outside"},
         (.[] | {type: (if .Tags.role == "consul" then "server" else "client" end), name: .Name, alive: (.Status == 1),
            failed: (.Status == 4), address: (.Addr | if contains(":") then "[\(.)]" else . end)})]
        | group_by(.type, .name)
        | map(add | .kind //= if .type == "server" or (.name | startswith($prefix) | not) then "foreign"
            elif .name | test("^\($prefix)[0-9]{1,4}$") then "removed" else "daemon" end)'
}

# `dismiss_clients AGENTS`: the clients of a StatefulSet stop without leaving. Remove those that are no longer declared and no longer
# answer from gossip, and from the catalog, where they would stay for half a minute.
dismiss_clients() {
    local name address body
    pick "$1" '.[] | select(.kind == "removed" and (.alive or .failed)) | "\(.name) \(.address) \({Node: .name})"' |
        while read -r name address body; do
            request "https://$CLIENT_SERVICE:$HTTPS_PORT/" --connect-to "::$address:" --max-time 3 >/dev/null 2>&1 ||
                { send PUT catalog/deregister "$body" && consul force-leave "$name"; }
        done
}

problems() {
    local found said
    # With as many voters as min-quorum, autopilot takes the vote of no server that is away. Consul reads it from its configuration
    # only when the cluster bootstraps. The pre-flight check reads it, and sets the other value while servers leave.
    said=$(consul operator autopilot set-config -min-quorum="$(server_count)" -server-stabilization-time=10s 2>&1) ||
        { echo "$said"; return; }
    found=$(agents) || return
    dismiss_clients "$found"
    pick "$found" '.[] | "\(.type):\(.name) is not "
        + if .kind == "declared" and (.alive | not) then "alive" elif .kind == "foreign" and .alive then "expected" else empty end'
    ask operator/raft/configuration '.Servers | (env.SERVERS | split(" ")) as $declared
        | (select(any(.Leader) | not) | "Raft has no leader"),
          "server:\(($declared - map(select(.Voter).Node))[]) is not a voter",
          (select(length != ($declared | length)) | "The peers in Raft are not the declared servers: \(map(.Node) | join(" "))")'
}

# `each_agent CHECK`: run `CHECK TYPE HOST [ADDRESS]` for each agent in Kubernetes, up to five lines of output. DNS knows only
# the declared agents.
each_agent() {
    local found type host address
    found=$(agents) || return
    pick "$found" 'sort_by(.type != "server")[] | select(.kind == "declared" or .alive and (.kind | IN("removed", "daemon")))
        | "\(.type) \(.name).\(env[.type + "_service" | ascii_upcase]) \(if .kind == "declared" then "" else .address end)"' |
        while read -r type host address; do "$1" "$type" "$host" "$address"; done 2>&1 | head -n 5
}

# Print each port without the current certificate. Compare what every version of curl with OpenSSL prints.
old_certificate() {
    local expected ports port said found
    case $1 in
    server) expected=${CERTIFICATE_UNIT-$SERVER_VALIDITY} ports=$SERVER_PORTS ;;
    client) expected=${CERTIFICATE_UNIT-$CLIENT_VALIDITY} ports=$CLIENT_PORTS ;;
    esac
    for port in $ports; do
        # Only the handshake matters. The request fails at the RPC port, which accepts no ALPN, and at the gRPC port, which requires it.
        said=$(curl --verbose --silent --show-error --no-alpn --max-time 3 --cacert "$CONSUL_CACERT" \
            --connect-to "::$3:" --output /dev/null "https://$2:$port/" 2>&1)
        if [ "${CERTIFICATE_UNIT-}" ]; then
            found=$(echo "$said" | sed -n 's/.* subject: //p' | sed 's/.*OU *= *\(trusts CA [0-9a-z ]*[0-9]\).*/\1/')
        else
            found=$(echo "$said" | grep -Eo '(start|expire) date: .*')
        fi
        case $found in
        "$expected") ;;
        ?*) echo "$2:$port: another certificate, $(one_line "$found")" ;;
        *) echo "$2:$port: $(echo "$said" | grep '^curl: ')" ;;
        esac
    done
}

# `in_meta HOST ADDRESS FILTER`: run jq on the metadata of an agent's node, with its $name. `DebugConfig.NodeMeta` would have the values
# with which it started.
in_meta() {
    local said
    said=$(request "https://$1:$HTTPS_PORT/v1/agent/self" --connect-to "::$2:" --max-time 3 2>&1) ||
        { echo "${1%%.*}: $(one_line "$said")"; return; }
    pick "$said" --arg name "${1%%.*}" ".Meta | $3"
}

# Print the agent unless it has loaded the current tokens.
old_tokens() {
    in_meta "$2" "$3" '.[env.GENERATION_META] | select(. != env.TOKEN_GENERATION)
        | "\($name) uses tokens of the generation \(. // "unknown")"'
}

# Print the agent if this change has started its pod, and the container has restarted: restart_options in library.sh. The check may run
# again months later, so the first crash must be soon after the pod's start, and the last one must be recent.
crash() {
    in_meta "$2" "$3" '.restarted // empty | split(",") | map(tonumber) as [$first, $second, $last]
        | select($first >= (env.CHANGE_STARTED | fromdate) and ([$second - $first, now - $last] | max) < (env.ROLLOUT_SECONDS | tonumber))
        | "\($name) has crashed, and started again \(now - $last | floor) s ago"'
}

# Print the agents that do not answer. If one has crashed, say what to do, and return $REFUSED.
refuse_crashes() {
    local found
    found=$(each_agent crash)
    case $found in *" has crashed, "*) ;; *) echo "$found"; return ;; esac
    printf '%s\n' "$found" "kubectl logs --previous POD shows why. Roll back the change, and run pulumi up." \
        "If the crash had another cause, keep the change: delete the pod or wait for $((ROLLOUT_SECONDS / 60)) minutes, then run pulumi up."
    return "$REFUSED"
}

# Unless the members have exactly the declared gossip keys, print what is missing, and take the next step. Every member can read the
# messages of every other at each step: install a key before any member uses it, and remove a key after no member uses it.
rotate_keys() {
    local pool found expected away method key state
    # The kubelet may take some time to notice that the Secret has changed.
    file_has_declared_keys || { echo "$KEYRING does not have the declared keys yet"; return; }
    pool=$(member_keys) && found=$(agents) || return
    expected=$(pick "$found" 'map(select(.kind == "declared" or .alive and .kind != "foreign")) | length')
    pick "$pool" --argjson expected "$expected" '.NumNodes | select(. != $expected)
        | "\(.) members have answered, and there should be \($expected)"' | grep . && return
    away=$(pick "$found" 'map(select(.kind == "outside" and (.alive | not)).name) | join(" ")')
    pick "$pool" --slurpfile wanted "$KEYRING" '. as $pool | $wanted[0] | first(
        (.[] | select($pool.Keys[.] != $pool.NumNodes) | "POST \(.) installed on"),
        (.[0] | select($pool.PrimaryKeys[.] != $pool.NumNodes) | "PUT \(.) the primary key of"),
        "DELETE \((($pool.Keys | keys) - .)[]) removed from")' | while read -r method key state; do
        # An agent that was away would keep the old keys, and could not join any more.
        [ -z "$away" ] ||
            fail "The gossip keys cannot change while these agents are down. Start them, or remove them from outsideAgents: $away"
        send "$method" "$KEYRING_PATH" "$(echo "$key" | jq --raw-input '{Key: .}')" --max-time 30
        echo "The gossip key with the fingerprint $(fingerprint "$key") is not $state every member"
    done
}

# `wait_until_silent SECONDS MESSAGE COMMAND…`: wait until the command prints nothing; or fail with the end of its output.
wait_until_silent() {
    local seconds="$1" message="$2" started deadline udp_due found status named=''
    shift 2
    started=$(now) deadline=$((started + seconds)) udp_due=$((started + UDP_PATIENCE))
    while found=$("$@" 2>&1); status=$?; [ "$found" ]; do
        [ "$status" != "$REFUSED" ] || fail "$found"
        # This update has renewed the certificates. After the agents have reloaded them, they get the whole time to recover.
        [ "$1" != problems ] || ! expired "$found" || [ "$(now)" -ge $((started + RELOAD_TIMEOUT)) ] || deadline=$(($(now) + seconds))
        [ "$(now)" -lt "$deadline" ] || fail "$message after $(($(now) - started)) s:" "$(echo "$found" | tail -n 20)"
        [ "$named" ] || ! say_why "$started" "$message: $found" || named=yes
        # Without UDP, members learn of each other late, and do not report their keys.
        if [ "$(now)" -ge "$udp_due" ]; then
            ! udp_is_closed || fail "$message:" "$(echo "$found" | tail -n 5)"
            udp_due=$(($(now) + UDP_PAUSE))
        fi
        sleep 1
    done
}

main() {
    wait_until_silent "$TIMEOUT" "The cluster is not healthy" problems
    wait_until_silent "$RELOAD_TIMEOUT" "Not every agent serves its current certificate" each_agent old_certificate
    [ -z "${CONSUL_HTTP_TOKEN_FILE-}" ] ||
        wait_until_silent "$RELOAD_TIMEOUT" "Not every agent uses its current token" each_agent old_tokens
    wait_until_silent "$RELOAD_TIMEOUT" "The members do not have the gossip keys of the setting gossipKeys" rotate_keys
    wait_until_silent "$TIMEOUT" "Not every agent answers" refuse_crashes
    echo "The cluster is healthy"
}

main

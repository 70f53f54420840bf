# Succeed if the running cluster is ready for a change that restarts or removes servers, or changes the gossip keys. Then make the
# servers that are not declared leave Raft. Steps, exceptions and invariants: agents/README.md, The pre-flight check.
#   $1  `servers` or `keys`, to only print why the servers or the gossip keys are not ready
#   SERVERS, EVERY_SERVER  the names of the declared servers, and of all that a cluster can have
#   SERVER_SERVICE, HTTPS_PORT  the Service that lists their pods
#   MANAGEMENT_DIR  the tokens, if ACLs are enabled
#   KEYRING, GOSSIP_FINGERPRINTS  the keys that pods get today, and the declared ones, the primary key first
#   OLDEST_SOURCE  the oldest Consul that can be upgraded to this image in one step
#   SERVER_MEMORY, CLIENT_MEMORY, NEED_METRICS  the declared limits in bytes, if any, and the metrics whose sum an agent needs
#   CLIENT_SERVICE  the Service that lists the clients
#   STUCK_FILE  why servers will not come back, if Kubernetes knows: update/hooks/stuck_servers.py
#   ALLOW_DEGRADED, STARTS_OVER  true or false
#   TIMEOUT, RELOAD_TIMEOUT, ELECTION_SECONDS  how long to wait for the servers, for renewed certificates, and for a leader
set -u
. library.sh

# A server that has left starts again, as a non-voter. Autopilot lets it vote after this many seconds of stable health;
# its pod must be gone before. But autopilot ignores this time while it has watched the servers for less than this time
# (ServerStabilizationTime in types.go of github.com/hashicorp/raft-autopilot), so $LEADER_AGE is more.
STABILIZATION=60
LEADER_AGE=75

# Autopilot looks at the servers every 2 s (ServerHealthInterval in agent/consul/config.go of Consul). If it has not seen
# a server away, the server votes again at autopilot's next reconciliation, which is every 10 s (AutopilotInterval).
RECONCILED=12

# The next restart of a rolling update comes within this many seconds of the last one, unless a server is watched. Further looks
# would not notice a watched server either.
SETTLED=10

# The exit code with which a command ends `retry`.
REFUSED=3

# `url_of SERVER`: the DNS name of a pod exists while the pod has an address. A call of a server's own Service would not tell a pod
# that does not exist from one that does not answer: NetworkPolicies drop it.
url_of() { echo "https://$1.$SERVER_SERVICE:$HTTPS_PORT"; }

# `peers_at URL [OPTION…]`: print the servers in Raft that a server knows. This works without a leader.
peers_at() (
    CONSUL_HTTP_ADDR=$1 CONSUL_HTTP_TOKEN_FILE=''
    shift
    call status/peers --max-time 3 "$@"
)

# `look_at SERVER`: print `member of N` if the server belongs to a cluster of N servers, `new` if it never did, `down` if its pod runs
# no agent, `none` if it has no pod, or else what went wrong.
look_at() {
    local said domain
    if said=$(peers_at "$(url_of "$1")" 2>&1); then
        pick "$said" 'if length == 0 then "new" else "member of \(length)" end'
        return
    fi
    # Unlike curl, `consul` tells a name that does not exist from a DNS server that fails or refuses. It gets the absolute name:
    # a relative one would also go to the upstream DNS server, which may fail.
    domain=$(sed -n 's/^search [^ .]*\.svc\(\.[^ ]*[^ .]\).*/\1./p' /etc/resolv.conf 2>/dev/null)
    case $(timeout 3 consul operator raft list-peers -http-addr="https://$1.$SERVER_SERVICE$domain:$HTTPS_PORT" 2>&1) in
    *": no such host"*)
        # DNS also knows no pod if the Service that lists them is missing.
        peers_at "https://$1.${SERVER_SERVICE#*.}:$HTTPS_PORT" --connect-timeout 1 >/dev/null 2>&1 &&
            echo "runs, but the Service ${SERVER_SERVICE%%.*} does not list it (pulumi up creates it again)" || echo none
        ;;
    *":$HTTPS_PORT: connect: connection refused"*) echo down ;;
    *) echo "does not answer: $said" | head -n 1 ;;
    esac
}

# Print a line for each server: its name, and what `look_at` says. The other functions call these lines SEEN.
look_at_all() {
    local server
    { for server in $EVERY_SERVER; do echo "$server $(look_at "$server")" & done; wait; } | sort
}

# `use_member SEEN`: let all calls go to the first server that belongs to a cluster. Fail if there is none.
use_member() {
    local member
    member=$(echo "$1" | grep -m 1 ' member of [0-9]*$') && CONSUL_HTTP_ADDR=$(url_of "${member%% *}")
}

# Print how many servers were declared when the health check last ran; 0 if it never did. It stores the number, which is odd, as
# MinQuorum. Earlier versions stored the majority: 2 of 3, 4 of 7, and 3 of 5, which is taken for 3 until the health check runs
# again. A server knows MinQuorum without a leader, unless it has restarted since.
declared_before() { ask "operator/autopilot/configuration?stale" '.MinQuorum | if . > 0 and . % 2 == 0 then 2 * . - 1 else . end'; }

# `unready_servers SEEN`: print each declared server that is not a healthy voter, and each voter that is unknown. Print nothing if
# there is no cluster. Autopilot may need half a minute to find out that a server is dead, so SEEN counts too.
unready_servers() {
    local before found
    use_member "$1" || { echo "$1" | grep -Ev ' (none|down|new)$'; return 0; }
    before=$(declared_before 2>&1) || { echo "$before"; return; }
    found=$(raft_servers 2>&1) || { echo "$found"; echo "$1" | grep -v ' none$'; return 0; }
    pick "$found" --arg seen "$1" --argjson before "$before" '
        def role: (if .healthy then "" else "unhealthy " end) + if .leads then "leader" elif .votes then "voter" else "non-voter" end;
        def is_added: $before > 0 and (split("-") | last | tonumber) >= $before;
        ([$seen | split("\n")[] | capture("(?<key>[^ ]+) (?<value>.*)")] | from_entries) as $seen
        | ((env.SERVERS | split(" ")[]) as $name | (map(select(.name == $name)) | max_by(.votes)) as $server
            | select(if $server.votes then ($server.healthy and ($seen[$name] | startswith("member of "))) else ($name | is_added) end | not)
            | "\($name) is not a healthy voter (in Raft: \(($server | values | role) // "no"); asked itself: \($seen[$name]))"),
          (.[] | select(.name == "unknown" and .votes) | "The leader knows no name of the \(role) \(.id)")'
}

# `restarts_first UNREADY`: succeed if only the last declared server is not ready, its pod runs no agent or has had a crash, and the
# number of servers stays the same. A rolling update begins with this server and waits for its vote, so the update may repair it.
restarts_first() {
    local last="${SERVERS##* }"
    case $1 in
    "$last is not "*"asked itself: down)") ;;
    "$last is not "*"asked itself: member of "*)
        holds "$(request "$(url_of "$last")/v1/agent/self" --max-time 3 2>/dev/null)" '.Meta | has("restarted")' || return
        ;;
    *) return 1 ;;
    esac
    [ "$(echo "$1" | wc -l)" = 1 ] && [ "$(declared_before)" = "$(server_count)" ]
}

# Succeed if autopilot has seen no server come back, and no new leader, for $SETTLED s. A time that it does not know is in the year 1.
is_settled() {
    holds "$(raft_servers 2>/dev/null)" --argjson limit $(($(now) - SETTLED)) "$EPOCH"'all(.[].stableSince; . > "2" and epoch <= $limit)'
}

# `refuse_servers UNREADY`
refuse_servers() {
    echo "Not every server is a healthy voter, so no server may be restarted or removed. No server was changed."
    echo "$1"
    case $1 in
    *"Resolving timed out"* | *"Could not resolve host"*)
        fail "Pods of this cluster cannot resolve names. Their DNS server: $(grep nameserver /etc/resolv.conf)" \
            "Check that it answers. If dnsAddresses is set, it must allow this server:" \
            "docs/how-to/platform.md, Limit the DNS servers."
        ;;
    *"asked itself: none)"*)
        echo '"asked itself: none": the server has no running pod.' \
            'kubectl describe pod says why, for example that no node has enough memory.'
        ;;
    esac
    fail "Bring these servers back and run pulumi up again; or, if this update is the repair, set allowDegraded to true for it."
}

# `unready_keys COUNTS`: print why a new pod with the declared keys and the running members could not read each other's messages.
unready_keys() {
    local primary="${GOSSIP_FINGERPRINTS%% *}" key all using
    echo "$1" | grep -q "^$primary \([0-9]*\) \1 " ||
        echo "Not every member has the key with the fingerprint $primary, which would become the primary key"
    echo "$1" | while read -r key all _ using; do
        [ "$using" = 0 ] || among "$key" "$GOSSIP_FINGERPRINTS" ||
            echo "$using of $all members use the key with the fingerprint $key, which gossipKeys does not list"
    done
}

# Print the name and the address of each client in Kubernetes that gossip takes for alive.
living_clients() {
    ask agent/members --arg prefix "${CLIENT_SERVICE%%.*}-" '.[] | select(.Status == 1 and (.Name | startswith($prefix))) | "\(.Name) \(.Addr)"'
}

# Succeed if the pod of such a client refuses connections (7): a client that crashes again and again stays a member that never answers.
client_is_down() {
    local address deadline=$(($(now) + TIMEOUT))
    for address in $(living_clients 2>/dev/null | cut -d ' ' -f 2); do
        [ "$(now)" -le "$deadline" ] || break
        curl --silent --noproxy '*' --max-time 1 --output /dev/null "http://$(bracketed "$address"):$HTTPS_PORT/"
        [ $? != 7 ] || return 0
    done
    return 1
}

# Print what `key_counts` prints; nothing if the keys stay and a client is down, because the update may be its repair. Members answer by
# UDP, so do not try again if that is closed.
key_counts_or_refuse() {
    local said
    said=$(key_counts 2>&1) && { echo "$said"; return; }
    [ "${CLIENT_SERVICE-}" ] && file_has_declared_keys && client_is_down && return
    echo "$said"
    ! udp_is_closed || return "$REFUSED"
    return 1
}

check_keys() {
    local counts found
    if ! counts=$(retry "$TIMEOUT" "Not every member has told its gossip keys" key_counts_or_refuse); then
        [ "$ALLOW_DEGRADED" = true ] || exit 1
        echo "allowDegraded is true, so the update goes on."
    elif [ "$counts" ] && found=$(unready_keys "$counts" | grep .); then
        fail "The members are not ready for the gossip keys of the setting gossipKeys. Their keys have not changed." "$found" \
            "If gossipKeys has changed, set it back and run pulumi up." \
            "See docs/how-to/operations/rotate.md, Rotate the gossip key."
    fi
}

# `check_version SERVERS`: a minority may be newer than this image, so that a failed upgrade can be taken back.
check_version() {
    local said
    said=$(pick "$1" --arg own "$(pick "$(consul version -format=json)" .Version)" '
        def number: [scan("[0-9]+") | tonumber][:3];
        (map(.version | select(. != "")) | sort_by(number)) as $all | ($all | map(select(number > ($own | number)))) as $newer
        | if $all == [] then "Autopilot does not say which versions of Consul the servers run"
          elif ($all[0] | number) < (env.OLDEST_SOURCE | number) then
            "Consul \($all[0]) runs. It cannot be upgraded to \($own) in one step: set image to a version between them."
          elif ($newer | length) * 2 > ($all | length) then
            "\($newer | length) of \($all | length) servers run Consul \($all[-1]), and \($own) may not be able to read their data: "
            + "set image to \($all[-1])."
          else empty end') && [ -z "$said" ] || fail "$said"
}

# `short_of_memory NAME SETTING LIMIT URL [OPTION…]`: print the agent if it needs more than the limit.
short_of_memory() {
    local name="$1" setting="$2" limit="$3" url="$4"
    shift 4
    request "$url/v1/agent/metrics?format=prometheus" --max-time 3 "$@" 2>/dev/null | grep -E "^($NEED_METRICS) " | cut -d ' ' -f 2 |
        jq --slurp --raw-output --arg name "$name" --arg setting "$setting" --argjson limit "$limit" 'add // 0 | select(. > $limit)
            | "\($name) needs \(. / 1048576 | ceil)Mi, and limits.memory in \($setting) is \($limit / 1048576 | floor)Mi"'
}

# Print each agent that answers, and needs more memory than it would get. Many clients are asked for at most $TIMEOUT s.
agents_short_of_memory() {
    local name address deadline=$(($(now) + TIMEOUT))
    for name in ${SERVER_MEMORY:+$SERVERS}; do short_of_memory "$name" serverResources "$SERVER_MEMORY" "$(url_of "$name")"; done
    [ -z "${CLIENT_MEMORY-}" ] || living_clients |
        while read -r name address && [ "$(now)" -lt "$deadline" ]; do
            short_of_memory "$name" clientResources "$CLIENT_MEMORY" "https://$name.$CLIENT_SERVICE:$HTTPS_PORT" \
                --connect-to "::$(bracketed "$address"):"
        done
}

check_memory() {
    local found
    found=$(agents_short_of_memory | head -n 7 | grep .) || return 0
    [ "$ALLOW_DEGRADED" = true ] || fail "A memory limit is below what the agents need. No agent was changed." "$found" \
        "Raise the limit to at least a third more than the need: docs/reference/capacity.md."
    printf '%s\n' "allowDegraded is true, so the update goes on although a memory limit is below what the agents need:" "$found"
}

elected() { retry "$ELECTION_SECONDS" "There is no leader" raft_servers; }
configure() { timeout 15 consul operator autopilot set-config "$1" >/dev/null || fail "Autopilot's configuration could not be changed"; }

# `leaving SERVERS`: print the voters that are to go: those that are not healthy first, then the highest ordinal.
leaving() {
    pick "$1" 'map(select(.votes and (.name | IN("unknown", (env.SERVERS | split(" ")[])) | not)))
        | sort_by((.healthy | not), .name) | reverse[].name'
}

# `may_leave SERVER`: succeed if the healthy servers that remain are a majority of the voters that remain, and another one leads.
may_leave() {
    local found voters name healthy=0 successor=''
    found=$(raft_servers) || return
    voters=$(pick "$found" --arg name "$1" 'map(select(.votes and .name != $name)) | sort_by(.name)')
    for name in $(pick "$voters" '.[] | select(.healthy).name'); do
        ! look_at "$name" | grep -q '^member of ' || healthy=$((healthy + 1)) successor=${successor:-$name}
    done
    [ "$healthy" -ge "$(majority "$(pick "$voters" length)")" ] ||
        fail "Of the $(pick "$voters" length) voters that would remain, only $healthy are healthy"
    holds "$voters" 'any(.leads)' || fail "It leads: $(timeout 15 consul operator raft transfer-leader \
        -id="$(pick "$voters" --arg name "$successor" '.[] | select(.name == $name).id')" 2>&1)"
    # The leader's autopilot has run for as long as it knows a stable server.
    holds "$found" --argjson limit $(($(now) - LEADER_AGE)) "$EPOCH"'any(.[].stableSince | select(. > "2"); epoch <= $limit)' ||
        fail "The leader must have run for $LEADER_AGE s"
}

has_left() { holds "$(raft_servers)" --arg name "$1" 'all(.name != $name or (.votes | not))'; }

# `leave SERVER`: a server that answers leaves by itself. Its container restarts, and the server joins as a non-voter.
leave() {
    retry $((LEADER_AGE + 15)) "$1 cannot leave" may_leave "$1" || exit
    timeout 15 consul leave -http-addr="$(url_of "$1")" || timeout 15 consul force-leave "$1"
    retry 30 "$1 is still a voter" has_left "$1" || exit
    echo "$1 has left Raft"
}

# `remove_servers SERVERS`: three times at most, because autopilot may let a server vote again.
remove_servers() {
    local names found name before
    names=$(leaving "$1")
    configure -server-stabilization-time="$([ "$names" ] && echo "$STABILIZATION" || echo 10)s"
    for _ in 1 2 3; do
        [ "$names" ] || break
        for name in $names; do leave "$name"; done
        sleep "$RECONCILED"
        found=$(elected) || exit
        names=$(leaving "$found")
    done
    [ -z "$names" ] || fail "These servers vote again after they have left: $names"
    # If the update is interrupted and taken back, the next one adds the servers that have left.
    before=$(declared_before) || exit
    [ "$before" -le "$(server_count)" ] || configure -min-quorum="$(server_count)"
}

# `keep_servers SEEN`: without a leader, a restart takes no quorum. But no server can leave Raft, so none may be removed.
# A server that crashes again and again may have stopped after the look, so the decision needs no further answer.
keep_servers() {
    local name peers before=0 undeclared=''
    for name in $(echo "$1" | grep -Ev ' (none|new)$' | cut -d ' ' -f 1); do among "$name" "$SERVERS" || undeclared=yes; done
    peers=$(echo "$1" | sed -n 's/^[^ ]* member of //p' | sort | tail -n 1)
    ! use_member "$1" || before=$(declared_before 2>/dev/null) || before=0
    [ -z "$undeclared" ] && [ "$before" -le "$(server_count)" ] && [ "${peers:-0}" -le "$(server_count)" ] ||
        fail "Without a leader, no server can leave Raft: set serverReplicas back. Before, it was $before (0: unknown)." \
            "$(echo "$1" | sort -u)"
}

# `go_on SEEN [repair]`: take the steps that follow the wait for the servers. In a repair, the last server is down.
go_on() {
    local seen="$1" memory found
    use_member "$seen" || { keep_servers "$seen"; echo "No server reports a cluster."; return; }
    # It runs while the members' answers about their keys travel by gossip.
    check_memory &
    memory=$!
    # A server that crashes again and again can stay a member that never answers. Its repair needs no answer if the keys stay.
    { [ "$2" = repair ] && file_has_declared_keys; } || check_keys
    wait "$memory" || exit
    if [ "$ALLOW_DEGRADED" = true ]; then
        # The member in use may have crashed by this time. Prefer one from a new look, and keep what the first look has shown.
        seen=$(look_at_all; echo "$seen")
        use_member "$seen"
    fi
    if found=$(elected); then
        check_version "$found"
        (remove_servers "$found") && return
        [ -z "$(leaving "$found")" ] || fail "No server was deleted. A server can leave Raft only while the others keep a leader:" \
            "bring the missing servers back and run pulumi up again, or set serverReplicas back."
        # The leader may be lost. Only autopilot's settings are missing, and the health check sets them.
        [ "$ALLOW_DEGRADED" = true ] || exit 1
    fi
    [ "$ALLOW_DEGRADED" = true ] || fail "The cluster has lost its leader."
    keep_servers "$seen"
}

update() {
    local started time deadline seen found quiet=0 repairs=0 named=''
    [ "$STARTS_OVER" = false ] || { echo "The cluster was never healthy. It starts over, with new volumes."; return; }
    started=$(now) deadline=$((started + TIMEOUT))
    while :; do
        # A look begins every second.
        sleep 1 &
        seen=$(look_at_all)
        ! use_member "$seen" || [ -z "${MANAGEMENT_DIR-}" ] || choose_management_token 2>/dev/null
        found=$(unready_servers "$seen") || fail "The servers could not be compared with the declaration"
        if [ -z "$found" ]; then quiet=$((quiet + 1)); else quiet=0; fi
        if restarts_first "$found"; then repairs=$((repairs + 1)); else repairs=0; fi
        time=$(now)
        # In a rolling update, all servers can look healthy for a second between two restarts, so require three looks in a row. One is
        # enough if the servers are settled, or if none has a pod. A look that reached no server says nothing: a new pod's network may
        # need some seconds.
        if [ "$quiet" = 3 ] || ! echo "$seen" | grep -qv ' none$' || { [ -z "$found" ] && use_member "$seen" && is_settled; }; then
            break
        elif [ "$repairs" = 3 ]; then
            printf '%s\n' "The update goes on, because no other server restarts before this one votes:" "$found"
            break
        elif [ "$found" ] && [ "$ALLOW_DEGRADED" = true ] && { use_member "$seen" || [ "$time" -ge "$deadline" ]; }; then
            printf '%s\n' "allowDegraded is true, so the update goes on although not every server is a healthy voter:" "$found"
            break
        elif expired "$found" && [ "$time" -lt $((started + RELOAD_TIMEOUT)) ]; then
            # This update has renewed the certificates. After the servers have reloaded them, they get $TIMEOUT s to recover.
            deadline=$((time + TIMEOUT))
        elif [ "$found" ] && [ "$time" -ge "$deadline" ]; then
            refuse_servers "$found"
        elif [ "$found" ] && [ "$ALLOW_DEGRADED" = false ] && [ -s "${STUCK_FILE-}" ]; then
            refuse_servers "$(echo "$found"; cut -c -300 "$STUCK_FILE")"
        fi
        [ "$named" ] || [ -z "$found" ] || ! say_why "$started" "$found" || named=yes
        wait
    done
    go_on "$seen" "$([ "$repairs" != 3 ] || echo repair)"
    echo "The servers may be updated"
}

main() {
    local counts
    case ${1-} in
    servers) unready_servers "$(look_at_all)" ;;
    # A member can miss a question, which travels by UDP.
    keys) [ -z "$GOSSIP_FINGERPRINTS" ] || ! counts=$(key_counts 2>/dev/null || key_counts) || unready_keys "$counts" ;;
    *) update ;;
    esac
}

main "$@"

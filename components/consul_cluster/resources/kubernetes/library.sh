# The library of the programs that run in pods. A pod gets only the paragraphs that its program uses: scripts.py.
# As for the command `consul`, $CONSUL_HTTP_ADDR, $CONSUL_CACERT and $CONSUL_HTTP_TOKEN_FILE say how to call Consul.
# Secrets go through pipes, because every process on the node can read the arguments of a program.
# shellcheck disable=SC2034,SC2030,SC2031 # A program uses only some constants. `with_token` is meant to be a subshell.

now() { date +%s; }

# `fail LINE…`
fail() { printf '%s\n' "$@"; exit 1; }

# `pause SECONDS`: sleep in the background, because a shell handles a signal only between two foreground commands.
pause() { sleep "$1" & wait $!; }

# `random_below NUMBER`
random_below() { echo $((0x$(head -c 8 /dev/urandom | sha256sum | cut -c -7) % $1)); }

# `back_off STEP SECONDS`: pause for 50 to 100 % of a time that starts at 0.25 s and doubles with each step, up to SECONDS.
back_off() {
    local steps="$1" ms=250
    while [ "$steps" -gt 0 ] && [ "$ms" -lt "${2}000" ]; do steps=$((steps - 1)) ms=$((ms * 2)); done
    [ "$ms" -lt "${2}000" ] || ms=${2}000
    ms=$((ms - $(random_below $((ms / 2)))))
    pause "$((ms / 1000)).$((ms / 100 % 10))$((ms / 10 % 10))"
}

# `one_line TEXT`
one_line() { printf %s "$1" | tr -s '\n\t ' '   ' | sed 's/^ //; s/ $//'; }

# `among WORD WORDS`
among() { case " $2 " in *" $1 "*) ;; *) return 1 ;; esac }

# `bracketed ADDRESS`: print an IP address as the host of a URL.
bracketed() { case $1 in *:*) echo "[$1]" ;; *) echo "$1" ;; esac }

# `say_why SINCE TEXT`: when a wait has lasted 20 s, print its reason for `pulumi up`, which watches the log. Fail until then.
say_why() { [ "$(now)" -ge $(($1 + 20)) ] && echo "Waiting: $(one_line "$2" | cut -c -300)" >&2; }

# `retry SECONDS MESSAGE COMMAND…`: run the command once a second until it succeeds, and print its output. Fail so long after its
# first failure, or at once if it exits with $REFUSED. `pulumi up` shows the last 2 KiB of a log.
retry() {
    local seconds="$1" message="$2" deadline='' named='' said
    shift 2
    until said=$("$@" 2>&1); do
        [ $? != "${REFUSED-}" ] || { printf '%s\n' "$said" >&2; return "$REFUSED"; }
        deadline=${deadline:-$(($(now) + seconds))}
        [ "$(now)" -lt "$deadline" ] || { printf '%s\n' "$message after $seconds s:" "$said" >&2; return 1; }
        [ "$named" ] || ! say_why $((deadline - seconds)) "$message: $said" || named=yes
        sleep 1
    done
    [ -z "$said" ] || printf '%s\n' "$said"
}

# `wait_to_start MESSAGE COMMAND…`: run the command once a second until it succeeds, and print its errors every 30 s. The
# limit is that of the startup probe. SIGTERM ends the program.
wait_to_start() {
    local message="$1" silent_until=0 said
    shift
    trap 'kill $! 2>/dev/null; exit 143' TERM
    until said=$("$@" 2>&1); do
        [ "$(now)" -lt "$silent_until" ] || { echo "$message${said:+ $(one_line "$said")}"; silent_until=$(($(now) + 30)); }
        sleep 1
    done &
    wait $!
}

# `run_hooks EVENT`: run the programs that add-ons have for an event, one after the other. Their failures are ignored.
# The time limit must exceed the longest hook's 30 s, and leave a stopping server time to hand over.
run_hooks() {
    local hook seconds=40
    for hook in "${CONSUL_HOOKS_DIR-}/$1".*; do
        [ -e "$hook" ] || continue
        timeout "$seconds" sh "$hook" &
        # BusyBox's timeout exits with 143, and GNU's with 124.
        wait $! || case $? in 124 | 143) echo "The hook $hook did not end within $seconds s, and was stopped." ;; esac
    done
}

# `pick JSON [OPTION…] FILTER`: run jq on a text.
pick() {
    local text="$1"
    shift
    printf '%s\n' "$text" | jq --raw-output --compact-output "$@"
}

# `holds JSON [OPTION…] FILTER`: succeed if the filter's result is true.
holds() { [ "$(pick "$@")" = true ]; }

# A function for jq: the seconds since 1970 of a time such as 2026-01-02T03:04:05.6+05:30.
EPOCH='def epoch: (.[:19] + "Z" | fromdate) - (capture("(?<sign>[+-])(?<hours>..):(?<minutes>..)$") // {sign: "", hours: 0, minutes: 0}
    | (if .sign == "-" then -60 else 60 end) * ((.hours | tonumber) * 60 + (.minutes | tonumber)));'

# `request URL [OPTION…]`: print the answer of an agent, or fail with a message. The file /dev/fd/3 is the standard input.
request() {
    local answer
    answer=$({ printf 'X-Consul-Token: %s\n' "$(cat "${CONSUL_HTTP_TOKEN_FILE:-/dev/null}")" |
        curl --silent --show-error --fail-with-body --noproxy '*' --max-time 10 --cacert "$CONSUL_CACERT" --header @- "$@"; } 3<&0)
    # With 22, the answer is Consul's reason. After other errors it may be half an answer, with secrets.
    case $? in 0) printf '%s\n' "$answer" ;; 22) printf '%s\n' "$answer" >&2; return 1 ;; *) return 1 ;; esac
}

# `listens URL`: succeed if there is any answer.
listens() { curl --silent --max-time 5 --output /dev/null "$1"; }

# `connects IP PORT`: succeed if the port accepts a connection. There is time to send a lost packet again.
connects() {
    curl --silent --noproxy '*' --max-time 1.2 --output /dev/null --write-out '%{time_connect}' "$(bracketed "$1"):$2" | grep -q '[1-9]'
}

# `require_life PATH PARENT`: exit unless the agent answers, or is only busy: for a second, one of its threads always runs or waits for
# a processor. The threads of a deadlocked agent sleep. PARENT is the ID of its parent process.
require_life() {
    curl --silent --max-time 4 --output /dev/null "$CONSUL_HTTP_ADDR$1" || for _ in 1 2 3 4 5; do
        grep -qs "(consul) R $2 " /proc/[0-9]*/task/*/stat || fail "The agent does not answer"
        sleep 0.2
    done
}

# `call PATH [OPTION…]`
call() {
    local path="$1"
    shift
    request "$CONSUL_HTTP_ADDR/v1/$path" "$@"
}

# `ask PATH [OPTION…] FILTER`: run jq on Consul's answer.
ask() {
    local answer
    answer=$(call "$1") || return
    shift
    pick "$answer" "$@"
}

# `send METHOD PATH JSON [OPTION…]`: change something. The answer is discarded, because it may have a token.
send() {
    local method="$1" path="$2" body="$3"
    shift 3
    printf %s "$body" | call "$path" --request "$method" --data-binary @/dev/fd/3 "$@" >/dev/null
}

# `send_each LINES`: make the changes, each a line `METHOD PATH [JSON]`, up to the first that fails.
send_each() {
    local method path body
    printf '%s\n' "$1" | while read -r method path body; do
        [ -z "$method" ] || send "$method" "$path" "$body" || exit
    done
}

# `with_token FILE COMMAND…`: without a file, the command uses no token.
with_token() (
    export CONSUL_HTTP_TOKEN_FILE="$1"
    shift
    "$@"
)

# Use a management token in $MANAGEMENT_DIR that Consul knows: during a rotation, this may be the one of either generation. The
# older one comes first, because Consul logs an error if it does not know a token. If it knows none, use the last one, and fail.
choose_management_token() {
    local file said
    for file in "$MANAGEMENT_DIR"/*; do
        export CONSUL_HTTP_TOKEN_FILE="$file"
        said=$(call "acl/token/self?stale" --max-time 5 2>&1 >/dev/null) && return
    done
    echo "$said" >&2
    return 1
}

# `call_kubernetes PATH [OPTION…]`: call Kubernetes' API at its address, which needs no DNS, with the token in $ACCOUNT_DIR.
call_kubernetes() {
    local url
    url="https://$(bracketed "$KUBERNETES_SERVICE_HOST"):$KUBERNETES_SERVICE_PORT$1"
    shift
    { printf 'Authorization: Bearer %s\n' "$(cat "$ACCOUNT_DIR/token")" |
        curl --silent --show-error --fail --noproxy '*' --max-time 5 --cacert "$ACCOUNT_DIR/ca.crt" --header @- "$@" "$url"; } 3<&0
}

# Print the servers in Raft as a JSON list. The name is `unknown` until the leader has heard of the server. For some seconds
# after a server has started, its autopilot knows none.
raft_servers() {
    local state
    state=$(call operator/autopilot/state --max-time 5) || return
    pick "$state" '[.Servers[]? | {name: (if .Name == "" then "unknown" else .Name end), id: .ID, version: .Version,
        healthy: .Healthy, stableSince: .StableSince, leads: (.Status == "leader"), votes: (.Status | IN("leader", "voter"))}]
        | select(any(.leads))' | grep . || { echo "autopilot knows no leader yet" >&2; return 1; }
}

# `leads SECONDS`: succeed if the agent says within this time that it leads. Without jq: on a busy node, the start of jq 1.6 can take
# most of the 2 s that a forced deletion leaves. The second key tells the statistics from node_meta.
leads() { call agent/self --max-time "$1" | grep -q '"leader":"true","leader_addr"'; }

# Print how many servers $SERVERS names.
server_count() { echo $((${SERVERS##*-} + 1)); }

# `majority COUNT`: the same as in quorum.py.
majority() { echo $(($1 / 2 + 1)); }

# `expired TEXT`: succeed if a message says that a certificate has expired, or is not yet valid.
expired() { case $1 in *"certificate has expired"* | *"not yet valid"*) ;; *) return 1 ;; esac }

# Members also answer through three others: an agent can be alive in gossip, and yet not reach the server that asks, for example
# when an update has taken it out of outsideAgents. https://developer.hashicorp.com/consul/api-docs/operator/keyring
KEYRING_PATH='operator/keyring?relay-factor=3'

# Print the gossip keys of the members as JSON: Keys, PrimaryKeys and NumNodes. Fail unless every member answers.
member_keys() {
    local pools
    pools=$(call "$KEYRING_PATH" --max-time 30) && pick "$pools" '.[] | select(.WAN | not)'
}

# Print a line for each gossip key: its fingerprint, and how many members there are, accept it, and encrypt with it.
key_counts() {
    local pool key counts
    pool=$(member_keys) || return
    pick "$pool" '(.Keys | keys[]) as $key | "\($key) \(.NumNodes) \(.Keys[$key]) \(.PrimaryKeys[$key] // 0)"' |
        while read -r key counts; do echo "$(fingerprint "$key") $counts"; done
}

# Succeed, and say what to do, if a server reaches members only over TCP in each of three periods of 5 s. It probes one member a
# second, and logs this case (probeNode in state.go of github.com/hashicorp/memberlist).
udp_is_closed() {
    local said
    for _ in 1 2 3; do
        said=$(timeout 5 consul monitor -log-level=warn 2>/dev/null | sed -n 's/.*connect to \([^ ]*\) over TCP but UDP.*/\1/p')
        [ "$said" ] || return 1
    done
    echo "UDP between the agents is closed: a server reaches $(one_line "$(echo "$said" | sort -u)") only over TCP." \
        "Gossip needs UDP port 8301: open it between the nodes, in their firewall or security group, and run pulumi up again."
}

# `fingerprint KEY`: the same as in basics/fingerprint.py.
fingerprint() { printf %s "$1" | sha256sum | cut -c 1-32; }

# Succeed if the file $KEYRING has the keys with the fingerprints $GOSSIP_FINGERPRINTS, in this order.
file_has_declared_keys() {
    local key found=''
    for key in $(jq --raw-output '.[]' "$KEYRING" 2>/dev/null); do found="$found $(fingerprint "$key")"; done
    [ "$found" = " $GOSSIP_FINGERPRINTS" ]
}

# Copy the gossip keys from $KEYRING to the agent's own file, $AGENT_KEYRING, if the pod is new or the file is damaged. The agent's
# file has every later change at once, and the kubelet updates $KEYRING minutes after its Secret. /tmp lasts as long as the pod.
copy_keyring() {
    local copied="${TMPDIR:-/tmp}/keyring-copied" own declared
    own=$(jq --compact-output . "$AGENT_KEYRING" 2>/dev/null)
    [ -e "$copied" ] && [ "$own" ] && return
    declared=$(jq --compact-output . "$KEYRING") || return
    # A server whose disk is full can start if it need not write.
    if [ "$own" != "$declared" ]; then
        mkdir -p "${AGENT_KEYRING%/*}" && (umask 077 && cat "$KEYRING" >"$AGENT_KEYRING.new") &&
            mv "$AGENT_KEYRING.new" "$AGENT_KEYRING" || return
    fi
    touch "$copied"
}

# Print an agent's options for the name servers in the file $CONSUL_RESOLV_CONF, if it is set. Without a recursor, the answer for an
# instance with a host name has no address.
recursor_options() { sed -n 's/^nameserver  */-recursor=/p' "${CONSUL_RESOLV_CONF:-/dev/null}"; }

# The file with the time at which the startup probe first saw this server's agent vote.
VOTING_SINCE="${TMPDIR:-/tmp}/voting-since"

# The file with the time of each start of this pod's agent. start_client.sh and consul-cluster remove it before they restart the agent.
# A restart by the liveness probe counts as a crash.
STARTS="${TMPDIR:-/tmp}/starts"

has_crashed() { [ -e "$STARTS" ] && [ "$(wc -l <"$STARTS")" -gt 1 ]; }

# Note a start. After a crash, print an option that tells the health check the times of the first start, the second, and this one.
restart_options() {
    now >>"$STARTS"
    ! has_crashed || echo "-node-meta=restarted:$(head -n 2 "$STARTS" | tr '\n' ,)$(now)"
}

# `empty_agent IP PORT OPTION… &`: become an agent that keeps nothing, and serves only HTTP. It asks itself for its address family.
empty_agent() {
    local ip="$1" port="$2"
    shift 2
    exec env CONSUL_HTTP_ADDR="$ip:$port" CONSUL_HTTP_TOKEN_FILE='' consul agent -dev -client="$ip" -http-port="$port" -log-level=error \
        -hcl='disable_update_check = true' -hcl='ports { dns = -1, grpc = -1, grpc_tls = -1, serf_wan = -1 }' "$@"
}

# `start_temporary_server SECONDS [OPTION…]`: start a server on the loopback, with its data and its log agent.log in the current
# directory, and wait until it leads. Peering is off, or it would call the peers of a snapshot.
start_temporary_server() {
    local seconds="$1"
    shift
    consul agent -server -bootstrap -node=temporary -bind=127.0.0.1 -data-dir=data -log-level=warn -hcl='peering { enabled = false }' \
        "$@" >agent.log 2>&1 &
    retry "$seconds" "The temporary server has no leader" consul operator raft list-peers >/dev/null || { tail agent.log; return 1; }
}

# Hook of a client, before its agent starts: keep the instances that sidecars have registered there in the catalog. See ../README.md.
#   CONSUL_SERVERS_URL  the servers that know a leader
#   POD_NAME  the client's name in the catalog
#   AGENT_KEYRING  a file in the folder serf of the agent's data directory
set -u
. library.sh

# Print how many services the catalog has from sidecars at this client; nothing if no server answers.
sidecars_services() {
    request "$CONSUL_SERVERS_URL/v1/catalog/node-services/$POD_NAME" --max-time 3 | jq '[.Services[]? | select(.Meta["pod-name"])] | length'
}

# A new agent deletes what the catalog has for its node. Sidecars delete their instances there once another client has them. Wait longer
# for more of them, but not so long that gossip finds this client dead, after 30 s.
wait_for_sidecars() {
    local count=0 found seconds deadline=''
    while found=$(sidecars_services); count=${found:-$count}; [ "$count" -gt 0 ]; do
        if [ -z "$deadline" ]; then
            seconds=$((count < 11 ? count + 4 : 15)) deadline=$(($(now) + seconds))
            echo "Waiting up to $seconds s until the sidecars have moved $count services to other clients."
        fi
        [ "$(now)" -lt "$deadline" ] || return
        sleep 0.5
    done
}

# After a crash, the agent would register the sidecars' instances again, with critical checks. Of two instances with one address,
# Envoy uses only the first, so callers would lose the healthy one at another client. Only sidecars of earlier versions have proxies here.
forget_sidecars() {
    jq --raw-output '.Service | (.Meta["pod-name"] // empty) as $pod
        | select(.ID | ltrimstr($pod) | test("^-[0-9a-f]{8}(-sidecar-proxy)?$")) | input_filename' \
        "${AGENT_KEYRING%/serf/*}"/services/[0-9a-f][0-9a-f]* 2>/dev/null | while read -r file; do rm "$file"; done
}

main() {
    wait_for_sidecars
    forget_sidecars
}

main

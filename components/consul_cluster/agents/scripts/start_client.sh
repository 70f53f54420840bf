# Command of a client: start the agent when a server that knows a leader accepts this client's token, and keep it joined. Its
# first call, for its certificate (auto_encrypt), then succeeds. Reasons: agents/README.md, Start and Restart.
#   CONSUL_SERVERS_URL  the servers that know a leader
#   JOIN_URL  makes the agent join the servers
#   POD_NAME  the client's name in the catalog
#   KEYRING, AGENT_KEYRING  the gossip keys; the latter is in the agent's data directory
#   CONSUL_RESOLV_CONF  the file with the recursors, unless the configuration has them
#   $@  the agent's arguments
set -u
. library.sh

# An agent needs up to 10 s for each server that does not answer. If its gossip has ended, stop it, so that Kubernetes restarts the
# container. A leaving agent answers the same, but ends within 15 s.
stay_joined() {
    local said
    while sleep 20; do
        said=$(request "$JOIN_URL" --request PUT --max-time 90 2>&1)
        case $said in *"after Leave or Shutdown"*) ;; *) continue ;; esac
        sleep 15
        echo "This client is no longer a member of the cluster. Stopping its agent: $said"
        # This is no crash.
        rm -f "$STARTS"
        # The process group, which contains the agent.
        kill 0
    done
}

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
    wait_to_start "Waiting for a server at $CONSUL_SERVERS_URL:" request "$CONSUL_SERVERS_URL/v1/catalog/service/consul" --max-time 3
    wait_for_sidecars
    forget_sidecars
    stay_joined &
    # shellcheck disable=SC2046 # A list of words.
    copy_keyring && exec consul agent "$@" $(recursor_options) $(restart_options)
}

main "$@"

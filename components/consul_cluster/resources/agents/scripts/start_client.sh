# Command of a client: start the agent when a server that knows a leader accepts this client's token, and keep it joined. Its
# first call, for its certificate (auto_encrypt), then succeeds. Reasons: agents/README.md, Start and Restart.
#   CONSUL_SERVERS_URL  the servers that know a leader
#   JOIN_URL  makes the agent join the servers
#   KEYRING, AGENT_KEYRING  the gossip keys
#   CONSUL_RESOLV_CONF  the file with the recursors, unless the configuration has them
#   CONSUL_HOOKS_DIR  the programs of add-ons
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

main() {
    wait_to_start "Waiting for a server at $CONSUL_SERVERS_URL:" request "$CONSUL_SERVERS_URL/v1/catalog/service/consul" --max-time 3
    run_hooks client-start
    stay_joined &
    # shellcheck disable=SC2046 # A list of words.
    copy_keyring && exec consul agent "$@" $(recursor_options) $(restart_options)
}

main "$@"

# Command of the sidecar in the mesh, and in a gateway: register the pod in the catalog, and write Envoy's files: mesh/README.md.
#   $1, $2, $3, $4  annotations.jq, registrations.jq, envoy_files.jq and Envoy's bootstrap
#   POD_NAME, POD_NAMESPACE, POD_IP, SERVICE  the pod and its ServiceAccount. sidecar.sh has further variables
#   NODE  the node in the catalog that stands for the pod's Kubernetes node
#   MESH_LABEL, MESH, PORT  the pod's label, and two of its annotations
#   CONFIG_DIR  the files of the ConfigMap, in a gateway. It also has a token, and does not log in
set -u
. library.sh
. ../../catalog/sidecar.sh
. ../idle_connections.sh

annotations=$1 definition=$2 envoy_files=$3 bootstrap=$4
longest_pause=30

# The pause doubles with each step, whether the step succeeds or fails, so a slow Consul gets no additional calls.
step=0

read_config() {
    [ "${CONFIG_DIR-}" ] || { fetch_config; return; }
    save_config "$(cd "$CONFIG_DIR" && jq --null-input --rawfile ca.pem ca.pem --rawfile clients clients --rawfile servers servers \
        --rawfile datacenter datacenter '{data: $ARGS.named}')"
}

get_token() { if [ "${CONFIG_DIR-}" ]; then echo "X-Consul-Token: $(cat "$CONSUL_HTTP_TOKEN_FILE")" >header; else log_in; fi }

# A client only passes the calls on to the servers, so any client will do.
choose_client() { client=$(sed -n "$(($(random_below "$(wc -l <addresses)") + 1))p" addresses); }

# Write the bodies for catalog/register into the file registrations, and their IDs into ids. Envoy's is the last.
define() {
    [ ! -s service ] || read -r SERVICE <service
    jq --null-input --argjson interval 1 "$annotations" >pod.json 2>answer &&
        jq --compact-output --arg id "$instance" "$definition" pod.json >registrations && jq --raw-output .Service.ID registrations >ids
}

# `is_listed MODE`: succeed if the catalog has all registrations, with the pod's current address.
is_listed() {
    local id
    call_client GET "health/node/$NODE?$1&filter=Notes==%22$POD_NAMESPACE/$POD_NAME+$POD_IP%22" || return
    while read -r id; do grep -q "\"$id\"" answer || return; done <ids
}

# Send the registrations that the file `answer` lacks.
register() {
    local line
    mv answer listed
    for line in $(seq "$(wc -l <ids)"); do
        ! grep -q "\"$(sed -n "${line}p" ids)\"" listed || continue
        sed -n "${line}p" registrations >sent
        call_client PUT catalog/register --data @sent && continue
        ! grep -q node:write answer || echo "the mesh sync has not created the node $NODE yet" >answer
        return 1
    done
    # Check the new registration after 2 to 4 s.
    step=4
}

# A registration makes the instance critical, so the leader must confirm that it is missing.
ensure_registered() {
    choose_client
    [ -s header ] || get_token || return
    [ -s ids ] || define || return
    is_listed stale || { among "$code" '200 403' && is_listed consistent; } || { [ "$code" = 200 ] && register; }
}

# `publish FILE`: write one of Envoy's files atomically. Envoy notices a file that is moved.
publish() {
    jq --null-input --arg file "$1" --arg proxy "$(tail -n 1 ids)" --argjson template "$bootstrap" --rawfile header header \
        "$envoy_files" config pod.json >next && mv next "$1.yaml"
}

write_envoy_files() {
    { [ ca.yaml -nt config ] || publish ca; } && { [ xds.yaml -nt config ] && [ xds.yaml -nt header ] || publish xds; } &&
        { [ -s envoy.yaml ] || publish envoy; }
}

# Without the label, the pod cannot reach the servers, and the mesh sync does not see it. A debug copy must still start.
stay_outside() {
    say "The pod is not in the mesh: it needs the label consul-cluster/mesh=true"
    [ "$MESH$PORT" ] || [ -s envoy.yaml ] || { define && publish envoy; }
}

take_step() {
    if [ "$MESH_LABEL" != true ]; then
        stay_outside
    elif ensure_registered; then
        write_envoy_files && say "$instance is an instance of $SERVICE at $NODE"
    else
        say "Cannot register $SERVICE, trying again: $(cat answer)"
        # Without a valid token, Envoy gets no updates, so log in soon.
        ! forget_unknown_token || step=0
        ! config_is_due 10 || { read_config && [ -s envoy.yaml ] && publish ca; }
    fi
}

deregister() {
    local id
    while read -r id; do remove_from_catalog "$NODE" "$id" || return; done <ids
    say "$instance is deregistered"
}

# If this fails, the mesh sync deletes the instance, and the logout CronJob deletes the token.
leave() {
    for _ in 1 2 3; do
        choose_client
        deregister && { [ "${CONFIG_DIR-}" ] || call_client POST acl/logout; } && break
        say "Cannot leave the catalog: $(cat answer)"
    done
    : >header
}

main() {
    umask 077
    # Kubernetes sends TERM when the application and Envoy have ended.
    trap '[ ! -s header ] || leave; exit 0' TERM
    # After a restart, the pod may have another address.
    : >ids
    grep -qsF "\"$POD_IP\"" envoy.yaml || rm -f envoy.yaml
    touch header config
    set_pressure 0
    if [ "$MESH_LABEL" = true ] && has_intentions; then follow_intentions & fi
    while :; do
        if config_is_due "$config_seconds" || [ ! -s config ]; then read_config; fi
        [ ! -s config ] || take_step
        back_off "$step" "$longest_pause"
        step=$((step + 1))
    done
}

main

# Keep the instances of one node in the catalog equal to the annotated Services and the external services: README.md, Services.
#   NODE  the node
#   NAMESPACES  those of the Services; may be empty
#   EXTERNAL  the external instances, as a JSON list
#   RESERVED_NAMES, OWNERS  the pattern of the names that nobody may use, and the NAMESPACE/NAME that only this namespace may use
#   ACCOUNT_DIR, KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT  the token, the CA and the address for Kubernetes' API
#   TIMEOUT  after how many seconds without a change the next round begins
#   WORK  a directory. It has the file synced while the last round has succeeded, and the file problems.
# The arguments are programs for jq: the functions of watched.jq, instances.jq and transactions.jq.
set -u
. library.sh

FUNCTIONS=$1
INSTANCES=$2
TRANSACTIONS=$3

# `as_config <PATHS`: print the configuration with which one curl calls all paths of Kubernetes' API.
as_config() {
    printf 'header = "Authorization: Bearer %s"\ncacert = "%s"\n' "$(cat "$ACCOUNT_DIR/token")" "$ACCOUNT_DIR/ca.crt"
    printf '%s\n' silent show-error fail fail-early globoff 'noproxy = *' 'connect-timeout = 5'
    sed "s|.*|url = \"https://$(bracketed "$KUBERNETES_SERVICE_HOST"):$KUBERNETES_SERVICE_PORT&\"|"
}

# `list FILE`: get each path in FILE.paths, into FILE.
list() { if [ -s "$1.paths" ]; then as_config <"$1.paths" | curl --config - --max-time 20; fi >"$1"; }

read_kubernetes() {
    jq --null-input --raw-output "$FUNCTIONS service_paths" >services.paths && list services &&
        jq --raw-output "$FUNCTIONS slice_paths" services >slices.paths && list slices &&
        jq --null-input --compact-output "$FUNCTIONS $INSTANCES" services slices >wanted
}

write_differences() {
    local transaction result=0
    call "{catalog/node-services,health/node}/$NODE" --fail-early >live 2>error || { head -n 1 error; return 1; }
    jq --null-input --compact-output "$FUNCTIONS $TRANSACTIONS" wanted live >transactions || return
    # `read` would need a system call for each byte.
    for transaction in $(seq "$(wc -l <transactions)"); do
        sed -n "${transaction}p" transactions | call txn --request PUT --data-binary @/dev/fd/3 >/dev/null || result=1
    done
    return "$result"
}

report_problems() {
    jq --raw-output '.problems | to_entries[] | "\(.key): \(.value)"' wanted >found
    sort found problems problems | uniq -u
    mv found problems
}

# Return at the first event after the lists, or when the watches end.
await_change() {
    local began
    began=$(now)
    [ -s services.paths ] || { sleep "$TIMEOUT"; return; }
    cat services.paths slices.paths >paths
    jq --null-input --raw-output --rawfile paths paths '[($paths | split("\n")[:-1]), [inputs.metadata.resourceVersion]] | transpose[]
        | "\(.[0])watch=true&timeoutSeconds=\(env.TIMEOUT)&resourceVersion=\(.[1])"' services slices >watches
    {
        as_config <watches | curl --config - --no-buffer --no-progress-meter --parallel --parallel-max 300 --max-time $((TIMEOUT + 5)) &
        echo $! >pid
    } | { head -c 1 >event; kill "$(cat pid)" 2>/dev/null; }
    # If Kubernetes refuses the watches, the rounds must not spin.
    [ -s event ] || [ $(($(now) - began)) -gt 2 ] || sleep 2
}

follow() {
    local said last=starting
    : >problems
    while :; do
        if said=$({ read_kubernetes && write_differences; } 2>&1); then
            [ -z "$last" ] || echo "The catalog is up to date"
            last=''
            report_problems
            touch synced
            await_change
            # Changes come in bursts.
            sleep 0.1
        else
            said="The catalog is not up to date, and keeps its instances: $(one_line "$said")"
            [ "$said" = "$last" ] || printf '%s\n' "$said"
            last=$said
            rm -f synced
            sleep 2
        fi
    done
}

main() {
    cd "$WORK" || return
    trap 'kill $!; exit' TERM
    follow &
    wait
}

main

# What the programs of the mesh sync and the rules sync share. Watches print a line for each change, and `work` reads these lines.
#   ACCOUNT_DIR  the pod's access to Kubernetes
#   TIMEOUT  the seconds of a watch
# A program defines `round SECONDS`, which compares Kubernetes with Consul and writes the differences. SECONDS limits each call.

# Request a round. At most one request waits, so that the pipe cannot fill.
wake() { [ -e woken ] || { true >woken; echo; }; }

# `follow_kubernetes PATH?QUERY [OPTION…]`: the round at the start of each watch finds what has changed in Consul, for example by a restore.
# resourceVersion=0 accepts a stale cache, which is enough because events only start rounds. Without it, the watch of a quiet resource
# fails after 3 s if etcd does not report its progress, as in 3.4.23.
follow_kubernetes() {
    local path="$1"
    shift
    while :; do
        wake
        call_kubernetes "$path&watch=true&resourceVersion=0&timeoutSeconds=$TIMEOUT" --no-buffer --max-time $((TIMEOUT + 5)) "$@" \
            --header "Accept: application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1" 2>watch.error | while read -r _; do wake; done
        [ ! -s watch.error ] || back_off 3 2
    done
}

# `await_consul PATH?QUERY`: wait in a blocking query for a change after the last call, and write the answer into the file awaited.
await_consul() {
    call "$1&index=$(sed -n 's/^x-consul-index: \([0-9]*\).*/\1/ip' headers 2>/dev/null)&wait=${TIMEOUT}s" --max-time $((TIMEOUT + 5)) \
        --dump-header headers >awaited 2>/dev/null || back_off 4 4
}

# `work SUBJECT`: make a round for each line. The file ready exists while rounds succeed.
# A short time limit finds a lost server soon. It grows with each failure, in case the server is only busy.
work() {
    local failures said
    while read -r _; do
        failures=0
        until rm -f woken; said=$(round $((failures < 9 ? 3 + 3 * failures : 30)) 2>&1 </dev/null); do
            case $said in *"index is stale"*) back_off 0 1; continue ;; esac
            # A call with several URLs prints the earlier answers before the reason.
            echo "$1: a round has failed, trying again: $(one_line "$said" | sed 's/\[[]{].*}]//' | cut -c -400)"
            rm -f ready
            back_off "$failures" 4
            failures=$((failures + 1))
        done
        [ -e ready ] || { true >ready; echo "$1: up to date"; }
    done
}

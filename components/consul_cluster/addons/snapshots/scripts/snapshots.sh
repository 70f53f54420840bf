# Keep encrypted snapshots with restic, https://restic.readthedocs.io/en/stable/.
#   $1  `save` a snapshot; `test` the last one in a temporary server; `both`; or `fetch` the one with the ID $2 into $WORK
#   RESTIC_REPOSITORY, CREDENTIALS_DIR, KEYS_DIR  where the snapshots are, the access to them, and their passwords
#   TOOLS, WORK  the directory with restic, and an empty one
#   KEPT  how many of the latest snapshots are kept, besides the daily, weekly and tagged ones
#   IMAGE  for `both`, the image of Consul that the update declares
#   MAX_AGE_HOURS, TIMEOUT  how old the last snapshot may be in a test, and how long its server may take to lead
set -u
. library.sh

# Use the newest password. If the snapshots have an older one, change it. Fail if there is no repository.
open_repository() {
    local file said newest=''
    for file in $(printf '%s\n' "$KEYS_DIR"/* | sort -r); do
        export RESTIC_PASSWORD_FILE="$file"
        newest=${newest:-$file}
        # restic tries for 15 minutes to reach a server that does not answer or refuses the credentials.
        said=$(timeout 60 restic --no-lock cat config 2>&1)
        # https://restic.readthedocs.io/en/stable/075_scripting.html#exit-codes
        case $? in
        0)
            # A killed run leaves a lock. This removes it once it is 30 minutes old.
            restic unlock
            [ "$file" = "$newest" ] || restic key passwd --retry-lock 5m --new-password-file "$newest" || exit 1
            RESTIC_PASSWORD_FILE=$newest
            return
            ;;
        10) return 1 ;;
        12) ;;
        *) fail "$RESTIC_REPOSITORY cannot be read. Check the claim, or the bucket, its credentials and its CA:" \
            "$(echo "$said" | tail -n 3)" ;;
        esac
    done
    fail "The snapshots in $RESTIC_REPOSITORY have another password. If they are those of another cluster, use another folder" \
        "or claim: each cluster needs its own."
}

# Print the tags of the last three changes of the image, the latest last.
image_tags() {
    local snapshots
    snapshots=$(restic snapshots --no-lock --json) &&
        pick "$snapshots" '[.[].tags[]? | select(startswith("image="))][-3:] | join(" ")'
}

# `save [TAG]`: only the first snapshot after a change of the tag gets it. In an upgrade, that one has the old servers' data.
save() {
    local attempt tags tag="${1-}"
    # Another server than the leader may end the answer early (https://github.com/hashicorp/consul/issues/6893). consul then fails.
    for attempt in 1 2 3; do
        consul snapshot save consul.snap && break
        [ "$attempt" != 3 ] || exit 1
        sleep 5
    done
    { open_repository || restic init; } && tags=$(image_tags) || exit 1
    [ "$tag" != "${tags##* }" ] || tag=''
    restic backup --retry-lock 5m ${tag:+--tag "$tag"} consul.snap && tags=$(image_tags) || exit 1
    set -- --keep-last "$KEPT" --keep-daily 7 --keep-weekly 8
    for tag in $tags; do set -- "$@" --keep-tag "$tag"; done
    restic forget --retry-lock 5m --group-by host --prune "$@"
    case $? in 0) ;; 11) echo "The snapshots are locked. The next run deletes old ones." ;; *) exit 1 ;; esac
}

# `fetch ID`
fetch() {
    open_repository || fail "There is no snapshot in $RESTIC_REPOSITORY yet"
    restic restore --retry-lock 5m "$1" --target . || exit 1
}

# `counts FILE`: print how many entries of each type a snapshot has. Leave out those that every server writes by itself.
counts() {
    pick "$(consul snapshot inspect -format=json "$1")" \
        '[.Stats[] | select(.Name | test("^(KVS|ACL.*|ConfigEntry|PreparedQuery)$")) | "\(.Name) \(.Count)"] | sort | join(" ")'
}

test_last() {
    local expected found
    fetch latest
    [ $(($(now) - $(stat -c %Y consul.snap))) -le $((MAX_AGE_HOURS * 3600)) ] ||
        fail "The last snapshot is older than $MAX_AGE_HOURS h: $(stat -c %y consul.snap)"
    expected=$(counts consul.snap)
    export CONSUL_HTTP_ADDR=http://127.0.0.1:8500
    # The server removes the sessions of agents that it does not see, and their keys, but only after a minute.
    start_temporary_server "$TIMEOUT" && consul snapshot restore consul.snap && consul snapshot save again.snap || exit 1
    found=$(counts again.snap)
    [ "$found" = "$expected" ] || fail "The snapshot has $expected, but after it was restored there is $found"
    echo "The last snapshot can be restored. It has $expected"
}

main() {
    export PATH="$PATH:$TOOLS" AWS_SHARED_CREDENTIALS_FILE="$CREDENTIALS_DIR/credentials"
    [ ! -e "$CREDENTIALS_DIR/ca.pem" ] || export RESTIC_CACERT="$CREDENTIALS_DIR/ca.pem"
    cd "$WORK" || return
    case $1 in save) save ;; test) test_last ;; both) save "image=$IMAGE" && test_last ;; fetch) fetch "$2" ;; esac
}

main "$@"

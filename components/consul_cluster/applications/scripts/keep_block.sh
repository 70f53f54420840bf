# Keep the block in the Corefile, and remove it when the Deployment $DEPLOYMENT is deleted:
# docs/adr/0039-a-pod-edits-the-corefile.md.

# `write_corefile TEXT`: Kubernetes refuses it if somebody has changed the ConfigMap after `read_corefile`.
write_corefile() {
    [ "$1" != "$corefile" ] || return 0
    printf '{"metadata":{"resourceVersion":"%s"},"data":{"Corefile":"%s"}}' "$(field resourceVersion)" "$1" |
        api "$CONFIG_MAP" --output /dev/null --request PATCH --header 'Content-Type: application/merge-patch+json' \
            --data-binary @/dev/fd/3 3<&0
}

keep_block() {
    if ! read_corefile; then
        echo "Cannot read the ConfigMap coredns: $found"
    elif serves "$others" "$imported"; then
        echo "$TAKEN"
        write_corefile "$others"
    elif [ "$corefile" = "$others" ]; then
        write_corefile "$BLOCK$others" && echo "Added the block for $DOMAIN to the Corefile"
    fi
}

# The block stays if only the pod ends, for example in a drain.
stop() {
    deployment=$(api "$DEPLOYMENT" --retry 2 --retry-connrefused 2>&1)
    # The Deployment contains this script, with a backslash before each quote.
    case $deployment in *'"deletionTimestamp": '* | curl:*'error: 404') ;; *) exit 0 ;; esac
    for _ in 1 2 3; do
        read_corefile && write_corefile "$others" && exit 0
        sleep 1
    done
    exit 1
}

trap stop TERM
# An upgrade of Kubernetes may write a new Corefile.
while :; do
    keep_block
    sleep 10 &
    wait $!
done

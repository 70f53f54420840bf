# Remove the instances that the pod for Services and external services has registered. It has no token any more.
#   SYNC_NODE  their node
#   MANAGEMENT_DIR, ENTRIES_TIMEOUT  as for apply_entries.sh
set -u
. library.sh

remove() { choose_management_token && send PUT catalog/deregister "{\"Node\": \"$SYNC_NODE\"}"; }

main() { retry "$ENTRIES_TIMEOUT" "The instances of Services are not removed" remove; }

main

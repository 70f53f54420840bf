# Remove the instances that the sync has registered. It has no token any more.
#   SYNC_NODE, SYNC_GUARD  their node, and the sync's entry in the key-value store
#   MANAGEMENT_DIR, STEP_TIMEOUT  the management tokens, and how long to try
set -u
. library.sh

remove() { choose_management_token && send PUT catalog/deregister "{\"Node\": \"$SYNC_NODE\"}" && send DELETE "kv/$SYNC_GUARD" ''; }

main() { retry "$STEP_TIMEOUT" "The instances of Services are not removed" remove; }

main

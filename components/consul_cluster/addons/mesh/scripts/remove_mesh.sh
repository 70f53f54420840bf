# Remove the nodes that the mesh sync has created, with their instances. It cannot do so itself, because its token is revoked.
#   MANAGEMENT_DIR, STEP_TIMEOUT  the management tokens, and how long to try
set -u
. library.sh

remove() {
    local changes
    choose_management_token && changes=$(ask 'catalog/nodes?node-meta=mesh-sync:true' '.[] | "PUT catalog/deregister \({Node})"') &&
        send_each "$changes"
}

main() { retry "$STEP_TIMEOUT" "The instances of the mesh are not removed" remove; }

main

"""What the pod that watches the peers and `consul-cluster` share. Pure."""

PEER_WATCH = "peer-watch"
"""The role of the pod that watches the peers."""

HEARTBEAT_SECONDS = 35
"""For how long a heartbeat shows that a peer is connected. A peer sends one every 15 s."""

# `rotate`: if the members do not have exactly the declared gossip keys, print what is missing, and take the next step. The
# keys are in $KEYRING, the primary key first, and have the fingerprints $GOSSIP_FINGERPRINTS. Every member can read the
# messages of every other at each step: install a key before any member uses it, and remove a key after no member uses it.
# gossip.sh comes before this file.
rotate() {
    # The kubelet may take some time to notice that the Secret has changed.
    file_has_declared_keys || { echo "$KEYRING does not have the declared keys yet"; return; }
    primary=${wanted%% *}
    look_at_keys || { echo "$said"; return; }
    asked=$(agents) || { echo "$asked"; return; }
    away=$(away)
    set -- $asked $OUTSIDE_AGENTS
    shift $(echo "$away" | grep -c .)
    [ "$all" = $# ] || { echo "$all members have answered, and there should be $#"; return; }
    for key in $wanted; do
        among "$key:$all" $keys || { change POST "$key" "is not installed on every member"; return; }
    done
    among "$primary:$all" $primary_keys || { change PUT "$primary" "is not the primary key of every member"; return; }
    for pair in $keys; do
        among "${pair%:*}" $wanted || { change DELETE "${pair%:*}" "is not removed from every member"; return; }
    done
}

# `change METHOD KEY STATE`: change a key of all members, and print its state before.
change() {
    # An agent that was away would keep the old keys, and could not join any more.
    if [ -n "$away" ]; then
        echo "The gossip keys cannot change while these agents are away. Start them, or remove them from outsideAgents:" $away
        return
    fi
    said=$(keyring "$1" "$2") || echo "$said"
    echo "The gossip key with the fingerprint $(fingerprint "$2") $3"
}

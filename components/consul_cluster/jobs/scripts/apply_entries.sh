# Write the config entries in $ENTRIES, and delete the others whose Meta has $ENTRY_MARK. Idempotent. Consul validates each change
# against all other entries, so the script first finds an order of changes on a temporary agent that has a copy of them:
# docs/adr/0040-try-config-entries-first.md. If there is none, it changes nothing and exits with $REFUSED.
# A step is PUT:FILE or DELETE:KIND/NAME. management_token.sh comes before this file.

# Like call_servers, for the temporary agent.
call_trial() {
    path=$1
    shift
    curl --silent --show-error --max-time 10 --unix-socket trial.sock "$@" "http://localhost/v1/$path"
}

# `take CALL STEP`: if Consul refuses the step, print the entry and the reason in one line, and fail.
take() {
    case $2 in
    PUT:*) verb=write answer=$($1 config --request PUT --data-binary "@${2#*:}" --write-out ' %{http_code}' 2>&1) ;;
    *) verb=delete answer=$($1 "config/${2#*:}" --request DELETE --write-out ' %{http_code}' 2>&1) ;;
    esac
    [ "${answer##* }" != 200 ] || return 0
    entry=${2#*:}
    echo "Cannot $verb ${entry#declared/}:" ${answer% *}
    return 1
}

# Save the cluster's entries in live/, and list them in the files own and foreign. Consul ignores the case of names.
read_live() {
    call_servers "config/{$ENTRY_KINDS}?pretty" --fail --fail-early >listed || return
    touch own foreign copies
    awk -F '"' -v mark="$ENTRY_MARK" '
        /^    [{]/ { file = "live/" ++count; name = "mesh"; marked = 0 }
        /^        "/ { key = $2; if (key == "Kind") kind = $4; if (key == "Name") name = tolower($4) }
        /^            "/ && key == "Meta" && $2 "=" $4 == mark { marked = 1 }
        /^    [}]/ {
            print "}" >file; close(file); print "PUT:" file >"copies"; file = ""
            list = marked && name ~ /^[-a-z0-9*]+$/ ? "own" : "foreign"
            print kind "/" name >list
        }
        file { print >file }' listed
}

# Save the declared entries in declared/KIND/NAME, and list them in the file names.
read_declared() {
    touch names
    [ -e "$ENTRIES" ] || return 0
    for kind in $(cut -d / -f 1 "$ENTRIES" | uniq); do mkdir -p "declared/$kind"; done
    awk '{ file = "declared/" $1; print $1 >"names"; print substr($0, length($1) + 2) >file; close(file) }' "$ENTRIES"
}

start_trial() {
    env -i PATH="$PATH" consul agent -dev -node=trial -datacenter="$DATACENTER" -log-level=error -hcl='disable_update_check = true' \
        -hcl='addresses { http = "unix://trial.sock" } ports { dns = -1, grpc = -1, grpc_tls = -1, serf_wan = -1 }' >trial.log 2>&1 &
    trial=$!
    trap 'kill -9 "$trial" 2>/dev/null' EXIT
    started=$(date +%s)
    # A new leader accepts intentions a moment after the other kinds.
    until take call_trial DELETE:service-intentions/none >/dev/null; do
        if ! kill -0 "$trial" 2>/dev/null || [ $(($(date +%s) - started)) -ge "$ENTRIES_TIMEOUT" ]; then
            echo "The temporary agent that validates them does not start: $(tail -n 5 trial.log)"
            return 1
        fi
        sleep 0.2
    done
}

# `settle STEP …`: take the steps on the temporary agent, and add them to the file plan. Repeat those that it refuses while others
# succeed. If some remain, fail with them in $left, and with the reasons in the file refusals.
settle() {
    left=$*
    while [ "$left" ]; do
        tried=$left left=''
        : >refusals
        for step in $tried; do
            if take call_trial "$step" >>refusals; then echo "$step" >>plan; else left="${left:+$left }$step"; fi
        done
        [ "$left" != "$tried" ] || return 1
    done
}

# Print the entries that may keep others from changing one at a time: those that join services whose protocol changes, those whose
# subsets are all replaced, and those that use the subsets of a resolver that must go.
suspects() {
    sed -n -E 's#.*chain "([^"]*)" uses inconsistent protocols.*#service-router/\1 service-splitter/\1 service-resolver/\1#p' refusals
    sed -n -E 's#^Cannot write (service-(router|splitter)/[^:]*): .* does not have a subset named.*#\1#p' refusals
    for service in $(sed -n -E 's#^Cannot [a-z]* service-resolver/.* service ("[^"]*") does not have a subset named.*#\1#p' refusals); do
        grep -rlF "$service" declared | grep -E -o 'service-(router|splitter|resolver)/.*' | sort -r
    done
}

# Print the first suspect that the stack declares, and that is not yet put off until $later.
next_suspect() {
    for entry in $(suspects); do
        case "$later " in *"/$entry "*) continue ;; esac
        if [ -e "declared/$entry" ]; then echo "$entry"; return; fi
    done
    return 1
}

# Write the steps to the file plan. Writes come first, so that a call which the old and the new intentions allow is never denied.
make_plan() {
    settle $(cat copies)
    : >plan
    steps="$(sed 's|^|PUT:declared/|' names) $(cat names names own | sort | uniq -u | sed 's/^/DELETE:/')" later=''
    until settle $steps; do
        suspect=$(next_suspect) || return
        steps="DELETE:$suspect $(printf '%s\n' $left | grep -vxF "PUT:declared/$suspect")"
        later="$later PUT:declared/$suspect"
    done
    settle $later
}

apply_entries() {
    set -f
    mkdir live && read_live && read_declared || return 1
    [ -s names ] || [ -s own ] || return 0
    if taken=$(sort names foreign | uniq -d | head -n 10 | grep .); then
        echo "Consul already has these entries, and this stack did not write them:" $taken
        echo "Remove them from the settings, or hand them over to the stack: docs/intentions.md, Entries of others"
        return "$REFUSED"
    fi
    start_trial || return 1
    if ! make_plan; then
        head -n 4 refusals | cut -c 1-400
        echo "Correct the settings intentions and configEntries, or the entry that Consul names"
        return "$REFUSED"
    fi
    for step in $(cat plan); do
        take call_servers "$step" || return 1
    done
}

deadline=''
while :; do
    work=$(mktemp -d) || exit 1
    said=$(exec 2>&1; choose_management_token && cd "$work" && apply_entries)
    status=$?
    rm -r "$work"
    [ "$status" != 0 ] || break
    if [ "$status" = "$REFUSED" ]; then
        echo "The config entries are refused${deadline:+ after an attempt that may have changed some}."
        [ "$deadline" ] || echo "None was changed."
        echo "$said"
        exit "$REFUSED"
    fi
    deadline=${deadline:-$(($(date +%s) + ENTRIES_TIMEOUT))}
    if [ "$(date +%s)" -ge "$deadline" ]; then
        echo "The config entries are not in place after $ENTRIES_TIMEOUT s:"
        echo "$said"
        exit 1
    fi
    sleep 1
done
echo "The config entries are in place"

# End the peerings that have $ENTRY_MARK and are not in $PEERS. Write the prepared queries in $QUERIES, and delete the others that
# have the mark. Idempotent. Exit with $REFUSED if a query of somebody else has a declared name. management_token.sh comes before
# this file.

# `ask PATH [OPTION…]`: put the answer of the servers into $answer. Print it and fail if it is an error.
ask() { answer=$(call_servers "$@" --fail-with-body 2>&1) || { echo "$answer"; return 1; }; }

end_peerings() {
    [ "$PEERING" = on ] || return 0
    ask "peerings?pretty" || return
    marked=$(printf %s "$answer" | awk -F '"' -v mark="$ENTRY_MARK" '
        /^        "Name"/ { name = $4 }
        /^            "/ && $2 "=" $4 == mark { print name }')
    for peer in $marked; do
        case " $PEERS " in *" $peer "*) ;; *) ask "peering/$peer" --request DELETE || return ;; esac
    done
}

# Print a line for each change: `POST query JSON`, `PUT query/ID JSON` or `DELETE query/ID`; or `TAKEN NAME`.
query_steps() {
    printf %s "$answer" | awk -F '"' -v mark="$ENTRY_MARK" -v file="$QUERIES" '
        /^        "ID"/ { id = $4; marked = 0 }
        /^        "Name"/ { name = tolower($4) }
        /^                "/ && $2 == mark { marked = 1 }
        /^    [}]/ { if (marked) own[name] = id; else foreign[name] }
        END {
            while ((getline line <file) > 0) {
                split(line, words, " ")
                if (words[1] in foreign) print "TAKEN", words[1]
                else print (words[1] in own ? "PUT query/" own[words[1]] : "POST query"), words[2]
                delete own[words[1]]
            }
            for (name in own) print "DELETE query/" own[name]
        }'
}

apply_queries() {
    ask "query?pretty" && steps=$(query_steps) || return 1
    if taken=$(echo "$steps" | sed -n 's/^TAKEN //p' | head -n 10 | grep .); then
        echo "Consul already has prepared queries with these names, and this stack did not write them:" $taken
        echo "Remove them from the setting failover, or delete them in Consul: docs/peering.md, Failover"
        return "$REFUSED"
    fi
    echo "$steps" | while read -r method target body; do
        [ -z "$method" ] || ask "$target" --request "$method" --data "$body" || exit
    done
}

deadline=$(($(date +%s) + ENTRIES_TIMEOUT))
until said=$(exec 2>&1; choose_management_token && end_peerings && apply_queries); do
    [ $? != "$REFUSED" ] || { echo "$said"; exit "$REFUSED"; }
    if [ "$(date +%s)" -ge "$deadline" ]; then
        echo "The peerings and prepared queries are not in place after $ENTRIES_TIMEOUT s:"
        echo "$said"
        exit 1
    fi
    sleep 1
done
echo "The peerings and prepared queries are in place"

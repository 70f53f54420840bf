# Compare a namespace's entries with Consul's. The inputs are what team_entries.jq prints, and Consul's lists of entries.
# Print a line for team_events.jq, and then a line `KIND/NAME METHOD PATH [JSON]` for each change.

def id: "\(.Kind)/\(.Name | ascii_downcase)";
def rank: .Kind as $kind | env.KINDS | split(",") | index($kind);
def manager: .Meta["managed-by"];
def source: .Meta["config-map"] // "" | ltrimstr("\(env.NAMESPACE)/");

# Consul adds defaults to an entry, so the mark says whether it is up to date.
def mark: {"managed-by": env.TEAM_MARK, "config-map": "\(.namespace)/\(.name)", "config-map-version": .resourceVersion};

def conflict:
    if . == null or manager == env.TEAM_MARK then null
    elif manager == env.STACK_MARK then "the stack has the entry \(id), which wins: remove one of the two"
    else "Consul has an entry \(id) of somebody else: ask the stack's owner to delete it" end;

input as {$own, $maps, $items}
| ([inputs[] | select(.Name | ascii_downcase | IN($own[])) | {key: id, value: .}] | from_entries) as $live
| [$items[] | select(.entry) | .id = (.entry | id) | .entry.Meta += ($maps[.map] | mark) | .problem = ($live[.id] | conflict)] as $declared
| ($items | map(select(.problem))) as $wrong
# An item that cannot be read may be the new version of any entry, so its ConfigMap loses none.
| [$live[] | select(manager == env.TEAM_MARK and (id | IN($declared[].id) | not) and (source | IN($wrong[].map) | not))] as $removed
| {$maps, items: ($wrong + ($declared | map(del(.entry)))), removed: ($removed | map({map: source, id: id}))},
  ($declared | sort_by(.entry | rank)[] | select(.problem == null and ($live[.id].Meta + ($maps[.map] | mark)) != $live[.id].Meta)
      | "\(.id) PUT config?cas=\($live[.id].ModifyIndex // 0) \(.entry)"),
  ($removed | sort_by(-rank)[] | "\(id) DELETE config/\(id)?cas=\(.ModifyIndex)")

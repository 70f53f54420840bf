# Read the list of the ConfigMaps of the namespace NAMESPACE. rules_sync.sh describes the variables.
# Print {own, maps, items}. `own` are the namespace's services. An item is {map, key, entry}, or {map, key, problem}.

def kinds: env.KINDS | split(",");
def shown: tojson | .[:80];

# Consul accepts a key in any case, and with underscores.
def letters: ascii_downcase | split("_") | join("");
def value($key): first(to_entries[] | select(.key | letters == $key).value) // null;
def has_unclear_keys: any(.. | objects | keys[] | explode[]; . > 127) or (keys | map(letters) | length != (unique | length));

# The services of this cluster to which a router, a splitter or a resolver sends calls. Consul accepts a list for a map, and vice versa.
def below($key): if type == "array" then .[] | below($key) else objects | to_entries[] | select($key == (.key | letters, "*")).value end;
def targets: (below("routes") | below("destination")), below("splits"), below("redirect"), (below("failover") | below("*") | ., below("targets"))
    | [.] | flatten[] | select([below("peer")] | . == [] or any(. == "" or . == null)) | below("service") | select(. != "" and . != null);

# Consul passes these values on unchecked. The callers' Envoys would reject them, and could then miss updates for other services too.
def number($key): first(below($key) | tonumber?) // 0;
def balancer_problems: below("loadbalancer")
    | (below("ringhashconfig") | values | select(number("maximumringsize") as $most | number("minimumringsize") | . < 1 or . > $most or $most > 8388608)
        | "RingHashConfig needs a MinimumRingSize of 1 or more, and a MaximumRingSize from there to 8388608"),
      (below("leastrequestconfig") | values | select(number("choicecount") < 2) | "LeastRequestConfig needs a ChoiceCount of 2 or more");
def regex_problems: below("routes") | below("match") | .. | objects | below("pathregex", "regex") | strings | . as $regex
    | select(test("\\(\\?(<?[=!]|>)|\\\\[1-9]") or (try ("" | test($regex | split("(?P<") | join("(?<")) | false) catch true))
    | "\(shown) cannot be used; allowed: a regular expression of RE2, which has no lookaround and no backreference";
def header_problems: (below("routes") | below("destination")), below("splits") | below("requestheaders", "responseheaders")
    | (below("add", "set") | objects | to_entries[]), (below("remove") | {key: (.. | strings), value: ""})
    | select((.key | test("\\A(?!host\\z)[-\\w.]+\\z"; "i") | not)
        or (.value | tostring | test("\\A([^%[:cntrl:]]|%%|%[A-Z_0-9]+(\\([^)]*\\))?(:[0-9]+)?%)*\\z") | not))
    | "the header \(.key | shown) cannot be changed; allowed: a name other than Host, and a value on one line, with %% for %";

def not_own: "the service \(shown) does not belong to this namespace alone. Correct the name, or ask the stack's owner to add "
    + "\(env.NAMESPACE)/\(tostring | .[:80]) to serviceLogins";

def problems($own):
    if type != "object" then "it is not a config entry: write a JSON object with Kind and Name, or a list of such objects"
    elif has("apiVersion") then "it is a Kubernetes resource: consul-cluster convert makes a ConfigMap of it"
    elif has_unclear_keys then "a key appears in two spellings, or has a character that is not ASCII"
    elif value("kind") | IN(kinds[]) | not then "Kind = \(value("kind") | shown) cannot be used; allowed: \(kinds | join(", "))"
    elif value("name") | type != "string" or . == "*" then "Name = \(value("name") | shown) cannot be used; allowed: a service of this namespace"
    elif value("meta") // {} | type != "object" then "Meta must be a map"
    else (value("name"), targets | select(IN($own[]) | not) | not_own), balancer_problems, regex_problems, header_problems,
        (keys[] | select(letters | IN("destination", "envoyextensions"))
            | "\(.) cannot be used, because it changes the proxies of others: move the entry to the stack's configEntries")
    end;

def normalized: with_entries(select(.key | letters | IN("kind", "name", "meta", "createindex", "modifyindex", "hash") | not))
    + {Kind: value("kind"), Name: value("name"), Meta: (value("meta") // {})};

# jq's own message would repeat the text.
def parsed: try {json: (ltrimstr("\ufeff") | fromjson)}
    catch {problem: "it is not JSON\(match(" at line [0-9]+, column [0-9]+").string // ""): write JSON without comments, not YAML or HCL"};

# Servers, the mesh sync and Envoys read these entries too.
def limited: if length > 100000 then {problem: "it has \(length) characters; allowed: at most 100000"} else parsed end;

def items($own): limited | if .problem then . else [.json] | flatten[] | first({problem: problems($own)}, {entry: normalized}) end;

def without_duplicates: map(select(.problem)) + [map(select(.entry)) | group_by(.entry | [.Kind, .Name])[]
    | (.[:5] | map("\(.map)/\(.key)") | join(" and ")) as $places
    | if length == 1 then .[] else .[] | {map, key, problem: "\(.entry.Kind)/\(.entry.Name) is in \($places): keep one"} end];

[env.TEAM_SERVICES | split(" ")[] | split("/") | select(.[0] == env.NAMESPACE)[1]] as $own
| {
    $own,
    maps: (.items | map(.metadata | {key: .name, value: {name, namespace, uid, resourceVersion}}) | from_entries),
    items: ([.items[] | {map: .metadata.name} + (
        (.data // {} | to_entries[] | {key} + (.value | items($own))),
        (.binaryData // {} | {key: keys[], problem: "it is not text: save it as UTF-8"})
    )] | without_duplicates)
}

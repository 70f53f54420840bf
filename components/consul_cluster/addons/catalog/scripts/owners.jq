# The functions that say to whom instances and names belong. sync.sh describes the keys and the variables.

# INDEX would copy its result at each step in jq 1.6.
def by(key): map({key: key, value: .}) | from_entries;

def is_registered: .metadata.annotations["consul-cluster/service"] // "false" | trimmed | ascii_downcase != "false";

def service_key: .metadata | "\(.namespace).\(.name)";
def slice_key: .metadata | "\(.namespace).\(.labels["kubernetes.io/service-name"] // "")";

# Group instances and checks by their key. A regular expression is slow, so it runs once for each group.
def by_key: map({key: (.ServiceID // .ID | split(".")[:-1][:2] | join(".")), value: .}) | group_by(.key)
    | map({key: (.[0].key | if test("\\A\(env.KEY_PATTERN)\\z") then . else "external" end), value: map(.value)})
    | group_by(.key) | map({key: .[0].key, value: [.[].value[]]}) | from_entries;

# A value that changes whenever one of these instances and checks is added, changed or removed.
def version: [length, (map(.ModifyIndex) | add)];

# The namespaces that may use a name; null if the name is not reserved.
def owners: "/\(.)" as $suffix | [env.OWNERS | split(" ")[] | select(endswith($suffix)) | split("/")[0]]
    | if . == [] then null else . - [""] end;
def is_external: "/\(.)" | IN(env.OWNERS | split(" ")[]);
def may_be_used_in($namespace): owners | . == null or any(. == $namespace);

# Print what the pod's annotations say, from the variables PORT, CHECK, TAGS, META and MESH. annotation_rules.py describes their forms.

def trimmed: match("\\S([\\s\\S]*\\S)?").string // "";
def filled: map(trimmed | select(. != ""));

# The lines of a text or, if it has only one, its parts between commas.
def items: split(if test("\n[ \t]*\\S") then "\n" else "," end) | filled | map(gsub("[\t\r]"; " "));

# For items that contain no comma: both commas and line breaks separate them.
def plain_items: [split("\n")[] | split(",")[]] | filled;

def port: tonumber? // error("an annotation has \(tojson) in place of a port");
def pair($separator): split($separator) | {key: (.[0] | trimmed), value: (.[1:] | join($separator) | trimmed)};

(env.PORT // "" | plain_items | map(if contains("=") then pair("=") else {value: .} end | {name: .key, number: (.value | port)})) as $ports
| {
    $ports,
    tags: (env.TAGS // "" | items),
    meta: (env.META // "" | items | map(pair("=")) | from_entries),
    upstreams: (env.MESH // "" | plain_items | map(select(contains(":")) | pair(":") | {name: .key, port: (.value | port)})),
    check: (env.CHECK // "" | " " + trimmed | capture(" (?<kind>[^:/]*):?(?<port>[0-9]*)(?<path>.*)")
        | .kind = ((.kind | select(. != "") | ascii_downcase) // if .path == "" then "tcp" else "http" end)
        | .port = ((.port | select(. != "") | tonumber) // $ports[0].number))
}

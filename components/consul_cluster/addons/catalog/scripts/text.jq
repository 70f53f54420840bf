# The functions that read the lists in annotations. The programs that use them follow this one.

def trimmed: match("\\S([\\s\\S]*\\S)?").string // "";
def filled: map(trimmed | select(. != ""));

# The lines of a text or, if it has only one, its parts between commas.
def items: split(if test("\n[ \t]*\\S") then "\n" else "," end) | filled | map(gsub("[\t\r]"; " "));

# For items that contain no comma: both commas and line breaks separate them.
def plain_items: [split("\n")[] | split(",")[]] | filled;

def pair($separator): split($separator) | {key: (.[0] | trimmed), value: (.[1:] | join($separator) | trimmed)};

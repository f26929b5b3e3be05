#!/bin/bash
# cleanups.sh DIRECTORY...: fails, and names file and line, where a function may return while a variable with a cleanup is not set yet: then
# whatever lay on the stack is freed. Compilers do not see it, because the cleanup gets an address.
set -euo pipefail
export LC_ALL=C
for dir in "${@:?no directory given}"; do
  [ -n "$(find "$dir" -name '*.[ch]' -print -quit)" ] || { echo "cleanups: no sources below $dir" >&2; exit 2; }
done
found=$(find "$@" -name '*.[ch]' -print0 | sort -z | xargs -0 awk '
        FNR == 1 || /^}/ { split("", open) }
        /^[ \t]+(CLEANUP\([a-z0-9_]+\)|cleanup_[a-z0-9_]+) [^=]*;/ {
                text = $0
                sub(/;.*/, "", text)
                n = split(text, words, /[^A-Za-z0-9_]+/)
                open[words[n]] = FNR
                next
        }
        {
                for (name in open)
                        if ($0 ~ "(^|[^A-Za-z0-9_])" name "([^A-Za-z0-9_]|$)")
                                delete open[name]
        }
        /(^|[^A-Za-z0-9_])return([^A-Za-z0-9_]|$)/ {
                for (name in open)
                        printf "%s:%d: it may return before %s of line %d is set\n", FILENAME, FNR, name, open[name]
                split("", open)
        }')
[ -z "$found" ] || { echo "$found" >&2; exit 1; }

#!/bin/bash
# symbols.sh FILE...: no two of these objects and archives define the same global symbol. The linker
# would silently prefer an object's definition to an archive's.
set -euo pipefail

symbols=$("${NM:-nm}" --extern-only --defined-only "$@" | awk '$2 ~ /^[TDBR]$/ { print $3 }' | sort)
[[ -n $symbols ]]
twice=$(uniq -d <<<"$symbols" | grep -v '^main$\|^__' || true)
if [[ -n $twice ]]; then
        echo "defined more than once: $twice" >&2
        exit 1
fi

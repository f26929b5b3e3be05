#!/bin/bash
# Three jobs add to a list with compare-and-swap, and repeat on status 5.
. /run/sandbox/common.sh || exit

add() {
        local old
        while old=$(<"$TREE/list"); do
                printf '%s\n' "$old" "$1" | command coterie put "$TREE/list" \
                        --if-sha256 "$(echo "$old" | sha256sum | cut -c-64)" 2>/dev/null
                case $? in 0) return ;; 5) ;; *) echo failed && return ;; esac
        done
}

echo start >"$TREE/list"
for job in a b c; do add $job & done
wait
sort "$TREE/list"

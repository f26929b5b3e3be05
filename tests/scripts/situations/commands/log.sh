#!/bin/bash
# A script splits a message that was logged behind sudo into columns.
. /run/sandbox/common.sh || exit

(
        echo 1 >/proc/self/loginuid # as if the user "daemon" had logged in
        exec coterie log --append --tag test hello >&2
)
coterie log -n 1 | awk '{ print "command:", NF, "columns, then", $NF }'
awk 'END { print "file:", NF, "columns" }' "$TREE/.coterie/log"
coterie log -n 1 --json | keys log

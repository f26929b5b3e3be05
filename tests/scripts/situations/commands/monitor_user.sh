#!/bin/bash
# A member of control_group monitors a node, and can change nothing.
. /run/sandbox/common.sh || exit

monitor() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }

deploy_app
coterie stop >&2
coteried --standalone --db /var/lib/coterie/tree.db --log-size 1M --run-dir /run/coterie \
        --control-group nogroup --log-file /run/coteried.log "$TREE"
getfattr "$APP" # the status has a key for each kind of request so far
for command in status members metrics locks usage get log 'rule list' 'service status' \
        'set history=off' 'history /app' 'changes /app' 'undo /app --yes' 'put /app/a' stop; do
        # shellcheck disable=SC2086
        try "$command" monitor coterie $command
done
monitor coterie status --json | jq -c '{writable, mode}'
monitor coterie status --json | keys status
monitor cat "$TREE/.coterie/status" | keys file

#!/bin/bash
# An agent puts an unrelated file every few seconds. Somebody else calls `undo`.
# options: sleeps
. /run/sandbox/common.sh || exit

deploy_app
program agent <<'END'
for user in u1 u2 u3; do
        echo key | coterie put "$APP/$user"
        sleep 5
done
END
setsid -w ./agent
try undo setsid -w coterie undo "$APP" --yes
files

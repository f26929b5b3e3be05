#!/bin/bash
# A hook of `watch` takes back the bad file that a job puts after a good one.
. /run/sandbox/common.sh || exit

hook_has_run() { setsid -w touch "$APP/b" && test -e checked; }

deploy_app
program hook <<'END'
if grep -rq bad "$APP"; then
        coterie undo "$APP" --yes
        echo "undo: exit $?" >>undone
fi
touch checked
END
exec coterie watch "$APP" --exec ./hook >&2 &
await hook_has_run
setsid -w sh -c 'echo 1 | coterie put "$APP/a"; sleep 1; echo bad | coterie put "$APP/c"'
await test -s undone
cat undone
files

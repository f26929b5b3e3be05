#!/bin/bash
# One step of a CI job puts three files. The next step, in another session, calls `undo`.
. /run/sandbox/common.sh || exit

deploy_app
program step <<'END'
echo 1 | coterie put "$APP/a"
echo 2 | coterie put "$APP/b"
echo bad | coterie put "$APP/c"
END
setsid -w ./step
try undo setsid -w coterie undo "$APP" --yes
files

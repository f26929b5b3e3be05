#!/bin/bash
# A script on a terminal edits a file that has a local change.
. /run/sandbox/common.sh || exit

start_service
echo local >"$TARGET/a"
wait_for_service
program change <<'END'
EDITOR='sed -i s/old/new/' coterie edit "$APP/a"
echo "edit: exit $?" >status
END
on_terminal ./change | count_questions
cat status
files

#!/bin/bash
# A revert behind `ssh -t` empties a directory.
. /run/sandbox/common.sh || exit

mkdir "$APP"
before=$(position)
echo x >"$APP/a"
on_terminal "coterie revert $APP --to $before" | count_questions
files

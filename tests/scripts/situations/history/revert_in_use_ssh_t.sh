#!/bin/bash
# A revert behind `ssh -t` replaces a file that is open for writing.
. /run/sandbox/common.sh || exit

deploy_app
before=$(position)
exec 7>>"$APP/a"
echo x >&7
sync "$APP/a"
on_terminal "coterie revert $APP --to $before" | count_questions
files

#!/bin/bash
# A script on a terminal rolls back a first deployment, which empties the directory.
. /run/sandbox/common.sh || exit

mkdir "$APP"
program rollback <<END
coterie revert $APP --to $(position)
END
echo x >"$APP/a"
on_terminal ./rollback | count_questions
files

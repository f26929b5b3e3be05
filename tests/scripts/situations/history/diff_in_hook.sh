#!/bin/bash
# A hook prints the last change of a file to which another job has appended twice.
. /run/sandbox/common.sh || exit

deploy_app
setsid -w sh -c 'echo 1 >>"$APP/a"; echo 2 >>"$APP/a"'
coterie diff "$APP/a"

#!/bin/bash
# A script logs into the directory that it rolls back, and goes on afterwards.
. /run/sandbox/common.sh || exit

deploy_app
echo start >"$APP/log"
program deploy <<'END'
set -e
exec >>"$APP/log"
echo deploying
sed -i s/old/new/ "$APP/a"
coterie revert "$APP" --to "$1"
echo 'rolled back'
touch reloaded
END
try deploy ./deploy "$(position)"
ls reloaded
files

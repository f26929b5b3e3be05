#!/bin/bash
# A script removes a secret from the history.
. /run/sandbox/common.sh || exit

deploy_app
echo secret >"$APP/a"
leaked=$(position)
echo x >"$APP/a"
try forget coterie history forget "$APP/a"
try show coterie show "$APP/a" --at "$leaked"

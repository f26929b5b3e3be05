#!/bin/bash
# A script prepares a node for the previous release, and the versions stay.
. /run/sandbox/common.sh || exit

deploy_app
echo earlier >"$APP/a"
before=$(position)
echo later >"$APP/a"
try downgrade coterie history downgrade
coterie show "$APP/a" --at "$before"

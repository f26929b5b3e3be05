#!/bin/bash
# The order of the versions behind `ssh -t`.
. /run/sandbox/common.sh || exit

deploy_app
sed -i s/old/new/ "$APP/a"
PAGER='cat' on_terminal "coterie history $APP/a" | grep -oE 'created|replaced'

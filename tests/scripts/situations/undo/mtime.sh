#!/bin/bash
# The modification time of a file that `undo` has brought back.
. /run/sandbox/common.sh || exit

deploy_app
touch -d 2020-01-01 "$APP/a"
sed -i s/old/new/ "$APP/a"
try undo coterie undo "$APP" --yes
if [ "$(date -r "$APP/a" +%Y)" = 2020 ]; then echo 'old time'; else echo 'new time'; fi

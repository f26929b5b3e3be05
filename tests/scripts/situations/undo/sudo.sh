#!/bin/bash
# Each step runs behind sudo.
. /run/sandbox/common.sh || exit

deploy_app
sudo sed -i s/old/new/ "$APP/a"
sudo sed -i s/old/new/ "$APP/b"
try undo sudo coterie undo "$APP" --yes
files

#!/bin/bash
# A directory that was opened to everybody is rolled back along with its files.
. /run/sandbox/common.sh || exit

deploy_app
chmod 750 "$APP"
before=$(position)
chmod 755 "$APP"
sed -i s/old/new/ "$APP/a"
try revert coterie revert "$APP" --to "$before"
files

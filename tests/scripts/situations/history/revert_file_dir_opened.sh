#!/bin/bash
# A file is rolled back after its directory was opened to everybody.
. /run/sandbox/common.sh || exit

deploy_app
chmod 750 "$APP"
before=$(position)
chmod 755 "$APP"
sed -i s/old/new/ "$APP/a"
try revert coterie revert "$APP/a" --to "$before"
files

#!/bin/bash
# A script prints its last change as a patch.
. /run/sandbox/common.sh || exit

deploy_app
sed -i s/old/new/ "$APP/a"
sed -i s/old/new/ "$APP/b"
coterie diff "$APP"
coterie diff "$APP/a"

#!/bin/bash
# A dump from before a mistaken `chmod -R` and `chown -R` is loaded over the tree.
. /run/sandbox/common.sh || exit

deploy_app
echo key | install -m 600 /dev/stdin "$APP/key"
coterie dump tree.tar >&2
chmod -R a+rX "$APP"
try 'after opening' coterie load tree.tar --merge
stat -c '%a %u' "$APP/key"
chmod 600 "$APP/key"
chown -R 1234 "$APP"
try 'after giving away' coterie load tree.tar --merge --expose
stat -c '%a %u' "$APP/a"

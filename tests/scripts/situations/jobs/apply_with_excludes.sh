#!/bin/bash
# A checkout shares its directory with keys that it must leave alone.
. /run/sandbox/common.sh || exit

deploy_app
install -d -m 700 "$APP/secrets"
echo key | install -m 600 /dev/stdin "$APP/site.key"
echo token >"$APP/secrets/token"
mkdir src/.git 'src/my notes'
touch src/.git/HEAD src/README.md 'src/my notes/todo'
rm src/c
try apply coterie apply src --to "$APP" --delete --exclude '*.key' --exclude /secrets/ \
        --exclude '*.md' --exclude 'my notes'
files

#!/bin/bash
# A deployment runs over files that an administrator has edited by hand.
. /run/sandbox/common.sh || exit

deploy_app
sed -i s/old/hotfix/ "$APP/a"
echo hotfix | coterie put "$APP/b"
cp "$APP/c" "$APP/c.orig"
mkdir src/conf.d
ln -s ../a src/conf.d/enabled
ln -s a src/current
try first coterie apply src --to "$APP" --delete
ln -sfn b src/current
rm src/c
mkdir src/c
try second coterie apply src --to "$APP" --delete
readlink "$APP/current"
files

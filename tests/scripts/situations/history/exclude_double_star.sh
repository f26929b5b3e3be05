#!/bin/bash
# ** in a path stands for one directory, which is all that this script needs.
. /run/sandbox/common.sh || exit

mkdir -p "$APP/site"
try set coterie set 'history_exclude=/app/**/key'
echo secret >"$APP/site/key"
echo text >"$APP/site/conf"
coterie history "$APP" | grep -o 'site/[a-z]\+' | sort -u

#!/bin/bash
# Root updates a file through a link that an application's user has switched.
. /run/sandbox/common.sh || exit

install -d -o 1234 -g 1234 "$APP"
setpriv --reuid 1234 --regid 1234 --clear-groups sh -c \
        'cd "$APP" && mkdir v1 && echo old >v1/conf && ln -s v1 current'
echo new | try put coterie put "$APP/current/conf"
mkdir src
echo more >src/extra
try apply coterie apply src --to "$APP/current" --owner 1234:1234
files

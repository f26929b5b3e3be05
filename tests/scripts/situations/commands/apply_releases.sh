#!/bin/bash
# A deployment fills a new directory, switches a link, and updates through that link.
. /run/sandbox/common.sh || exit

mkdir -p "$APP/releases" src
for release in 1 2; do
        echo $release >src/version
        try apply coterie apply src --to "$APP/releases/$release"
        ln -sfn releases/$release "$APP/current"
done
echo fix | try put coterie put "$APP/current/hotfix"
try 'apply through the link' coterie apply src --to "$APP/current" --delete
files

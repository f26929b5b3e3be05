#!/bin/bash
# The recipe "Deploy from git", with a good commit, a bad one, and its correction.
. /run/sandbox/common.sh || exit

start_service
program /usr/local/sbin/deploy-web <<'END'
set -eu
umask 022
clone=$(mktemp -d)
trap 'rm -rf "$clone"' EXIT
git clone --quiet --depth 1 "$1" "$clone"
coterie apply "$clone/app" --to /etc/cluster.d/app --delete
coterie service wait web
END
git init --quiet config
cp -a "$APP" config/
rm config/app/{b,c}
for text in good BAD corrected; do
        echo "$text" >config/app/a
        git -C config add .
        git -C config -c user.name=root -c user.email=root@localhost commit --quiet -m "$text"
        try "$text" coterie lock deploy-web --wait=10min -- deploy-web "file://$PWD/config"
        files "$APP"
        files "$TARGET"
done

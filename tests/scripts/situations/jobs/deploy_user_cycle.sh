#!/bin/bash
# A deploy user publishes a site, looks at a bad commit, and returns to the good one.
. /run/sandbox/common.sh || exit

hand_over
program job <<'END'
umask 002
mkdir -p site/css
echo "$1" | tee site/index.html >site/css/main.css
ln -sfn index.html site/default.html
coterie apply site --to "$APP" --delete
END
try good as_deploy setsid -w ./job good
good=$(position)
try bad as_deploy setsid -w ./job bad
as_deploy coterie changes "$APP" -n 1 -p | grep '^[-+]'
as_deploy coterie show "$APP/index.html" --at "$good"
try revert as_deploy coterie revert "$APP" --to "$good"
echo x | try put as_deploy coterie put "$APP/robots.txt"
echo x | try outside as_deploy coterie put "$TREE/motd"
files

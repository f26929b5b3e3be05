#!/bin/bash
# A post-receive hook deploys the output of `git archive`, whose files are group-writable.
. /run/sandbox/common.sh || exit

deploy_app
git init -q src
echo new >src/a
git -C src add .
git -C src -c user.name=a -c user.email=a@example.org commit -qm change
mkdir stage
git -C src archive HEAD | tar -x -C stage
try apply coterie apply stage --to "$APP" --delete
files

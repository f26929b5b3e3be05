#!/bin/bash
# The guide's commands for pruning backups, and for sending them elsewhere.
. /run/sandbox/common.sh || exit

deploy_app
try init coterie repo init repo
try backup coterie repo backup repo
try prune coterie repo prune repo --keep-last 3 --keep-daily 7
try init coterie repo init copy
coterie repo export repo - | try import coterie repo import copy -
try restore coterie repo restore copy latest --to restored
files restored
mkdir loaded
coterie dump - | try 'load --into' coterie load - --into loaded
files loaded
coterie dump | zstd >tree.tar.zst
rm -r "$APP"
try load coterie load tree.tar.zst
files

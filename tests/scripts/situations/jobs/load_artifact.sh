#!/bin/bash
# CI unpacks the tar file of each build into a directory of the tree.
. /run/sandbox/common.sh || exit

mkdir -p "$APP" build/conf.d
for build in 1 2; do
        echo $build | tee build/version >build/conf.d/$build.conf
        tar -czf build.tgz --owner=0 --group=0 -C build .
        coterie load build.tgz --into "$APP" --merge --json | jq -c '{files, directories, left_out}'
done
try 'without --merge' coterie load build.tgz --into "$APP"
head -c 100 build.tgz | try 'cut short' coterie load - --into "$APP" --merge
files

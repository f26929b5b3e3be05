#!/bin/bash
# CI on a hardened host checks out with the umask 027, from the first deployment on.
. /run/sandbox/common.sh || exit

umask 027
for commit in 1 2; do
        rm -rf checkout
        mkdir -p checkout/conf.d
        echo $commit | tee checkout/main.conf >checkout/conf.d/$commit.conf
        chown -R 1234:1234 checkout
        try "commit $commit" coterie apply checkout --to "$APP" --delete --owner root:33
done
files

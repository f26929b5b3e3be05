#!/bin/sh
# The tree before the partition. Run in an empty directory.
set -eu
umask 022
mkdir site site/sub old dir
for name in conf twice site/index site/sub/page old/file log rotated a b moved linked dir/x; do
        echo "$name: port = 80" >$name
done
chmod 640 conf
chown 12:34 conf

#!/bin/bash
# After an audit, a script's source no longer lets others write, and is deployed again.
. /run/sandbox/common.sh || exit

mkdir src
echo old | install -m 666 /dev/stdin src/a
try first coterie apply src --to "$APP"
chmod 644 src/a
try second coterie apply src --to "$APP"
files

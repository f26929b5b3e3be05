#!/bin/bash
# Keys for a service group are rotated from a private staging directory.
. /run/sandbox/common.sh || exit

for key in one two; do
        stage=$(mktemp -d)
        echo $key | install -m 640 /dev/stdin "$stage/key"
        echo $key | install -m 644 /dev/stdin "$stage/cert"
        chmod 750 "$stage"
        try apply coterie apply "$stage" --to "$TREE/tls" --delete --owner root:33
done
files

#!/bin/bash
# A CI user's checkout is deployed twice as root's, as the guide says.
. /run/sandbox/common.sh || exit

deploy_app
for text in one two; do
        echo $text | tee src/a >src/$text
        chown -R 1234:1234 src
        try apply coterie apply src --to "$APP" --delete --owner root:root
done
files

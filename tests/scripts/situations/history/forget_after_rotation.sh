#!/bin/bash
# A hook forgets the old versions of each key that it rotates, also at its first run.
. /run/sandbox/common.sh || exit

mkdir "$APP"
for key in one two; do
        echo $key | coterie put "$APP/key" --mode 0600
        try forget coterie history forget "$APP/key"
done
try again coterie history forget "$APP/key"
rm "$APP/key"
try deleted coterie history forget "$APP/key"
try directory coterie history forget "$APP"

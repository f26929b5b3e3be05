#!/bin/bash
# A playbook removes a retired secret and its versions on every run.
. /run/sandbox/common.sh || exit

mkdir "$APP"
echo secret >"$APP/key"
for run in 1 2; do
        rm -f "$APP/key"
        try "run $run" coterie history forget "$APP/key"
done

#!/bin/bash
# A playbook sets limits on a new tree, lower ones too, and repeats that.
. /run/sandbox/common.sh || exit

for run in 1 2; do
        for setting in history_age_max=7d history_bytes_max=64M history_versions_max=20 \
                'history_exclude=*.lock,/run' user_size_max=100M; do
                echo "$run $setting $(coterie set "$setting" --json | jq .changed)"
        done
        [ -e src ] || deploy_app
done

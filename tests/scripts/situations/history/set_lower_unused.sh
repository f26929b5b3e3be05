#!/bin/bash
# A script lowers limits that no version exceeds.
. /run/sandbox/common.sh || exit

deploy_app
echo new >"$APP/a"
for setting in history_age_max=14d history_bytes_max=100M history_versions_max=32 \
        'history_exclude=*.pid'; do
        try "$setting" coterie set "$setting"
done
coterie history "$APP/a" --json | grep -c position

#!/bin/bash
# A script shows each of the last 30 versions that `history` lists for a busy file.
. /run/sandbox/common.sh || exit

deploy_app
for i in {1..100}; do
        echo "$i" >"$APP/a"
done
coterie sync --checkpoint >&2
coterie history "$APP/a" --json >listed
for key in position before; do
        jq -r ".versions[-30:][].$key" listed | while read -r at; do
                try show coterie show "$APP/a" --at "$at"
        done
done | sort -u

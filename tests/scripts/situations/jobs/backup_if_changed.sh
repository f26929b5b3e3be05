#!/bin/bash
# A cron job keeps a backup only if it differs from the one before.
. /run/sandbox/common.sh || exit

deploy_app
coterie repo init repo >&2
coterie repo backup repo >&2
for edit in true 'chmod 600 a' 'mv b d' true; do
        (cd "$APP" && $edit)
        id=$(coterie repo backup repo --json | jq -r .id)
        changes=$(coterie repo diff repo --json | jq -c '[.changes[] | [.change, .path]]')
        echo "$edit: $changes"
        [ "$changes" != '[]' ] || coterie repo forget repo "$id" >&2
done
coterie repo list repo --json | jq length
coterie repo verify repo --json | keys verify

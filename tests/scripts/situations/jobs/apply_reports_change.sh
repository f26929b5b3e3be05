#!/bin/bash
# A playbook tells from the output of `apply` whether anything has changed.
. /run/sandbox/common.sh || exit

deploy_app
for edit in true 'touch d' 'rm b' true; do
        (cd src && $edit)
        echo "$edit: $(coterie apply src --to "$APP" --delete --dry-run | wc -l) lines"
        coterie apply src --to "$APP" --delete | grep -E '^(create|replace|update|delete) '
done
echo "unchanged: $(coterie apply src --to "$APP" --delete | wc -l) lines"
echo new >src/a
coterie apply src --to "$APP" --json | jq -c '.changes[] | {action, path, directory}'

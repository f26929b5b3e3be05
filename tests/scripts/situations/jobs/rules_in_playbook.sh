#!/bin/bash
# A playbook installs its rules on every run, over files that exist already.
. /run/sandbox/common.sh || exit

deploy_app
mkdir "$TREE/secrets"
echo key >"$TREE/secrets/key"
ln -s ../app/a "$TREE/secrets/link"
printf '%s\n' 'mode /secrets owner=root file=0600 dir=0700' 'mode /app group=33 file=0644' >rules
try 'without --fix' coterie rule add site --file rules
for run in 1 2; do try "run $run" coterie rule add site --file rules --replace --fix; done
try 'same name' coterie rule add site plain /app
coterie rule list
coterie rule list --json | jq -r '.[0].lines[]' |
        try 'round trip' coterie rule add site --file - --replace
try remove coterie rule remove site
try 'remove again' coterie rule remove site
files

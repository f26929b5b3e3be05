#!/bin/bash
# The guide's examples of rules and settings.
. /run/sandbox/common.sh || exit

try mode coterie rule add secrets mode /secrets owner=root file=0600 dir=0700
try unique coterie rule add ids unique '/hosts/*/<number>.conf'
try lock coterie rule add locks lock '/locks/*' after=2m
coterie rule list --json | keys rules
mkdir -p "$TREE"/{secrets,hosts/{a,b}}
touch "$TREE"/{secrets/key,hosts/a/1.conf}
try duplicate touch "$TREE/hosts/b/1.conf"
try remove coterie rule remove ids
files
for setting in 'temp_names=common,*.tmp.*,.#*' 'history_exclude=*.lock,/run' user_size_max=100M; do
        try "$setting" coterie set "$setting"
        coterie get "${setting%%=*}"
done
coterie usage --json | keys usage

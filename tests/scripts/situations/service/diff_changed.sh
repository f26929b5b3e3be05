#!/bin/bash
# The commands report a changed, a removed and a new local file.
. /run/sandbox/common.sh || exit

start_service
echo local >"$TARGET/a"
rm "$TARGET/b"
echo local >"$TARGET/new"
coterie service diff web | grep -E '^(changed|removed|new) '
coterie service diff web --json >changes
jq -c '.changes[] | [.path, .change]' changes
keys diff <changes
wait_for_service
try status coterie service status
coterie service status --json | keys status
try doctor coterie doctor

#!/bin/bash
# A rule opens existing files to a team, and another gives a directory to a service.
. /run/sandbox/common.sh || exit

mkdir "$TREE"/{team,web}
echo text | tee "$TREE/team/notes" >"$TREE/web/index.html"
echo password | install -m 600 /dev/stdin "$TREE/web/password"
try team coterie rule add team mode /team group=50 file=0664 dir=2775 quiet=yes --fix
try service coterie rule add web mode /web owner=www-data group=www-data --fix
files

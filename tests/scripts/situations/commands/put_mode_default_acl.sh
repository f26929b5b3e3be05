#!/bin/bash
# A file is put with a mode, into a directory that a team shares.
. /run/sandbox/common.sh || exit

mkdir "$APP"
setfacl -dm g:50:rwx "$APP"
echo text | try put coterie put "$APP/shared" --mode 0640
files
getfacl -pcn "$APP/shared"

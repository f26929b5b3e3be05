#!/bin/bash
# A key is put under a private umask, into a directory that a team shares.
. /run/sandbox/common.sh || exit

mkdir "$APP"
setfacl -dm g:50:rwx "$APP"
umask 077
echo key | try put coterie put "$APP/key"
files
try 'read by the team' setpriv --reuid 65534 --regid 50 --clear-groups cat "$APP/key"

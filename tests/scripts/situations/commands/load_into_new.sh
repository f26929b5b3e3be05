#!/bin/bash
# Directories are restored into new ones: a user's, a team's, and one that is closed to a user.
. /run/sandbox/common.sh || exit

install -d -o 65534 users
install -d -g 50 -m 2775 teams
mkdir closed "$APP"
setfacl -m u:65534:- closed
for name in users teams closed; do
        echo text >$name/file
        tar --acls -cf $name.tar -C $name .
        mkdir "$APP/$name"
        try "load $name" coterie load $name.tar --into "$APP/$name"
        try read setpriv --reuid 65534 --regid 50 --clear-groups cat "$APP/$name/file"
        try create setpriv --reuid 65534 --regid 50 --clear-groups touch "$APP/$name/new"
done
files

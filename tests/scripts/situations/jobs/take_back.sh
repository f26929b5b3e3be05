#!/bin/bash
# The guide's two commands take a directory back from a deploy user.
. /run/sandbox/common.sh || exit

hand_over
as_deploy sh -c 'cd "$APP"; mkdir v1; echo x >v1/page; chmod 666 v1/page; ln -s v1 current'
try rule coterie rule add app mode /app owner=root group=root --replace --fix
try chmod chmod -R go-w "$APP"
echo y | try 'put by the user' as_deploy coterie put "$APP/v1/page"
echo z | try 'put by root' coterie put "$APP/current/page"
try doctor coterie doctor
files

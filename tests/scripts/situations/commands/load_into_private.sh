#!/bin/bash
# A dump is loaded into a private directory that has other files.
. /run/sandbox/common.sh || exit

deploy_app
coterie dump tree.tar >&2
mkdir -m 700 private
touch private/notes
try load coterie load tree.tar --merge --into private
stat -c '%n %a' private
files private

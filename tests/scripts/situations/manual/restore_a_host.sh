#!/bin/bash
# The guide's steps for restoring a single host from a backup.
. /run/sandbox/common.sh || exit

deploy_app
try backup coterie backup tree.backup
rm -r "$APP"
try stop coterie stop
try check coterie check /var/lib/coterie/tree.db
mv /var/lib/coterie/tree.db* "$(mktemp -d /var/lib/coterie/old.XXXXXX)"
try restore coterie restore tree.backup --db /var/lib/coterie/tree.db
try init coterie cluster init --db /var/lib/coterie/tree.db
try start start_daemon
files

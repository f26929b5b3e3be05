#!/bin/bash
# A nightly drill restores backups into scratch databases.
. /run/sandbox/common.sh || exit

deploy_app
coterie backup tree.backup --json | keys backup
try init coterie repo init repo
try backup coterie repo backup repo
try restore coterie restore tree.backup --db a.db
coterie restore tree.backup --db b.db --json | keys restore
try 'repo restore' coterie repo restore repo latest --db c.db
try 'over a database' coterie restore tree.backup --db c.db
coterie check c.db --json | keys check

#!/bin/bash
# A nightly job marks its node, flushes and scrubs the files, and restarts the daemon.
. /run/sandbox/common.sh || exit

deploy_app
try set coterie node set state busy
try sync coterie sync
try checkpoint coterie sync --checkpoint
try scrub coterie scrub
coterie scrub --json | keys scrub
try restart coterie restart
coterie node get self state
try unset coterie node unset state
try get coterie node get self state
files

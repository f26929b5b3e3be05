#!/bin/bash
# A wrapper tells wrong calls from failures by the exit status.
. /run/sandbox/common.sh || exit

deploy_app
try 'unknown command' coterie frobnicate
try 'empty variable' coterie apply src --to ''
try 'missing source' coterie apply missing --to "$APP"
try 'missing parent' coterie apply src --to "$TREE/x/y"
try 'outside the tree' coterie put /var/tmp/f
try 'unknown setting' coterie set colour=red
try 'unknown service' coterie service wait web --timeout 1s
try 'no repository' coterie repo list missing
try 'no daemon' coterie --run-dir /var/tmp status
try 'no version' coterie show "$APP/missing" --at "$(position)"
try 'no conflicts' coterie conflicts apply --all
try 'none to drop' coterie conflicts drop --all

#!/bin/bash
# `edit` with sed as the editor.
. /run/sandbox/common.sh || exit

deploy_app
EDITOR='sed -i s/old/new/' try edit coterie edit "$APP/a"
files

#!/bin/bash
# A monitoring script asks a healthy node.
. /run/sandbox/common.sh || exit

deploy_app
try doctor coterie doctor
coterie doctor --json | keys doctor
coterie status | awk '/^[a-z]/ && !/^advice/ { print $1 }' # advice depends on the machine

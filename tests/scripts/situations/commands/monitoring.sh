#!/bin/bash
# A script collects what a node says about itself.
. /run/sandbox/common.sh || exit

before=$(position)
deploy_app
coterie version | tr -s 0-9 N
coterie version --json | keys version
coterie metrics | awk '$2 == "TYPE" { print "KEY", $3, $4 }'
try top coterie top --count 1 --interval 0.1
try trace coterie trace
try 'trace --crash' coterie trace --crash
coterie watch --since "$before" --count 1 --json >event
jq -c '{kind, path}' event
keys watch <event

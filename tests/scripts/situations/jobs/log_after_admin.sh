#!/bin/bash
# A job logs that it starts, changes rules and settings, and reads the log back.
. /run/sandbox/common.sh || exit

coterie log --append --tag provision started
try set coterie set history_age_max=90d
try rule coterie rule add keys mode '*.key' file=0600
echo "warnings: $(coterie log --severity warning --json | jq length)"
coterie log --json | jq -r 'map(select(.tag == "provision")) | last.text'
echo "newest: $(coterie log -n 1 --json | jq -r '.[0].tag')"

#!/bin/bash
# A cron job mails the warnings of the cluster log, and counts messages by tag.
. /run/sandbox/common.sh || exit

coterie log --append --tag backup started
printf '%s\n' 'disk is slow' 'disk is full' | coterie log --append --tag disk --severity warning
coterie log --since 1h --severity warning --json | jq -r '.[] | select(.tag == "disk") | .text'
coterie log | grep -o 'backup.*started' | tr -d '0-9'
coterie log -n 2 --json | jq -c 'map({tag, severity, count, uid})'
try 'nothing new' coterie log --since 1h --severity emerg

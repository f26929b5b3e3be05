#!/bin/bash
# A playbook adopts a service on every run.
. /run/sandbox/common.sh || exit

mkdir /etc/web
echo one >/etc/web/web.conf
install -m 640 -g 33 /dev/null /etc/web/key
printf '%s\n' "path = $TREE/web" 'reload = true' 'settle = 200ms' >/etc/coterie/services.d/web.conf
coterie service adopt web --yes --json | jq -c '{changed}'
exec coterie service run >&2 &
await coterie service wait web
command coterie service adopt web --json | jq -c '{changed}'
files

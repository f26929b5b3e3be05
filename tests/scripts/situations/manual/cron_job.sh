#!/bin/bash
# The recipe "A cron job that runs once in the cluster", with a job that fails at first.
. /run/sandbox/common.sh || exit

program /usr/local/sbin/once <<'END'
set -eu
[ "${COTERIE_LOCK_NAME:-}" = "once-$1" ] || exec coterie lock "once-$1" --wait=1h -- "$0" "$@"
record=/etc/cluster.d/once/$1 period=$2
shift 2
mkdir -p /etc/cluster.d/once
[ -e "$record" ] || touch "$record"
periods=$(tail -n 99 "$record")
if echo "$periods" | grep -qxF -e "${period:?}"; then exit 0; fi
"$@"
printf '%s\n' "$periods" "$period" | coterie put "$record"; coterie sync >/dev/null
END
try 'failing job' once report monday sh -c 'exit 3'
for day in monday monday tuesday monday; do
        once report "$day" echo "ran for $day"
        echo "$day: exit $?"
done
files

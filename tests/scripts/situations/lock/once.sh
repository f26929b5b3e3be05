#!/bin/bash
# The recipe for a cron job, as the manual of 0.5.0 had it.
. /run/sandbox/common.sh || exit

program once <<'END'
set -eu
[ "${COTERIE_LOCK_NAME:-}" = "once-$1" ] || exec coterie lock "once-$1" --wait=1h -- "$0" "$@"
record=/etc/cluster.d/once/$1 period=$2
shift 2
mkdir -p /etc/cluster.d/once
[ -e "$record" ] || touch "$record"
periods=$(tail -n 99 "$record")
if echo "$periods" | grep -qxF -e "${period:?}"; then exit 0; fi
"$@"
printf '%s\n' "$periods" "$period" | coterie put "$record"
END
for _ in 1 2 3; do
        ./once report monday echo 'ran on Monday' &
done
wait
./once report tuesday echo 'ran on Tuesday'

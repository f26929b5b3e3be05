#!/bin/bash
# A check turns the findings of `doctor` into a state, also once the daemon has stopped.
. /run/sandbox/common.sh || exit

check() {
        command coterie doctor --json >findings
        echo "$1: exit $?, faults: $(jq -c 'map(select(.level == "fault").check)' findings)"
        jq -r '.[].level' findings | grep -cvxE 'ok|advice|fault|unseen'
        command coterie doctor | awk '$1 == "fault" { print $1, $2 }'
}
deploy_app
check 'without backups'
coterie repo init /var/backups/coterie >&2
check 'empty repository'
coterie repo backup /var/backups/coterie >&2
rm -r /var/backups/coterie/chunks
check 'broken repository'
coterie stop >&2
check stopped

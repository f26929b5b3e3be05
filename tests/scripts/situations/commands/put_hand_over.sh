#!/bin/bash
# A playbook gives a file to the group of a service, and later publishes it.
. /run/sandbox/common.sh || exit

for options in '--mode 0600' '--mode 0640 --owner :33' '--mode 0640 --owner :33' '--mode 0644'; do
        # shellcheck disable=SC2086
        echo text | coterie put "$TREE/f" $options --json | jq -c '{changed}'
        stat -c '%a %u:%g' "$TREE/f"
done

#!/bin/bash
# Signals for `lock` reach the job once each.
. /run/sandbox/common.sh || exit

exec coterie lock a -- python3 -IS /run/sandbox/log_signals.py &
await test -e signals
for signal in HUP USR1; do
        kill -"$signal" $!
        await grep "$signal" signals
done
touch finish
try lock wait $!
cat signals

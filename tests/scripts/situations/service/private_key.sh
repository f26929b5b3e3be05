#!/bin/bash
# A service gets a private key, which is renewed. LOADED tells a script that it has changed.
. /run/sandbox/common.sh || exit

loaded() { coterie service status web | awk '$1 == "web" { print $4 }'; }

start_service
for key in one two one; do
        echo $key | try put coterie put "$APP/key" --mode 0600
        wait_for_service
        loaded >>digests
done
echo "different digests: $(sort -u digests | grep -c '^[0-9a-f]\{16\}$')"
files "$TARGET"

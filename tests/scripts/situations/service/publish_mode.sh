#!/bin/bash
# A local script becomes executable, a local key is added, and both are published.
. /run/sandbox/common.sh || exit

start_service
chmod 755 "$TARGET/a"
echo secret | install -m 600 /dev/stdin "$TARGET/key"
try publish coterie service publish web "$TARGET/a" "$TARGET/key"
try wait coterie service wait web
files

#!/bin/bash
# A node recovers its targets as at boot, and stops running a service.
. /run/sandbox/common.sh || exit

start_service
kill $!
try runner wait $!
try recover coterie service recover
rm /etc/coterie/services.d/web.conf
try leave coterie service leave web
files "$TARGET"

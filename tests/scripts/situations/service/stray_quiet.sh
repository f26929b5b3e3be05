#!/bin/bash
# dpkg leaves a file in the target. Cron would mail whatever `wait` says on standard error.
. /run/sandbox/common.sh || exit

start_service
echo packaged >"$TARGET/a.dpkg-dist"
coterie service wait web >/dev/null 2>errors
echo "wait: exit $?, lines on standard error: $(wc -l <errors)"
try doctor coterie doctor
try status coterie service status

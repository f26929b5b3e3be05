#!/bin/bash
# Tokens are rising numbers that the shell can compare.
. /run/sandbox/common.sh || exit

first=$(coterie lock a -- printenv COTERIE_LOCK_TOKEN)
second=$(coterie lock a -- printenv COTERIE_LOCK_TOKEN)
try 'second is greater' test "$second" -gt "$first"

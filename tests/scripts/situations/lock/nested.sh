#!/bin/bash
# A job takes another lock, and then its own.
. /run/sandbox/common.sh || exit

coterie lock a -- coterie lock b -- printenv COTERIE_LOCK_NAME
try 'same name' coterie lock a -- coterie lock a -- true

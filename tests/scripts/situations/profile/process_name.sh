#!/bin/bash
# A script looks for the daemon by its name.
. /run/sandbox/hosts.sh || exit

make_hosts alder
try start on alder coteried-pmxcfs
try pmxcfs pgrep -x pmxcfs
try coteried-pmxcfs pgrep -x coteried-pmxcfs

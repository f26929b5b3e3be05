#!/bin/bash
# The profile starts twice on a host that has no options for it.
. /run/sandbox/hosts.sh || exit

make_hosts alder
on alder rm /etc/coterie/pmxcfs.conf
try 'first start' on alder coteried-pmxcfs
try stop on alder coterie stop
try 'next start' on alder coteried-pmxcfs

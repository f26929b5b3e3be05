#!/bin/bash
# A script finds the daemon by its pid file and with pidof, and repairs a file in local mode.
# options: sleeps
. /run/sandbox/hosts.sh || exit

make_hosts alder
try start on alder coteried-pmxcfs
await on alder touch /etc/pve/user.cfg
pid=$(on alder cat /run/pve-cluster.pid)
pidof coteried-pmxcfs | try pidof grep -w "$pid"
try 'second start' on alder coteried-pmxcfs
kill "$pid"
await gone "$pid"
try mounted on alder mountpoint /etc/pve
try 'unknown option' on alder coteried-pmxcfs --unknown
try 'local mode' on alder coteried-pmxcfs -l
await on alder mv /etc/pve/user.cfg /etc/pve/user.old
try stop on alder coterie stop
try check on alder coterie check /var/lib/pve-cluster/config.db
try 'next start' on alder coteried-pmxcfs
on alder ls /etc/pve

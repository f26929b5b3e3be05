#!/bin/bash
# A script manages guests in /etc/pve, and reads the virtual files.
. /run/sandbox/hosts.sh || exit

guests=/etc/pve/nodes/alder/qemu-server

make_hosts alder
try start on alder coteried-pmxcfs
await on alder mkdir -p $guests /etc/pve/{nodes/birch/qemu-server,priv/lock}
try save on alder sh -c "cd $guests && echo 'name: web' >100.conf.tmp.1 && mv 100.conf.* 100.conf"
try 'duplicate id' on alder touch /etc/pve/nodes/birch/qemu-server/100.conf
try chmod on alder chmod 777 $guests/100.conf
try symlink on alder ln -s nodes /etc/pve/link
try 'large file' on alder truncate -s 2M /etc/pve/priv/large
try lock on alder mkdir /etc/pve/priv/lock/job
try 'same lock' on alder mkdir /etc/pve/priv/lock/job
try unlock on alder rmdir /etc/pve/priv/lock/job
before=$(on alder coterie status --json | jq -r '"\(.epoch).\(.sequence)"')
try destroy on alder rm $guests/100.conf
try revert on alder coterie revert $guests --to "$before"
on alder cat /etc/pve/qemu-server/100.conf
try migrate on alder mv $guests/100.conf /etc/pve/nodes/birch/qemu-server
on alder jq -c '.ids | map_values({node, type})' /etc/pve/.vmlist
for file in .vmlist .members .version; do on alder cat /etc/pve/$file | keys $file; done
on alder find /etc/pve -printf '%p %y %m %U:%G\n' | sort
on alder readlink /etc/pve/{local,qemu-server,lxc}
try restart on alder coterie restart
on alder cat /etc/pve/nodes/birch/qemu-server/100.conf

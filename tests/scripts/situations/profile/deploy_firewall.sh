#!/bin/bash
# A script deploys a checkout to /etc/pve, where the rule forces owners and modes.
. /run/sandbox/hosts.sh || exit

make_hosts alder
try start on alder coteried-pmxcfs
await on alder mkdir -p /etc/pve/{firewall,priv}
mkdir src
for text in one two; do
        echo $text >src/cluster.fw
        try apply on alder coterie apply src --to /etc/pve/firewall --delete
        echo $text | try put on alder coterie put /etc/pve/priv/token
done
stage=$(mktemp -d -p .)
echo three >"$stage/cluster.fw"
try 'apply from mktemp' on alder coterie apply "$stage" --to /etc/pve/firewall
try dump on alder coterie dump pve.tar
try load on alder coterie load pve.tar --merge
on alder find /etc/pve/{firewall,priv} -printf '%p %m %U:%G\n' | sort
on alder cat /etc/pve/firewall/cluster.fw

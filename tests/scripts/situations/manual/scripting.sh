#!/bin/bash
# The examples of the page "Scripting": status, the cluster log, values and files of nodes.
. /run/sandbox/common.sh || exit

try status coterie status --wait 2min
coterie status --json | jq 'del(.latency)' | keys status # it lists the kernel's requests so far

echo '<4>disk 3 is slow' >/etc/cluster.d/.coterie/log
coterie log --since 2h --severity warning | grep -o 'disk 3.*'

try 'node set' coterie node set role standby
echo 0.7 >/etc/cluster.d/.coterie/self/load
grep -H . /etc/cluster.d/.coterie/nodes/*/{role,load}
coterie node get --json | keys node

version=$(getfattr --only-values -n coterie.version /etc/cluster.d)
mkdir -p "/etc/cluster.d/nodes/$(basename "$(readlink /etc/cluster.d/.coterie/self)")"
ln -s .coterie/local/motd /etc/cluster.d/motd
echo hello >/etc/cluster.d/motd
try 'new version' test "$(getfattr --only-values -n coterie.version /etc/cluster.d)" != "$version"
files

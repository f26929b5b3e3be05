#!/bin/bash
# The recipe "A firewall" adopts and edits a single file. grep and cp stand in for nft.
. /run/sandbox/common.sh || exit

echo 'tcp dport 22 accept' | install -m 644 /dev/stdin /etc/nftables.conf
cat >/etc/coterie/services.d/nftables.conf <<END
path = /etc/cluster.d/nftables.conf
check = grep -q accept /etc/nftables.conf
reload = cp /etc/nftables.conf $PWD/loaded
END
try adopt coterie service adopt nftables /etc/nftables.conf --all --yes
exec coterie service run >&2 &
await coterie service wait nftables
for edit in s/22/443/ s/accept/typo/; do
        EDITOR="sed -i $edit" try "edit $edit" coterie edit /etc/cluster.d/nftables.conf
        try wait coterie service wait nftables
        cat /etc/nftables.conf loaded
done
files

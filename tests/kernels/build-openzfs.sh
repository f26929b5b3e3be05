#!/bin/bash
# Builds Debian's OpenZFS for a guest of boot.sh. Nothing is installed or loaded on this machine.
# usage: build-openzfs.sh KERNEL-VERSION DIR    DIR gets spl.ko, zfs.ko, bin and lib
set -euo pipefail

version=$1
target=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# OpenZFS is in contrib, which this machine need not have enabled, so apt gets lists of its own.
# Debian 12 has a version that compresses by default, as Proxmox VE's does, only in its backports.
suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
# shellcheck disable=SC2016 # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $suite" | sed 1!d)
[ "$suite" != bookworm ] || suite+=-backports
echo "deb $mirror $suite contrib" >sources.list
mkdir -p lists/partial result/{bin,lib}
contrib=(-o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=-
        -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o APT::Sandbox::User=root)
apt-get -qq "${contrib[@]}" update
mapfile -t libraries < <(apt-cache "${contrib[@]}" depends zfsutils-linux |
        awk '$1 == "Depends:" && $2 ~ /^lib.*linux$/ { print $2 }')
apt-get -qq "${contrib[@]}" download zfs-dkms zfsutils-linux "${libraries[@]}"
mapfile -t kbuild < <(apt-cache depends "linux-headers-$version" |
        awk '$1 == "Depends:" && $2 ~ /^linux-(headers|kbuild)-/ { print $2 }')
apt-get -qq -o APT::Sandbox::User=root download "linux-headers-$version" "${kbuild[@]}"
for deb in *.deb; do dpkg-deb -x "$deb" root; done

headers=$work/root/usr/src/linux-headers-$version
sed -i "s| /usr/src/| $work/root/usr/src/|" "$headers/Makefile"
sed -i /CONFIG_DEBUG_INFO/d "$headers/include/config/auto.conf"
echo "building OpenZFS for Linux $version"
(
        cd root/usr/src/zfs-* &&
                ./configure --disable-dependency-tracking --with-config=kernel \
                        --with-linux="${headers%-amd64}-common" --with-linux-obj="$headers" &&
                make -j"$(nproc)" -C module
) >log 2>&1 || {
        tail -n 40 log
        exit 1
}
cp root/usr/src/zfs-*/module/{spl,zfs}.ko result
find root -type f \( -path '*bin/zfs' -o -path '*bin/zpool' \) -exec cp -t result/bin {} +
find root -name 'lib*.so.*' -exec cp -P -t result/lib {} +
mv result "$target"

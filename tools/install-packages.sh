#!/bin/bash
# Installs the Debian packages that building (and with --tests: testing) Coterie needs; only those that are missing. Root.
# Their services are neither started nor enabled: the tests run their own, in namespaces.
# usage: tools/install-packages.sh [--tutorial | --tests [quick|full|nightly]]
set -euo pipefail

build="build-essential cmake ninja-build pkg-config libfuse3-dev fuse3 libsqlite3-dev libglib2.0-dev libzstd-dev libxxhash-dev nettle-dev
       libarchive-dev zlib1g-dev libjansson-dev libmount-dev libsystemd-dev libcpg-dev libquorum-dev libvotequorum-dev libcmap-dev libcorosync-common-dev libqb-dev librrd-dev systemtap-sdt-dev check sqlite3 python3"
quick="acl attr binutils e2fsprogs fish iproute2 kmod procps util-linux zsh zstd"
# Debian 12 and 13 both have LLVM 19; other versions format and warn differently.
full="bindfs bpftrace ca-certificates corosync corosync-qdevice corosync-qnetd git gnuplot-nox jq libacl1-dev man-db prometheus psmisc rsync systemd util-linux-extra xfsprogs
      ansible-core augeas-tools busybox cpio db-util ed fontconfig gawk gdbmtool gnupg inotify-tools liblockfile-bin lmdb-utils logrotate lsof lsyncd mercurial
      moreutils nano openssh-client openssh-server openssl patch perl quilt rcs stow subversion sudo tree ucf unison unzip vim-tiny zip
      age btrfs-progs bzip2 curl nginx restic rrdcached rrdtool strace xz-utils
      clang clang-format-19 clang-tidy-19 flake8 libnghttp2-dev mypy shellcheck"
nightly="cppcheck dbus haproxy lintian qemu-system-x86 spin"

wanted=$build
case "$*" in
"") ;;
--tutorial) wanted="$build corosync e2fsprogs iproute2" ;;
"--tests quick") wanted="$build $quick" ;;
--tests | "--tests full") wanted="$build $quick $full" ;;
"--tests nightly") wanted="$build $quick $full $nightly" ;;
*)
        echo "usage: tools/install-packages.sh [--tutorial | --tests [quick|full|nightly]]" >&2
        exit 2
        ;;
esac

read -r -d '' -a wanted <<<"$wanted" || true
declare -A have=()
while read -r package; do have[$package]=yes; done < <(dpkg-query -W -f '${Package} ${Status}\n' "${wanted[@]}" 2>/dev/null | sed -n 's/ [^ ]* ok installed$//p')
missing=()
for package in "${wanted[@]}"; do
        [ -n "${have[$package]:-}" ] || missing+=("$package")
done
[ ${#missing[@]} -eq 0 ] && exit 0

if [ "$(id -u)" -ne 0 ]; then
        echo "install-packages: missing ${missing[*]}; run again as root (sudo) or install them yourself" >&2
        exit 1
fi
export DEBIAN_FRONTEND=noninteractive
log=$(mktemp)
trap 'rm -f "$log"' EXIT
without_services=$(dirname "$0")/without-services.sh
install=(install -y -qq --no-install-recommends --no-remove "${missing[@]}")
echo "installing, without starting or enabling their services: ${missing[*]}"
# Finishes a run that was killed. What dpkg cannot configure yet, apt-get completes or reports.
"$without_services" dpkg --configure --pending >"$log" 2>&1 || true
# The download is a step of its own, because the installation cannot be interrupted.
if ! { apt-get update -qq && apt-get --download-only "${install[@]}" && "$without_services" apt-get "${install[@]}"; } >>"$log" 2>&1; then
        tail -n 20 "$log" >&2
        echo "install-packages: apt-get could not install ${missing[*]}; its last lines are above" >&2
        exit 1
fi

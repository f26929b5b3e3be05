#!/bin/bash
# Installs the Debian packages that building (and with --tests: testing) Coterie needs; only those that are missing. Root.
# usage: tools/install-packages.sh [--tests [quick|full|nightly]]
set -euo pipefail

build="build-essential cmake ninja-build pkg-config libfuse3-dev fuse3 libsqlite3-dev libglib2.0-dev libzstd-dev libxxhash-dev nettle-dev
       libarchive-dev zlib1g-dev libjansson-dev libmount-dev libsystemd-dev libcpg-dev libquorum-dev libvotequorum-dev libcmap-dev libcorosync-common-dev libqb-dev librrd-dev systemtap-sdt-dev check sqlite3 python3"
tests="acl attr bindfs binutils bpftrace ca-certificates corosync e2fsprogs fuse3 git gnuplot-nox iproute2 jq kmod libacl1-dev man-db procps prometheus psmisc rsync shellcheck util-linux util-linux-extra xfsprogs zstd
       ansible-core augeas-tools busybox cpio db-util ed fontconfig gawk gdbmtool gnupg inotify-tools liblockfile-bin lmdb-utils logrotate lsof lsyncd mercurial
       moreutils nano openssh-client openssl patch perl quilt rcs stow subversion sudo tree ucf unison unzip vim-tiny zip
       age btrfs-progs bzip2 fish restic rrdcached rrdtool strace xz-utils zsh"
# Debian 12 and 13 both have LLVM 19; other versions format and warn differently.
full="clang clang-format-19 clang-tidy-19 corosync-qdevice corosync-qnetd flake8 libnghttp2-dev mypy systemd"
nightly="cppcheck curl dbus haproxy lintian nginx openssh-server qemu-system-x86 spin"

wanted=$build
case "$*" in
"") ;;
"--tests quick") wanted="$build $tests" ;;
--tests | "--tests full") wanted="$build $tests $full" ;;
"--tests nightly") wanted="$build $tests $full $nightly" ;;
*)
        echo "usage: tools/install-packages.sh [--tests [quick|full|nightly]]" >&2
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
temporary=("$log")
trap 'rm -f "${temporary[@]}"' EXIT
# The tests run their own quorum device, rrdcached and servers in namespaces: keep the packages from starting one on the host.
device_services=()
for package in "${missing[@]}"; do
        case $package in
        corosync-q* | rrdcached | haproxy | lsyncd | nginx) device_services+=("$package") ;;
        openssh-server) device_services+=(ssh) ;;
        esac
done
policy=/usr/sbin/policy-rc.d
if [ ${#device_services[@]} -gt 0 ] && [ ! -e $policy ] && [ ! -L $policy ]; then
        temporary+=("$policy")
        printf '#!/bin/sh\ncase "$*" in *corosync-q* | *rrdcached* | *haproxy* | *lsyncd* | *nginx* | *ssh*) exit 101 ;; esac\n' >$policy
        chmod 755 $policy
fi
echo "installing: ${missing[*]}"
if ! { apt-get update -qq && apt-get install -y -qq --no-install-recommends "${missing[@]}"; } >"$log" 2>&1; then
        tail -n 20 "$log" >&2
        echo "install-packages: apt-get could not install ${missing[*]}; its last lines are above" >&2
        exit 1
fi
for service in "${device_services[@]}"; do
        update-rc.d "$service" disable # also disables the systemd unit
        [ ! -d /run/systemd/system ] || systemctl stop "$service" # the host's own policy may have allowed the start
done

#!/bin/bash
# Installs the Debian packages that building (and with --tests: testing) Coterie needs; only those that are missing. Root.
# Their services are neither started nor enabled: the tests run their own, in namespaces.
# GCC 16 and CMake 4.4 must be there already, since Debian 12 and 13 have older ones.
# Without apt it only checks for the programs that build; CMake then names any missing libraries.
# usage: tools/install-packages.sh [--tutorial | --tests [quick|standard|full|nightly]]
set -euo pipefail

build="build-essential ninja-build pkg-config libfuse3-dev fuse3 libsqlite3-dev libglib2.0-dev libzstd-dev libxxhash-dev libisal-dev nettle-dev
       libarchive-dev zlib1g-dev libjansson-dev libmount-dev libsystemd-dev libcpg-dev libquorum-dev libvotequorum-dev libcmap-dev libcfg-dev libcorosync-common-dev libqb-dev librrd-dev systemtap-sdt-dev check sqlite3 python3"
quick="acl attr binutils ccache e2fsprogs fish iproute2 kmod procps rsync util-linux zsh zstd"
standard="ca-certificates corosync curl nftables nginx strace systemd xfsprogs"
# package.examples downloads the packages that contain services, and installs them only in its own machines.
# Debian 12 and 13 both have LLVM 22; other versions format and warn differently.
full="bindfs bpftrace corosync-qdevice corosync-qnetd git gnuplot-nox haproxy jq libacl1-dev man-db prometheus psmisc util-linux-extra
      ansible-core augeas-tools busybox cpio db-util ed fontconfig gawk gdbmtool gnupg inotify-tools liblockfile-bin lmdb-utils logrotate lsof lsyncd mercurial
      moreutils nano openssh-client openssh-server openssl patch perl quilt rcs stow subversion sudo time tree ucf unison unzip vim-tiny zip
      apache2-bin apache2-data apache2-utils bind9-host bind9-utils dbus
      age btrfs-progs bzip2 certbot cron pebble restic rrdcached rrdtool xz-utils
      clang-22 clang-format-22 clang-tidy-22 flake8 libnghttp2-dev mypy shellcheck"
nightly="lintian mmdebstrap qemu-system-x86 spin"

wanted=$build
case "$*" in
"") ;;
--tutorial) wanted="$build corosync e2fsprogs iproute2" ;;
"--tests quick") wanted="$build $quick" ;;
"--tests standard") wanted="$build $quick $standard" ;;
--tests | "--tests full") wanted="$build $quick $standard $full" ;;
"--tests nightly") wanted="$build $quick $standard $full $nightly" ;;
*)
        echo "usage: tools/install-packages.sh [--tutorial | --tests [quick|standard|full|nightly]]" >&2
        exit 2
        ;;
esac

if ! type -P apt-get dpkg-query >/dev/null; then
        missing=()
        type -P "${CC:-cc}" >/dev/null || type -P gcc >/dev/null || type -P clang >/dev/null || missing+=(gcc)
        for program in cmake ninja pkg-config python3; do
                type -P $program >/dev/null || missing+=("$program")
        done
        if [ ${#missing[@]} -gt 0 ]; then
                echo "install-packages: there is no apt to install these programs: ${missing[*]}" >&2
                echo "Install them and the libraries that docs/guide/install.md lists under \"Platforms and dependencies\"." >&2
                exit 1
        fi
        echo "there is no apt here; going on with what is installed"
        exit 0
fi

if ! type -P cmake >/dev/null; then
        echo "install-packages: cmake is not in PATH, and that of Debian 12 and 13 is too old" >&2
        echo "Install the version that docs/guide/install.md lists under \"Platforms and dependencies\"." >&2
        exit 1
fi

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

#!/bin/bash
# Shows Coterie on this machine: installs packages, builds, mounts a standalone tree at ./mnt, copies /etc into it, verifies the copy,
# restarts the daemon, verifies again, deletes the copy and brings it back, reports, and leaves it mounted. Safe to run again.
# usage: sudo tools/quickstart.sh            set it up (or up again) and verify
#        sudo tools/quickstart.sh --stop     unmount; the tree stays in ./var and comes back with the next run
set -euo pipefail
cd "$(dirname "$0")/.."
here=$PWD
mnt=$here/mnt var=$here/var run=/run/coterie-quickstart
bin=$here/build/bin

die() {
        echo "quickstart: $*" >&2
        exit 1
}
quoted() { # WORD: as a shell reads it back
        if [[ $1 =~ ^[[:alnum:]/._+-]+$ ]]; then echo "$1"; else printf '%s\n' "${1@Q}"; fi
}
sudo=''
! type -P sudo >/dev/null || sudo='sudo '
self=$sudo$(quoted "$here/tools/quickstart.sh")
coterie="$sudo$(quoted "$bin/coterie") --run-dir $run" # as the user has to type it
usage() {
        sed -n '2,5s/^# //p' "$0"
}

# The daemon of this checkout, if it runs: its pid.
daemon_pid() {
        local pid
        pid=$(cat "$run/coteried.pid" 2>/dev/null) || return 1
        [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = coteried ] || return 1
        [ "$(tr '\0' '\n' <"/proc/$pid/cmdline" | tail -n 1)" = "$mnt" ] || return 1
        echo "$pid"
}
runs() { grep -qs '^State:[[:space:]][^ZX]' "/proc/$1/status"; } # one that ended and waits for its parent does not
stop() {
        local pid tries=0
        pid=$(daemon_pid) || return 0
        kill -TERM "$pid"
        while runs "$pid"; do
                sleep 0.02
                tries=$((tries + 1))
                [ $tries -lt 1500 ] || die "coteried $pid has not ended within 30 s; see $var/coteried.log"
        done
}
start() {
        "$bin/coteried" --standalone --db "$var/tree.db" --run-dir "$run" --log-file "$var/coteried.log" "$mnt" ||
                die "coteried did not start; its own message is above, more may be in $var/coteried.log"
}
counter() { # NAME: from status
        "$bin/coterie" --run-dir "$run" status --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["counters"][sys.argv[1]])' "$1"
}
written() { # bytes that the daemon caused to be written to its disk
        sed -n 's/^write_bytes: //p' "/proc/$(daemon_pid)/io"
}
now() { date +%s.%N; }
seconds() { # FROM TO
        awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", b - a }'
}
verify() {
        python3 tests/lib/compare_trees.py "$@" /etc "$mnt/etc" || die "the copy of /etc in $mnt/etc differs from /etc"
}
# Makes a FUSE mount that no daemon serves, and removes it. Only that shows whether a container or a security module permits it.
check_mounting() {
        local dir said status=0
        [ -e /dev/fuse ] || modprobe fuse 2>/dev/null || true
        [ -c /dev/fuse ] || die "this kernel offers no /dev/fuse: load the module fuse, or give this container the device"
        (: <>/dev/fuse) 2>/dev/null || die "cannot open /dev/fuse: allow this container to use the device, or use a virtual machine"
        dir=$(mktemp -d)
        said=$(mount -n -i -c -t fuse.coterie -o fd=3,rootmode=40000,user_id=0,group_id=0 coterie "$dir" 2>&1 3<>/dev/fuse) || status=$?
        [ $status -ne 0 ] || umount -n -i -c -l "$dir"
        rmdir "$dir"
        [ $status -eq 0 ] || die "cannot mount here (${said%%$'\n'*}): give this container the capability CAP_SYS_ADMIN and allow it to mount, or use a virtual machine"
}

case ${1:-} in
"") ;;
--stop)
        [ "$(id -u)" -eq 0 ] || die "needs root: $self --stop"
        if daemon_pid >/dev/null; then
                stop
                echo "stopped; the tree is in $var and comes back with: $self"
        else
                echo "nothing to stop"
        fi
        exit 0
        ;;
-h | --help)
        usage
        exit 0
        ;;
*)
        usage >&2
        exit 2
        ;;
esac

[ "$(id -u)" -eq 0 ] || die "needs root, for packages and to mount: $self"
check_mounting

echo "installing what is missing …"
tools/install-packages.sh
echo "building …"
mkdir -p build
if ! cmake --preset default >build/quickstart.log; then
        [[ $here != *\"* ]] || die "CMake cannot build in a path that has a double quote; move this clone"
        die "CMake cannot set up the build; its reason is above"
fi
if ! ninja -C build coteried coterie mount.coterie man completion >>build/quickstart.log 2>&1; then
        tail -n 30 build/quickstart.log >&2
        die "the build failed; its last lines are above, all of them in $here/build/quickstart.log"
fi
chown -R -h --from=0 --reference="$here" build 2>/dev/null || true # for the clone's owner, who builds without sudo

stop # an earlier run's, perhaps of an older build
mkdir -p "$var"
chmod 700 "$var"
if ! [ -d "$mnt" ]; then
        # A mount whose daemon died still has a name, but answers nothing: coteried clears it away itself.
        mkdir -p "$mnt" 2>/dev/null || true
fi
start
if [ -e "$mnt/etc" ]; then
        echo "replacing the copy of an earlier run"
        rm -rf "${mnt:?}/etc"
        "$bin/coterie" --run-dir "$run" sync --checkpoint >/dev/null # what the removal writes is not the copy's
fi

echo "copying /etc to $mnt/etc …"
calls=$(counter fuse_requests) disk=$(written) from=$(now)
cp -a /etc "$mnt/etc"
to=$(now)
"$bin/coterie" --run-dir "$run" sync --checkpoint >/dev/null
calls=$(($(counter fuse_requests) - calls)) disk=$(($(written) - disk))
counts=$(verify)
echo "verified: content, mode, owner, mtime, symlinks, hard links"

restart=$(now)
stop
start
again=$(now)
[ "$(verify)" = "$counts" ] || die "the copy has other counts after the restart"
echo "verified again after a restart of the daemon"

echo "deleting the copy:  ${sudo}rm -rf $(quoted "$mnt/etc")"
rm -rf "${mnt:?}/etc"
deleted=$("$bin/coterie" --run-dir "$run" changes "$mnt/etc" -n 1 | awk 'NR == 1 { print $1 }')
echo "bringing it back:   $coterie undo $(quoted "$mnt/etc") --change $deleted --yes"
undone=$("$bin/coterie" --run-dir "$run" undo "$mnt/etc" --change "$deleted" --yes | sed -n '1,2p;$p')
echo "${undone/"coterie --run-dir '$run'"/"$coterie"}" # coterie is not in the PATH
[ "$(verify --reverted)" = "$counts" ] || die "the copy has other counts after the undo"
echo "verified again after the undo"

read -r files directories symlinks others bytes <<<"$counts"
cat <<END

  files              $files (and $directories directories, $symlinks symlinks, $others others)
  bytes              $bytes
  time of the copy   $(seconds "$from" "$to") s
  FUSE calls         $calls
  bytes to disk      $disk (write_bytes of the daemon, a final checkpoint included) = $(awk -v d="$disk" -v b="$bytes" 'BEGIN { printf "%.2f", b ? d / b : 0 }') per byte of content
  restart            $(seconds "$restart" "$again") s

It is mounted at $mnt. Look at it:
  ${sudo}ls -l $(quoted "$mnt/etc")
  $coterie status
  $coterie history $(quoted "$mnt/etc/passwd")
Stop it:
  $self --stop
END

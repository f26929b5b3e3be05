#!/bin/bash
# Runs the three nodes of docs/guide/tutorial.md on this machine.
#
# usage: sudo tools/tutorial.sh [COMMAND]
#   up                     install what is missing, build, and start the nodes (the default)
#   shell NODE [COMMAND]   open a shell on node 1, 2 or 3, or run one command line there
#   disconnect NODE        cut one node off from the other two
#   reconnect              connect all nodes again
#   down                   remove the nodes and their files
#
# COTERIE_BIN: a directory with coteried and coterie; nothing is installed or built then.
# COTERIE_TUTORIAL_DIR: a new directory for the nodes' disks (/var/lib/coterie-tutorial).
set -euo pipefail

# The nodes are those of cluster.sh. They run in a sandbox, a mount and a PID namespace that
# tutorial-init.sh sets up. The host knows only one process, the sandbox's parent. When the sandbox
# ends, the kernel removes its processes, mounts, links and loop devices.
root=$(cd "$(dirname "$0")/.." && pwd)
dir=$(realpath -m "${COTERIE_TUTORIAL_DIR:-/var/lib/coterie-tutorial}")
bin=$(realpath -m "${COTERIE_BIN:-$root/build/bin}")
record=$dir/tutorial.pid # also marks the directory as ours
inner=/var/lib/tutorial  # the programs and $dir, as the sandbox sees them
system_path=/usr/sbin:/usr/bin:/sbin:/bin
PATH=$PATH:$system_path
clean_env=(env -i "PATH=$system_path" HOME=/root USER=root LANG=C.UTF-8 "TERM=${TERM:-dumb}"
        "COTERIE_BIN=$inner/bin")
self="sudo $(printf %q "$0")"

die() { echo "tutorial: $*" >&2; exit 1; }
usage() { sed -n '2,/^set /s/^# \?//p' "$0"; }
wait_for() { # SECONDS COMMAND...
        local deadline=$((SECONDS + $1))
        until "${@:2}"; do
                [ $SECONDS -lt $deadline ] || return 1
                sleep 0.2
        done
}

# Prints the pid, start time and boot of a live process. No later process has the same three.
identity() {
        local stat fields
        { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
        read -r -a fields <<<"${stat##*) }"
        [ "${fields[0]}" != Z ] && echo "$1 ${fields[19]} $(</proc/sys/kernel/random/boot_id)"
}
sandbox_runs() { # sets $sandbox
        [ -s "$record" ] && read -r sandbox _ <"$record" &&
                [ "$(identity "$sandbox")" = "$(<"$record")" ]
}
is_ready() { sandbox_runs && [ -e "$dir/ready" ]; }
need_cluster() { is_ready || die "the cluster is not running; start it with: $self"; }
exec_cluster() {
        exec nsenter "--mount=/proc/$sandbox/ns/mnt" "--pid=/proc/$sandbox/ns/pid_for_children" \
                "${clean_env[@]}" $inner/tools/cluster.sh --dir $inner/state/nodes "$@"
}
cluster() { (exec_cluster "$@"); }

# Creates the directory and locks it. Whoever held the lock before may have removed the directory.
lock() {
        exec 9<&-
        until [ "$dir" -ef /proc/self/fd/9 ]; do
                (umask 077 && mkdir -p "$dir")
                exec 9<"$dir"
                flock --nonblock 9 || { echo "Waiting for another $0 to finish."; flock 9; }
        done
        [ -e "$record" ] || [ -z "$(ls -A "$dir")" ] ||
                die "$dir holds other files; set COTERIE_TUTORIAL_DIR to a new directory"
}

kill_sandbox() { # succeeds once it is gone
        local init=''
        sandbox_runs || return 0
        { read -r init _ <"/proc/$sandbox/task/$sandbox/children"; } 2>/dev/null
        [ -z "$init" ] || kill -KILL "$init" 2>/dev/null
        return 1
}
clear_away() {
        local n
        if is_ready; then # a process that waits for a dead daemon would keep its node alive
                for n in 1 2 3; do
                        cluster exec $n umount -c -f -l /etc/cluster.d &>/dev/null || true
                done
        fi
        rm -f "$dir/ready"
        wait_for 60 kill_sandbox ||
                die "the nodes do not end; resume any suspended node shell, then run: $self down"
        rm -rf "$dir/nodes" "$dir/stage" "$dir/log"
        rm -f "$record"
}
remove() {
        clear_away
        rmdir --ignore-fail-on-non-empty "$dir"
}

check_machine() {
        [ -e /dev/fuse ] || modprobe fuse 2>/dev/null || true
        [ -c /dev/fuse ] ||
                die "there is no /dev/fuse; load the module fuse, or use a virtual machine"
        [ -e /dev/loop-control ] || modprobe loop 2>/dev/null || true
        [ -b "$(losetup --find 2>/dev/null)" ] ||
                die "there is no free loop device; load the module loop, or use a virtual machine"
        unshare --mount --net --pid --fork true ||
                die "namespaces are not permitted here; use a virtual machine"
}
build() {
        local log=$root/build/tutorial.log failed=''
        "$root/tools/install-packages.sh" --tutorial
        echo "Building Coterie. The first time, this takes a minute or two."
        echo "  Its progress is in $log."
        mkdir -p "$root/build"
        { cmake -S "$root" --preset default &&
                ninja -C "$root/build" coteried coterie; } >"$log" 2>&1 || failed=yes
        # The clone's owner builds there next, without sudo. Some filesystems have no owners.
        chown -R -h --from=0 --reference="$root" "$root/build" 2>/dev/null || true
        if [ -n "$failed" ]; then
                tail -n 30 "$log" >&2
                die "the build failed; see $log"
        fi
}
is_complete() {
        local n
        is_ready || return 1
        for n in 1 2 3; do
                { cluster pid $n corosync && cluster pid $n daemon; } &>/dev/null || return 1
        done
}
start_is_over() { [ -e "$dir/ready" ] || ! identity "$1" >/dev/null; }
start() {
        [ ! -e "$record" ] || echo "The earlier cluster has stopped, at least in part. Removing it."
        clear_away
        trap remove EXIT # not lock(): this shell holds the lock, and could wait for itself
        trap 'exit 130' INT TERM HUP
        check_machine
        [ -n "${COTERIE_BIN:-}" ] || build 9<&-
        [[ -x $bin/coteried && -x $bin/coterie ]] ||
                die "$bin lacks coteried or coterie; unset COTERIE_BIN to build them"
        echo "Starting three nodes."
        ( # It shares the lock until it is recorded, so no interruption can lose track of it.
                identity $BASHPID >"$record"
                exec setsid "${clean_env[@]}" unshare --mount --pid --fork --kill-child \
                        --mount-proc "$root/tools/tutorial-init.sh" "$dir" "$bin" \
                        </dev/null &>"$dir/log" 9<&-
        ) &
        disown
        if ! wait_for 600 start_is_over $! || ! is_ready; then
                tail -n 20 "$dir/log" >&2
                die "the nodes did not start; their last messages are above"
        fi
        trap - EXIT
}
up() {
        lock
        is_complete || start
        echo "node1, node2 and node3 are running, and share /etc/cluster.d."
        echo "  Open a shell on one:  $self shell 1"
        echo "  Remove them:          $self down"
        echo "  What to try:          docs/guide/tutorial.md"
}

shell() { # NODE [COMMAND...]
        local arguments=(--norc)
        [ $# -eq 1 ] || arguments+=(-c "${*:2}")
        need_cluster
        # If `down` kills this shell, the calling one must see the signal to reset the terminal.
        exec_cluster exec "$1" env -C /root 'PS1=\u@\h:\w\$ ' bash "${arguments[@]}"
}

ring_has() { # NODE COUNT
        [[ $(cluster exec "$1" corosync-quorumtool -s 2>&1) =~ Nodes:\ +$2 ]]
}
await_ring() {
        wait_for 120 ring_has "$@" || die "corosync on node$1 has not noticed the change;" \
                "see: $self shell $1 coterie doctor"
}
disconnect() {
        local next=$(($1 % 3 + 1))
        need_cluster
        cluster partition "$next,$((next % 3 + 1))" "$1"
        await_ring "$1" 1
        await_ring $next 2
        echo "node$1 is cut off from the other two."
}
reconnect() {
        need_cluster
        cluster heal
        await_ring 1 3
        echo "All nodes are connected."
}

case $#:${1:-}:${2:-} in
1:help: | 1:--help: | 1:-h:) usage; exit ;;
0:: | 1:up: | 1:down: | 1:reconnect: | 2:disconnect:[123] | *:shell:[123]) ;;
*) usage >&2; exit 2 ;;
esac
[ $EUID -eq 0 ] || die "namespaces and mounts need root; run: $self $*"
case ${1:-up} in
up) up ;;
shell) shell "${@:2}" ;;
disconnect) disconnect "$2" ;;
reconnect) reconnect ;;
down) lock; remove; echo "The nodes and their files are gone." ;;
esac

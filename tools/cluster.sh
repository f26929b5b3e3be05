#!/bin/bash
# A cluster on one machine: every node has mount, network, UTS and PID namespaces of its own, a disk of its own (a loop image with ext4), a
# corosync and a coteried. A further network namespace is the switch, so nothing of it shows outside. Root.
#
# usage: tools/cluster.sh [--dir DIR] COMMAND
#   up [N] [OPTION...] [-- COTERIED OPTION...]   start N nodes (3), wait until the tree is writable on all
#       --no-daemon                    start corosync only
#       --quorum KEY=VALUE             a line of corosync's quorum section, such as two_node=1; may be repeated
#       --votes 1,0,2                  quorum_votes of the first nodes
#       --device                       add a quorum device (ffsplit); its server is reachable from every partition
#   down                               stop everything and leave nothing behind
#   status                             what runs where
#   exec NODE COMMAND...               run a command inside a node (as root, in its namespaces); `coterie` is the built one
#   partition 1 2,3 [...]              nodes of a group reach only each other
#   cut FROM TO                        FROM's packets no longer reach TO (one way only); TO may be `device`
#   heal                               all links work again
#   kill|stop|cont NODE daemon|corosync   SIGKILL, SIGSTOP, SIGCONT; stop returns when the program has stopped
#   pid NODE daemon|corosync           its process id, seen from outside
#   start NODE daemon|corosync         start again what was killed
#                                      kill, stop, cont, pid and start also take `qdevice`
#   shutdown NODE...                   stop all of a node's programs cleanly; the next start is another boot
#   boot NODE...                       start those that are not running, without waiting for a quorum
#   powercut NODE...                   all at once: what was not flushed to the disk is lost, and the next start is another boot
# DIR is /run/coterie-cluster by default. Node N's daemon logs to DIR/nodeN/run/coterie/coteried.log.
# Daemons and heralds have the capabilities of their systemd units; COTERIE_CAPS=+all gives the daemons all of root's.
# COTERIE_PRELOAD: a library that the daemons load first (LD_PRELOAD); COTERIE_CLOCK_FILE is then a file of the node's.
set -euo pipefail
unset COTERIE_RUN_DIR # each node has its own

dir=/run/coterie-cluster
if [ "${1:-}" = --dir ]; then
        [ -n "${2:-}" ] || { echo "cluster.sh: --dir needs a directory" >&2; exit 1; }
        dir=$2
        shift 2
fi
command=${1:-help}
[ $# -gt 0 ] && shift
root=$(cd "$(dirname "$0")/.." && pwd)
bin=${COTERIE_BIN:-$root/build/bin}
token_ms=${COTERIE_TOKEN_MS:-1000}
disk_mib=${COTERIE_DISK_MIB:-512}
cluster_name=${COTERIE_CLUSTER:-testcluster}
marker=$dir/coterie-test-cluster # written by up; without it nothing there is ours to end or remove

die() { echo "cluster.sh: $*" >&2; exit 1; }
nodes() { [ -d "$dir" ] && (cd "$dir" && ls -d node[0-9]* 2>/dev/null | sed 's/^node//' | sort -n) || true; }
init_pid() { cat "$dir/node$1/init.pid" 2>/dev/null || die "there is no node $1; nodes: $(nodes | paste -sd' ')"; }
runs() { grep -qs '^State:[[:space:]][^ZX]' "/proc/$1/status"; } # one that ended and waits for its parent does not
is_left() { # NAMESPACE INIT: nobody runs there any more but the init, which waits for whoever began something in it, the ended included
        local pid
        for pid in $(pids_of "$1"); do
                [ "$pid" = "$2" ] || ! runs "$pid" || return 1
        done
}
# The first thread may end before the others, and the process keeps its files and sockets until the last one has.
has_ended() { ! grep -qs '^State:[[:space:]][^ZX]' "/proc/$1"/task/*/status; }
# SIGSTOP goes to one thread, and the others work on until that one has taken it. After that, a thread that is blocked in the kernel (D)
# stops before it runs any more of the program.
has_stopped() {
        local states
        states=$(grep -hs '^State:' "/proc/$1"/task/*/status | awk '{ printf "%s", $2 }')
        [[ $states = *[Tt]* && $states != *[RS]* ]] || ! runs "$1"
}
inside() { local n=$1 pid; shift; pid=$(init_pid "$n"); nsenter -t "$pid" -m -n -u -p -- "$@"; }
in_switch() { nsenter -t "$(cat "$dir/switch.pid")" -n -- "$@"; }
address() { echo "10.77.0.${1/device/254}"; }
has_device() { grep -qs '^[[:space:]]*device {' "$dir/node$1/etc/corosync.conf"; }
until_true() { # SECONDS COMMAND...: again and again; false when it never was. The limit only ends what hangs
        local until=$((SECONDS + $1))
        shift
        until "$@"; do
                [ $SECONDS -lt $until ] || return 1
                sleep 0.05
        done
}

write_corosync_conf() { # COUNT VOTES QUORUM-LINES
        local count=$1 quorum=$3 n votes
        IFS=, read -r -a votes <<<"$2"
        {
                echo "totem {
                        version: 2
                        cluster_name: $cluster_name
                        transport: knet
                        crypto_cipher: aes256
                        crypto_hash: sha256
                        token: $token_ms${COTERIE_IDLE_ROTATIONS:+
                        seqno_unchanged_const: $COTERIE_IDLE_ROTATIONS}
                }"
                echo "quorum {
                        provider: corosync_votequorum$quorum
                }
                logging {
                        to_logfile: yes
                        logfile: /var/log/corosync/corosync.log
                        to_syslog: no
                        timestamp: hires
                }
                system {
                        allow_knet_handle_fallback: yes
                        sched_rr: no
                }
                nodelist {"
                for n in $(seq "$count"); do
                        echo "node {
                                nodeid: $n
                                name: node$n
                                ring0_addr: $(address "$n")"
                        [ -z "${votes[n - 1]:-}" ] || echo "quorum_votes: ${votes[n - 1]}"
                        echo "}"
                done
                echo "}"
        } | sed 's/^ *//' >"$dir/corosync.conf"
}

new_boot() { # inside a node
        rm -f /run/coterie/lazy-log
        umount /proc/sys/kernel/random/boot_id 2>/dev/null || true
        cat /proc/sys/kernel/random/uuid >/run/boot_id
        mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
}

# The first process of a node: makes its places private, then waits as its init until it is told to end.
node_init() {
        local n=$1 home=$2
        mount --make-rprivate /
        mount -t proc proc /proc
        umount -l -a -t fuse.coterie || true # a copy of somebody else's mount here would keep it alive when he unmounts it
        mount -t tmpfs -o mode=1777 tmpfs /dev/shm
        mkdir -p "$home/etc" "$home/lib" "$home/log" "$home/disk"
        mount --bind "$dir" /mnt # the cluster's own directory may lie below /run
        mount -t tmpfs -o mode=755 tmpfs /run
        mkdir -p "$dir"
        mount --move /mnt "$dir"
        mkdir -p /etc/corosync /var/lib/corosync /var/log/corosync /var/lib/coterie /run/coterie /mnt
        mount -t tmpfs -o ro,mode=755 tmpfs /mnt # while no daemon is there nothing is written beside its tree
        mount --bind "$home/etc" /etc/corosync
        mount --bind "$home/lib" /var/lib/corosync
        mount --bind "$home/log" /var/log/corosync
        mount -o loop "$home/disk.img" /var/lib/coterie
        hostname "node$n"
        new_boot
        ip link set lo up
        touch "$home/ready"
        trap 'exit 0' TERM
        while :; do
                sleep 3600 &
                wait $! || true
        done
}

start_corosync() { # a child of the node's init: nsenter would stop with it, and not go on
        inside "$1" setsid --fork corosync -f >>"$dir/node$1/corosync.log" 2>&1 </dev/null
}
sees_all_running() { # NODE
        local n count=0
        for n in $(nodes); do ! is_running "$n" corosync || count=$((count + 1)); done
        { inside "$1" corosync-quorumtool -s || true; } | grep -x "Nodes: *$count" >/dev/null
}
start_qdevice() {
        until_true 60 inside "$1" corosync-cmapctl -g quorum.provider >/dev/null 2>&1 || die "corosync of node $1 does not answer"
        # Corosync can die when a device registers while two rings merge. Under a partition they never do.
        until_true 10 sees_all_running "$1" || true
        inside "$1" mkdir -p /run/corosync-qdevice
        inside "$1" setsid --fork corosync-qdevice -f >>"$dir/node$1/qdevice.log" 2>&1 </dev/null
}
# The device's server runs in the switch. Each node has a separate link to it, which partitions leave alone.
start_qnetd() {
        local n
        in_switch ip address add "$(address device)/32" dev lo
        for n in $(nodes); do
                in_switch ip link add "q$n" type veth peer name eth1 netns "$(init_pid "$n")"
                in_switch ip address add "10.78.$n.1/24" dev "q$n"
                in_switch ip link set "q$n" up
                inside "$n" ip address add "10.78.$n.2/24" dev eth1
                inside "$n" ip link set eth1 up
                inside "$n" ip route add "$(address device)/32" via "10.78.$n.1" metric 10 # the route of `cut` takes precedence
        done
        nsenter -t "$(cat "$dir/switch.pid")" -n -- unshare --mount setsid sh -c \
                'umount -l -a -t fuse.coterie; mount -t tmpfs tmpfs /run && mkdir /run/corosync-qnetd && exec "$@"' - \
                corosync-qnetd -f -s off -4 -l "$(address device)" >"$dir/qnetd.log" 2>&1 </dev/null &
        echo $! >"$dir/qnetd.pid"
}
start_daemon() {
        local n=$1 library=${COTERIE_PRELOAD:-} search=()
        if [[ $library == */* && -f $library ]]; then # LD_PRELOAD cannot name a path with a space
                search=("LD_LIBRARY_PATH=${library%/*}${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}") library=${library##*/}
        fi
        mapfile -t options <"$dir/daemon.options"
        [ -e "$dir/node$n/clock" ] || head -c 8 /dev/zero >"$dir/node$n/clock"
        inside "$n" mkdir -p /run/coterie
        inside "$n" "$root/tools/confined.sh" daemon env "${search[@]}" LD_PRELOAD="$library" COTERIE_CLOCK_FILE="$dir/node$n/clock" "$bin/coteried" --db /var/lib/coterie/tree.db --run-dir /run/coterie "${options[@]}" /mnt </dev/null >>"$dir/node$n/daemon.log" 2>&1
        inside "$n" "$root/tools/confined.sh" herald "$bin/coteried" /run/coterie
}

process_of() { # NODE daemon|corosync|qdevice -> pid outside
        local name=$2 pid
        [ "$name" = daemon ] && name=coteried
        [ "$name" = qdevice ] && name=corosync-qdevice
        for pid in $(pids_in "$1"); do
                [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = "${name:0:15}" ] && runs "$pid" && { echo "$pid"; return 0; }
        done
        die "node $1 runs no $name"
}
is_running() { (process_of "$@") >/dev/null 2>&1; }
pids_in() { pids_of "$(readlink "/proc/$(init_pid "$1")/ns/pid")"; } # every process of the node, seen from outside
pids_of() { # every process of this PID namespace
        { find /proc/[0-9]*/ns/pid -maxdepth 0 -printf '%l %h\n' 2>/dev/null || true; } | # some end meanwhile
                awk -v want="$1" '$1 == want { split($2, part, "/"); print part[3] }'
}

with_files() { "$@" "$dir"/node[0-9]* "$dir"/{switch.pid,qnetd.pid,qnetd.log,daemon.options,authkey,corosync.conf}; } # what lies beside them is somebody's
refuse_any() { # PATH...
        local path
        for path in "$@"; do
                if [ -e "$path" ] || [ -L "$path" ]; then
                        die "$path is no test cluster's (there is no $marker); give another directory with --dir"
                fi
        done
}

need_programs() { # further PROGRAM:PACKAGE...
        local pair programs=() packages=()
        for pair in corosync:corosync ip:iproute2 mkfs.ext4:e2fsprogs {mount,umount,losetup}:mount {unshare,nsenter,setsid}:util-linux \
                hostname:hostname find:findutils awk:mawk "$@"; do
                command -v "${pair%:*}" >/dev/null && continue
                programs+=("${pair%:*}")
                [[ " ${packages[*]} " = *" ${pair#*:} "* ]] || packages+=("${pair#*:}")
        done
        [ ${#programs[@]} -eq 0 ] || die "not found in PATH: ${programs[*]}; install with: apt-get install ${packages[*]}"
}
need_built() { # PROGRAM...
        local program
        for program in "$@"; do
                [ -x "$bin/$program" ] || die "$bin/$program is not built; build first or set COTERIE_BIN"
        done
}

up() {
        local count=3 daemon=yes device=no quorum='' weights='' needs=()
        while [ $# -gt 0 ]; do
                case $1 in
                --no-daemon) daemon=no ;;
                --quorum) [[ ${2:-} = ?*=?* ]] || die "--quorum needs KEY=VALUE"; quorum+=$'\n'${2/=/: }; shift ;;
                --votes) [[ ${2:-} =~ ^[0-9]+(,[0-9]+)*$ ]] || die "--votes needs numbers, such as 1,0,2"; weights=$2; shift ;;
                --device) device=yes ;;
                --) shift; break ;;
                [0-9]*) count=$1 ;;
                *) die "up does not know '$1'" ;;
                esac
                shift
        done
        [ "$(id -u)" = 0 ] || die "namespaces need root: run it with sudo"
        if [ $device = yes ]; then
                needs=(corosync-qdevice:corosync-qdevice corosync-qnetd:corosync-qnetd)
                quorum+=$(printf '\n%s' 'device {' 'model: net' 'votes: 1' 'net {' "host: $(address device)" 'tls: off' 'algorithm: ffsplit' '}' '}')
        fi
        need_programs "${needs[@]}"
        [ -e "$marker" ] || with_files refuse_any
        [ -e "$dir/switch.pid" ] && die "a cluster is up in $dir; take it down first: tools/cluster.sh --dir $dir down"
        [ $daemon = no ] || need_built coteried coterie
        mkdir -p "$dir"
        touch "$marker"
        with_files rm -rf # of a cluster that was not taken down to the end
        printf '%s\n' "$@" >"$dir/daemon.options"
        [ $# -gt 0 ] || : >"$dir/daemon.options"
        trap 'down; die "could not come up"' ERR
        corosync-keygen -l -s 128 -k "$dir/authkey" >/dev/null 2>&1 || head -c 1024 /dev/urandom >"$dir/authkey"
        write_corosync_conf "$count" "$weights" "$quorum"

        unshare --net setsid sleep infinity </dev/null >/dev/null 2>&1 &
        echo $! >"$dir/switch.pid"
        until_true 60 is_apart "$(cat "$dir/switch.pid")" || die "there is no network namespace for the switch"
        in_switch ip link set lo up
        in_switch ip link add br0 type bridge
        in_switch ip link set br0 up

        local n home
        for n in $(seq "$count"); do
                home=$dir/node$n
                mkdir -p "$home/etc"
                cp "$dir/corosync.conf" "$dir/authkey" "$home/etc/"
                chmod 400 "$home/etc/authkey"
                truncate -s "${disk_mib}M" "$home/disk.img"
                mkfs.ext4 -q -F "$home/disk.img"
                unshare --mount --net --uts --pid --fork --kill-child setsid "$root/tools/cluster.sh" --dir "$dir" node-init "$n" "$home" </dev/null >"$home/init.log" 2>&1 &
                echo $! >"$home/unshare.pid"
        done
        for n in $(seq "$count"); do
                home=$dir/node$n
                until_true 120 is_decided "$n"
                [ -e "$home/ready" ] || die "node $n did not start: $(cat "$home/init.log")"
                cut -d' ' -f1 "/proc/$(cat "$home/unshare.pid")/task/$(cat "$home/unshare.pid")/children" >"$home/init.pid"
                in_switch ip link add "v$n" type veth peer name eth0 netns "$(init_pid "$n")"
                in_switch ip link set "v$n" master br0 up
                inside "$n" ip address add "$(address "$n")/24" dev eth0
                inside "$n" ip link set eth0 up
                start_corosync "$n"
        done
        if [ $device = yes ]; then
                start_qnetd
                for n in $(seq "$count"); do start_qdevice "$n"; done
        fi
        if [ $daemon = yes ]; then
                inside 1 "$bin/coterie" cluster init --db /var/lib/coterie/tree.db # the others are empty and receive its tree
                for n in $(seq "$count"); do start_daemon "$n"; done
                wait_writable
        fi
        trap - ERR
        echo "$count nodes are up in $dir; try: tools/cluster.sh --dir $dir exec 1 ls -la /mnt"
}

is_apart() { [ -e "/proc/$1/ns/net" ] && [ "$(readlink "/proc/$1/ns/net")" != "$(readlink /proc/self/ns/net)" ]; }
is_decided() { [ -e "$dir/node$1/ready" ] || ! runs "$(cat "$dir/node$1/unshare.pid")"; } # it has come up, or will not

is_writable() { inside "$1" sh -c 'touch /mnt/.writable-$(hostname) 2>/dev/null && rm -f /mnt/.writable-$(hostname)'; }
wait_writable() {
        local n
        for n in $(nodes); do
                until_true 120 is_writable "$n" || die "node $n is not writable after 120 s: $(tail -n 3 "$dir/node$n/daemon.log" 2>/dev/null)"
        done
}

down() {
        local n pid spaces=()
        trap - ERR
        [ -e "$marker" ] || { with_files refuse_any; return 0; }
        for n in $(nodes); do
                [ -s "$dir/node$n/init.pid" ] || { kill -9 "$(cat "$dir/node$n/unshare.pid" 2>/dev/null)" 2>/dev/null || true; continue; }
                spaces[n]=$(readlink "/proc/$(init_pid "$n")/ns/pid" || true)
                inside "$n" umount -f -l /mnt 2>/dev/null || true # -f: the guardian ends with all the others and cannot free who waits
                for pid in $(pids_in "$n"); do kill -CONT "$pid" 2>/dev/null || true; done
                kill -9 "$(cat "$dir/node$n/init.pid")" 2>/dev/null || true # the kernel ends the namespace with its init
        done
        for n in $(nodes); do
                [ -z "${spaces[n]:-}" ] || until_true 60 is_left "${spaces[n]}" "$(init_pid "$n")" || echo "cluster.sh: node $n does not end" >&2
                for loop in $(losetup -n -O NAME -j "$dir/node$n/disk.img" 2>/dev/null); do losetup -d "$loop" 2>/dev/null || true; done
        done
        [ -e "$dir/qnetd.pid" ] && kill -9 "$(cat "$dir/qnetd.pid")" 2>/dev/null || true
        [ -e "$dir/switch.pid" ] && kill -9 "$(cat "$dir/switch.pid")" 2>/dev/null || true
        with_files rm -rf
        rm -f "$marker"
        [ ! -d "$dir" ] || rmdir --ignore-fail-on-non-empty "$dir"
}

partition() {
        [ $# -ge 1 ] || die "usage: partition 1 2,3 ..."
        local group=0 n
        for members in "$@"; do
                in_switch ip link add "br$group" type bridge 2>/dev/null || true
                in_switch ip link set "br$group" up
                for n in ${members//,/ }; do in_switch ip link set "v$n" master "br$group"; done
                group=$((group + 1))
        done
}

heal() {
        local n m
        for n in $(nodes); do
                in_switch ip link set "v$n" master br0 up
                for m in $(nodes) device; do inside "$n" ip route del blackhole "$(address "$m")/32" 2>/dev/null || true; done
        done
}

status() {
        local n
        [ -e "$dir/switch.pid" ] || echo "no cluster is up in $dir"
        for n in $(nodes); do
                printf 'node %s: corosync %s, coteried %s\n' "$n" "$( (process_of "$n" corosync) 2>/dev/null || echo -)" "$( (process_of "$n" daemon) 2>/dev/null || echo -)"
                inside "$n" corosync-quorumtool -s 2>/dev/null | grep -E 'Quorate|Ring ID|Total votes' | sed 's/^/    /' || true
                [ -x "$bin/coterie" ] && inside "$n" timeout 5 "$bin/coterie" status 2>/dev/null | sed 's/^/    /' || true
        done
}

# The image as the device has it at one moment becomes the node's disk. Daemons are stopped first, so that the copies are of one moment.
powercut() {
        local n
        for n in "$@"; do signal STOP "$n" daemon; done
        for n in "$@"; do cp --sparse=always "$dir/node$n/disk.img" "$dir/node$n/cut.img"; done
        for n in "$@"; do
                signal KILL "$n" daemon
                ! is_running "$n" qdevice || signal KILL "$n" qdevice
                signal KILL "$n" corosync
        done
        for n in "$@"; do
                until_true 60 inside "$n" umount /var/lib/coterie 2>/dev/null || die "node $n keeps its disk"
                mv "$dir/node$n/cut.img" "$dir/node$n/disk.img"
                inside "$n" mount -o loop "$dir/node$n/disk.img" /var/lib/coterie
                inside "$n" "$root/tools/cluster.sh" new-boot
        done
}

shut_down() {
        local n program pid
        for n in "$@"; do
                for program in daemon qdevice corosync; do
                        pid=$(process_of "$n" $program 2>/dev/null) || continue
                        kill "$pid"
                        until_true 120 has_ended "$pid" || die "$program of node $n does not end"
                done
                inside "$n" "$root/tools/cluster.sh" new-boot
        done
}

boot() {
        local n
        for n in "$@"; do is_running "$n" corosync || start_corosync "$n"; done
        for n in "$@"; do
                ! has_device "$n" || is_running "$n" qdevice || start_qdevice "$n"
                is_running "$n" daemon || start_daemon "$n"
        done
}

signal() { # SIGNAL NODE daemon|corosync
        [ $# -eq 3 ] || die "usage: kill|stop|cont NODE daemon|corosync"
        local pid
        pid=$(process_of "$2" "$3")
        kill "-$1" "$pid"
        [ "$1" != STOP ] || until_true 60 has_stopped "$pid" || die "$3 of node $2 has not stopped; see where it is blocked in /proc/$pid/stack"
        # Until it is gone a corosync has what the next one wants. A daemon may have a thread in the kernel that does not end yet.
        [ "$1 $3" != "KILL corosync" ] || until_true 60 has_ended "$pid" || die "corosync of node $2 does not end"
}

case $command in
up) up "$@" ;;
down) down ;;
status) status ;;
exec) [ $# -ge 2 ] || die "usage: exec NODE COMMAND..."; n=$1; shift; inside "$n" env PATH="$bin:$PATH" "$@" ;;
partition) partition "$@" ;;
cut) [ $# -eq 2 ] || die "usage: cut FROM TO"; inside "$1" ip route add blackhole "$(address "$2")/32" ;;
heal) heal ;;
kill) signal KILL "$@" ;;
stop) signal STOP "$@" ;;
cont) signal CONT "$@" ;;
start) case ${2:-} in corosync | daemon | qdevice) "start_$2" "$1" ;; *) die "usage: start NODE daemon|corosync|qdevice" ;; esac ;;
shutdown) [ $# -ge 1 ] || die "usage: shutdown NODE..."; shut_down "$@" ;;
boot) [ $# -ge 1 ] || die "usage: boot NODE..."; boot "$@" ;;
pid) [ $# -eq 2 ] || die "usage: pid NODE daemon|corosync"; process_of "$@" ;;
powercut) powercut "$@" ;;
node-init) node_init "$@" ;;
new-boot) new_boot ;;
help | --help | -h) sed -n '2,/^set /p' "$0" | sed '$d; s/^# \{0,1\}//' ;;
*) die "unknown command '$command'; tools/cluster.sh help lists them" ;;
esac

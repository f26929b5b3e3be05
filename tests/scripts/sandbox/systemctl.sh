#!/bin/bash
# Stands in for systemctl on the hosts of hosts.sh. It runs only corosync and coteried.
. /run/sandbox/common.sh || exit

unit=${*: -1}
unit=${unit%.service}
pid_file=/run/$unit.unit

is_active() { [ -e "$pid_file" ] && kill -0 "$(<"$pid_file")" 2>/dev/null; }

spawn() {
        setsid "$@" </dev/null &>>"/run/$unit.log" &
        echo $! >"$pid_file"
}

start() {
        is_active && return
        case $unit in
        corosync)
                spawn corosync -f
                await corosync-cmapctl -g quorum.provider
                ;;
        coterie)
                spawn coteried --foreground --config /etc/coterie/coterie.conf
                await coterie get sync_level
                ;;
        *) return 5 ;;
        esac
}

stop() {
        is_active || return 0
        kill "$(<"$pid_file")"
        await gone "$(<"$pid_file")"
}

case $1 in
start) start ;;
stop) stop ;;
restart) stop && start ;;
is-active) is_active ;;
enable) touch "/run/$unit.enabled" ;;
disable) rm -f "/run/$unit.enabled" ;;
is-enabled) [ -e "/run/$unit.enabled" ] ;;
show | cat | reset-failed) ;;
*) exit 1 ;;
esac

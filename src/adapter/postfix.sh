# shellcheck shell=bash
# Postfix's master exits if it cannot bind a port, after the reload has returned. It ignores new
# values of a few settings until it is restarted. On Debian 12, the unit postfix only stands for
# postfix@-, so its state says nothing of the master.

POSTFIX_RECORD=/run/coterie-adapter.postfix

postfix_unit() { echo postfix; }
postfix_stopped() { ! postfix_runs; }
postfix_master() { tr -dc 0-9 2>/dev/null <"$PID_FILE"; }

# Also sets PID_FILE. `postfix status` would write to the mail log each time.
postfix_runs() {
        if [ -z "${QUEUE:-}" ]; then
                QUEUE=$(postconf -hx queue_directory 2>/dev/null) || QUEUE=/var/spool/postfix
                PID_FILE=$QUEUE/pid/master.pid
        fi
        [ "/proc/$(postfix_master)/cwd" -ef "$QUEUE" ]
}

# Without a terminal, `postfix check` gives its reasons only to the log.
postfix_check() {
        need ss iproute2
        postconf -n >/dev/null && postconf -M >/dev/null && postfix check
}

# Identifies the running master, and gives the files' values of the settings that need a restart.
postfix_start_settings() {
        postfix_master
        stat -c ' %y' "$PID_FILE"
        postconf -x inet_interfaces inet_protocols
}

# The master cannot be asked for its values, so note them while main.cf is older than the master.
postfix_record() {
        local config started
        config=$(stat -Lc %.9Z "$(postconf -h config_directory)/main.cf")
        started=$(stat -c %.9Y "$PID_FILE")
        [ "${config/./}" -gt "${started/./}" ] || postfix_start_settings >"$POSTFIX_RECORD"
}

postfix_ports() {
        local name type
        [ -z "$(postconf -h master_service_disable)" ] || return 0
        while read -r name type _; do
                name=${name##*:}
                [ "$type" = inet ] || continue
                [[ $name = +([0-9]) ]] || name=$(getent services "$name" | grep -Po '\s\K\d+(?=/)')
                echo "$name"
        done < <(postconf -Mx)
}

postfix_listens() {
        postfix_runs || refused "the mail log"
        listens "$@"
}

postfix_reload() {
        local ports
        postfix_record
        if [ "$(postfix_start_settings)" = "$(cat "$POSTFIX_RECORD" 2>/dev/null)" ]; then
                postfix reload || refused "the mail log"
        else
                systemctl reset-failed postfix@- 2>/dev/null
                restart
                postfix_runs || refused "the mail log"
                postfix_start_settings >"$POSTFIX_RECORD"
        fi
        mapfile -t ports < <(postfix_ports)
        within 10 postfix_listens "$(postfix_master)" "${ports[@]}" ||
                fail "Postfix does not listen on port $MISSING; see the mail log"
}

# smtpd reads most settings only when a client connects, so wait for its greeting.
postfix_health() {
        local address greeting=
        postfix_record
        [ $# -gt 0 ] || return 0
        address=$(listeners "$(postfix_master)" | sed -n "s/:$1 .*//p" | sort | sed -n 1p)
        case $address in
        '') fail "Postfix does not listen on port $1" ;;
        0.0.0.0 | '*') address=127.0.0.1 ;;
        '[::]') address=::1 ;;
        esac
        exec 3<>"/dev/tcp/${address//[][]/}/$1" || exit 1
        while read -rt 10 greeting <&3 && [[ $greeting = 220-* ]]; do :; done
        [[ $greeting = 220* ]] || fail "Postfix sends no greeting on port $1; see the mail log"
        printf 'QUIT\r\n' >&3
}

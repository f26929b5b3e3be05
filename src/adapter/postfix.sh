# shellcheck shell=bash
# Postfix's master exits if it cannot bind a port, after the reload has returned. It ignores new
# values of a few settings until it is restarted. On Debian 12, the unit postfix only stands for
# postfix@-, so its state says nothing of the master.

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

postfix_instance() { postfix_master && stat -c ' %y' "$PID_FILE"; }
postfix_start_settings() { postconf -x inet_interfaces inet_protocols; }
postfix_must_restart() { start_settings_differ; }

postfix_is_untouched() {
        local config started
        config=$(stat -Lc %.9Z "$(postconf -h config_directory)/main.cf")
        started=$(stat -c %.9Y "$PID_FILE")
        [ "${config/./}" -le "${started/./}" ]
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

# shellcheck disable=SC2034 # RELOAD is for common.sh
postfix_prepare() {
        if systemctl -q is-active postfix@-; then
                RELOAD=(systemctl reload postfix@-)
        elif ! grep -qs "/$UNIT.service$" "/proc/$(postfix_master)/cgroup"; then
                RELOAD=(postfix reload) # it was started without systemd
        fi
}

postfix_confirm() {
        local ports
        mapfile -t ports < <(postfix_ports)
        within 10 postfix_listens "$(postfix_master)" "${ports[@]}" ||
                fail "Postfix does not listen on port $MISSING; see the mail log"
}

# Only 4.3.0 and 4.3.5 tell of a fault in Postfix's tables or settings. Any other refusal is policy,
# such as greylisting, and a slow answer may be due to DNS.
postfix_takes_recipients() {
        local line reply
        for line in "HELO $(postconf -hx myhostname)" 'MAIL FROM:<>' \
                'RCPT TO:<postmaster@localhost>'; do
                printf '%s\r\n' "$line" >&3
                while read -rt 5 reply <&3 && [[ $reply = ???-* ]]; do :; done
                [[ $reply != '451 4.3.'[05]\ * ]] ||
                        fail "Postfix defers mail: ${reply%$'\r'}; see the mail log"
                [[ $reply = 2* ]] || break
        done
}

# smtpd reads most settings only when a client connects, and its tables only for a recipient.
postfix_health() {
        local address greeting=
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
        trap '' PIPE # Postfix may hang up after a refusal
        postfix_takes_recipients
        printf 'QUIT\r\n' >&3 2>/dev/null || true
}

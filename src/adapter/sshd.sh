# shellcheck shell=bash
# sshd goes on without a port that it cannot bind, and exits if it can bind none. Nothing here
# connects to it: it logs each connection without a login, and from version 9.8 penalizes its source.

sshd_unit() { echo ssh; }

# The ports of ssh.socket, if systemd listens in place of sshd.
sshd_socket_ports() {
        systemctl -q is-active ssh.socket &&
                systemctl show -P Listen ssh.socket | grep -Po ':\K\d+(?= \(Stream\))'
}

sshd_has_socket() { [ -n "$(sshd_socket_ports)" ]; }
sshd_stopped() { ! sshd_has_socket; }

# With the socket, sshd starts at the first connection.
sshd_runs() {
        systemctl -q is-active "$UNIT" || { sshd_has_socket && ! systemctl -q is-failed "$UNIT"; }
}

# systemd removes /run/sshd when sshd stops.
sshd_check() {
        need ss iproute2
        mkdir -p /run/sshd && sshd -t || exit
        # Whoever shares sshd_config itself, or another directory, may not want these files.
        grep -Eqs '^\s*target\s*=\s*/etc/ssh/sshd_config\.d/?\s*$' \
                "${COTERIE_SERVICES_DIR:-/etc/coterie/services.d}"/*.conf || return 0
        [[ $(sshd -ddt 2>&1) = *' include '*sshd_config.d/* ]] ||
                fail "sshd ignores /etc/ssh/sshd_config.d; put the line" \
                        "\"Include /etc/ssh/sshd_config.d/*.conf\" at the top of sshd_config"
}

# After SIGHUP, sshd closes its sockets, reads the files, and opens new sockets.
sshd_has_reloaded() {
        local sockets
        is_alive "$1" || return 0
        sockets=$(listeners "$1")
        [ -n "$sockets" ] && ! grep -qxF "$2" <<<"$sockets"
}

sshd_has_failed() { [[ $(systemctl is-active "$UNIT") != @(active|reloading|deactivating) ]]; }

# On SIGHUP, Debian 12's sshd tries to bind the socket's port, and exits. Sessions survive a
# restart, and systemd holds new connections meanwhile.
sshd_must_restart() { sshd_has_socket; }

sshd_prepare() {
        MASTER=$(main_pid)
        BEFORE=$(listeners "$MASTER")
}

sshd_confirm() {
        local pid=${MASTER:-$(main_pid)} ports
        ! sshd_has_socket || return 0
        until sshd_has_reloaded "$pid" "${BEFORE:-}"; do sleep 0.1; done
        if ! is_alive "$pid"; then
                within 10 sshd_has_failed
                refused "journalctl -u $UNIT"
        fi
        # Ports, not addresses: a shared file may list the addresses of all nodes.
        mapfile -t ports < <(sshd -T | sed -En 's/^listenaddress \S*:([0-9]+).*/\1/Ip')
        within 2 listens "$pid" "${ports[@]}" ||
                fail "sshd does not listen on port $MISSING; see journalctl -u $UNIT"
}

sshd_health() {
        local port ports
        if ports=$(sshd_socket_ports); then
                for port; do
                        grep -qxF "$port" <<<"$ports" || fail "ssh.socket lacks port $port"
                done
        else
                listens "$(main_pid)" "$@" || fail "sshd does not listen on port $MISSING"
                ports=$(listeners "$(main_pid)" | grep -Ev '^(127\.|\[::1\])')
                for port; do
                        [[ $ports = *":$port "* ]] ||
                                fail "sshd has port $port only on a loopback address; if you" \
                                        "want that, remove the port from the line \`health\`"
                done
        fi
}

# shellcheck shell=bash
# haproxy keeps its old workers if it cannot use the files, as with a busy port. From version 3.1, a
# new worker appears even then, so only the master socket can tell.

haproxy_unit() { echo haproxy; }

haproxy_find_socket() {
        need perl perl-base
        SOCKET=$(tr '\0' '\n' <"/proc/$(main_pid)/cmdline" |
                sed -n '/^-S$/ { n; s/^unix@//; s/,.*//; /^\//p }' | sed -n 1p)
        [ -n "$SOCKET" ] ||
                fail "haproxy has no master socket, so it cannot confirm a reload; add" \
                        "\"-S /run/haproxy-master.sock\" to EXTRAOPTS in /etc/default/haproxy," \
                        "and restart it"
}

# Every Debian system has this part of Perl, while socat would have to be installed.
haproxy_ask() {
        perl -MIO::Socket::UNIX -e '
                my $socket = IO::Socket::UNIX->new(Peer => $ARGV[0]) or die "$ARGV[0]: $!\n";
                print $socket "$ARGV[1]\n";
                shutdown $socket, 1;
                print while <$socket>' "$SOCKET" "$1"
}

# Prints how many reloads the master has tried, and how many of the last ones have failed.
haproxy_reloads() {
        haproxy_ask 'show proc' 2>/dev/null |
                sed -En 's/^[0-9]+ +master +([0-9]+) +\[failed: ([0-9]+)\].*/\1 \2/p' | grep .
}

haproxy_check() {
        haproxy -c "$@" || exit
        ! is_alive "$(main_pid 2>/dev/null)" || haproxy_find_socket
}

haproxy_worker() { haproxy_ask '@1 show info' 2>/dev/null | grep '^Pid: '; }

haproxy_prepare() {
        haproxy_find_socket
        BEFORE=$(within 10 haproxy_reloads) || fail "haproxy does not answer at $SOCKET"
        WORKER=$(haproxy_worker)
}

# The master may count a reload before it knows the result, so a new worker must answer too.
haproxy_confirm() {
        local now worker
        [ -z "$RESTARTED" ] || return 0
        while require_running; do
                if now=$(haproxy_reloads) && [ "${now% *}" != "${BEFORE% *}" ]; then
                        [ "${now#* }" -le "${BEFORE#* }" ] || refused "journalctl -u $UNIT"
                        worker=$(haproxy_worker) && [ "$worker" != "$WORKER" ] && return
                fi
                sleep 0.1
        done
}

haproxy_health() {
        haproxy_find_socket
        haproxy_worker >/dev/null || fail "no worker of haproxy answers"
        [ $# = 0 ] || answers_http "$1"
}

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

haproxy_reload() {
        local before after said
        haproxy_find_socket
        before=$(within 10 haproxy_reloads) || fail "haproxy does not answer at $SOCKET"
        said=$(haproxy_ask reload)
        case $said in
        Success=1*) return ;;
        Success=0*) echo "${said#*--}" >&2 && refused "journalctl -u $UNIT" ;;
        esac
        # Before version 2.7, the master closes the connection without an answer.
        until after=$(haproxy_reloads) && [ "${after% *}" != "${before% *}" ]; do
                require_running
                sleep 0.1
        done
        [ "${after#* }" = 0 ] || refused "journalctl -u $UNIT"
}

haproxy_health() {
        haproxy_find_socket
        [[ $(haproxy_ask '@1 show info') = *$'\nPid: '* ]] || fail "no worker of haproxy answers"
        [ $# = 0 ] || answers_http "$1"
}

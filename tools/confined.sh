#!/usr/bin/env -S -u PWD sh
# shellcheck shell=sh
# Runs the programs of a test with the capabilities that their systemd units grant.
# usage: tools/confined.sh daemon COMMAND...          becomes the command
#        tools/confined.sh herald COTERIED RUN-DIR    runs the herald's service in the background
# COTERIE_CAPS changes the daemon's set, in the words of setpriv(1): +dac_read_search, or +all.
# With PWD, the shell would stat its directory, which may be in a mount that waits for the daemon.
set -eu
root=${0%/*}/..

# Sets $caps to the bounding set of a unit.
read_unit() {
        caps=-all$(sed -n '/^CapabilityBoundingSet=/ { s/.*=//; s/ *CAP_/,+/g; s/.*/\L&/p }' \
                "$root/systemd/$1.service")
        # In a private home directory, the daemon could not load its own program again.
        setpriv --bounding-set "$caps" --inh-caps -all test -x "$0" || caps=$caps,+dac_override
}

case ${1:-} in
daemon)
        shift
        read_unit coterie
        exec setpriv --bounding-set "$caps${COTERIE_CAPS:+,$COTERIE_CAPS}" --inh-caps -all "$@"
        ;;
herald)
        read_unit coterie-herald
        # The link names the process from its start, so that nobody takes it for the daemon.
        ln -sf "$2" "$3/mount-herald"
        # shellcheck disable=SC2016 # for the inner shell
        setsid --fork setpriv --bounding-set "$caps" --inh-caps -all sh -c \
                'until "$0/mount-herald" --herald-of "$0" || [ $? = 127 ]; do sleep 1; done' "$3" \
                </dev/null >/dev/null 2>&1
        ;;
*)
        echo "usage: tools/confined.sh daemon COMMAND... | herald COTERIED RUN-DIR" >&2
        exit 2
        ;;
esac

#!/bin/bash
# coterie-adapter: checks, reloads and tests the services that Coterie has example definitions for.
# Most of them reload in the background, so that `systemctl reload` succeeds even if they refuse the
# files. A reload here succeeds only when the service shows that it has loaded them.
#
# The build joins this file and those of the services into one script. A service NAME defines
# NAME_unit, NAME_check, NAME_health and NAME_confirm, which waits for the evidence of a reload or,
# if RESTARTED is set, of a restart. It may define:
#   NAME_runs, NAME_stopped   if the state of the unit does not tell
#   NAME_prepare              notes before a reload what NAME_confirm compares with
#   NAME_must_restart         whether a reload would not do
#   NAME_start_settings       prints what the files say of the settings that only a start applies
#   NAME_instance             with it: prints one line that identifies the running process
#   NAME_is_untouched         whether the files are known to be as they were at its start
# The runner ends a command that takes too long, so most waits have no limit of their own.
set -uo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

fail() {
        echo "$*" >&2
        exit 1
}

# A status above 125 tells the runner that the command has no answer.
give_up() {
        echo "coterie-adapter: $*" >&2
        exit 126
}

need() {
        type -P "$1" >/dev/null || give_up "$1 is missing; install the package $2"
}

defines() { declare -F "${SERVICE}_$1" >/dev/null; }
optional() { ! defines "$1" || "${SERVICE}_$1"; }
may_start() { [ "$START" = yes ]; }
main_pid() { systemctl show -P MainPID "$UNIT"; }
is_alive() { [[ $1 =~ ^[1-9][0-9]*$ ]] && grep -qs '^State:\s[^Z]' "/proc/$1/status"; }

# systemctl does not pass on the cause. The journal also has notices, requests and logins.
refused() {
        journalctl --sync 2>/dev/null
        journalctl -q -o cat --since "@$BEGAN" "_SYSTEMD_UNIT=$UNIT.service" 2>/dev/null |
                grep -E '\[emerg\]|^\[ALERT\].*(bind|config)|^rndc: |(error|fatal): [Bb]ind ' |
                tail -n 4 >&2
        fail "$UNIT has refused the reload; see $1"
}

# within SECONDS COMMAND...: repeats the command until it succeeds.
within() {
        local end=$((SECONDS + $1))
        until "${@:2}"; do
                [ $SECONDS -lt "$end" ] || return 1
                sleep 0.1
        done
}

# listeners PID: prints ADDRESS:PORT and the inode of each TCP socket on which the process listens.
listeners() {
        ss -Hltnpe | awk -v owner="pid=$1," 'index($0, owner) {
                match($0, /ino:[0-9]+/); print $4, substr($0, RSTART, RLENGTH) }'
}

# listens PID PORT...: leaves the first port on which the process does not listen in MISSING.
listens() {
        local sockets
        sockets=$(listeners "$1")
        for MISSING in "${@:2}"; do
                [[ $sockets = *":$MISSING "* ]] || return 1
        done
}

# Any answer but a server error counts. Statuses of curl that also count may follow the URL.
answers_http() {
        local url=$1 said status=0
        need curl curl
        said=$(curl -qsS --noproxy '*' -o /dev/null -w '%{http_code}' "$url" 2>&1) || status=$?
        [[ " ${*:2} " != *" $status "* ]] || return 0
        [ $status = 0 ] || fail "$url: ${said%$'\n'*}"
        [[ $said = [1-4]* ]] || fail "$url answers with status $said"
}

runs() {
        if defines runs; then "${SERVICE}_runs"; else systemctl -q is-active "$UNIT"; fi
}

require_running() {
        runs || fail "$UNIT does not run; see journalctl -u $UNIT"
}

# A process cannot be asked for its start settings, so they are noted when it is first seen.
start_settings() { "${SERVICE}_instance" && "${SERVICE}_start_settings"; }
start_settings_differ() { [ "$(start_settings)" != "$(cat "$RECORD" 2>/dev/null)" ]; }

record() {
        local text
        defines start_settings && text=$(start_settings) && echo "$text" >"$RECORD"
}

record_once() {
        defines start_settings && runs &&
                [ "$("${SERVICE}_instance")" != "$(head -n 1 "$RECORD")" ] &&
                optional is_untouched && record
} 2>/dev/null

# A unit that has failed is started again, unless starting it is up to a cluster manager.
standby() {
        need systemctl systemd
        case $(systemctl is-active "$UNIT") in
        inactive | deactivating) ;;
        failed) ! may_start || return 1 ;;
        *) return 1 ;;
        esac
        optional stopped
}

# shellcheck disable=SC2034
restart() {
        may_start || fail "$UNIT must be started or restarted, which --no-start forbids"
        systemctl reset-failed "$UNIT" "$UNIT@-" 2>/dev/null # also resets the limit on starts
        systemctl restart "$UNIT" || exit 1
        require_running
        record
        RESTARTED=yes
}

is_wanted() {
        systemctl -q is-active "$UNIT" || systemctl -q is-enabled "$UNIT" ||
                { defines stopped && ! "${SERVICE}_stopped"; }
}

# The unit's ExecReload= may do more than send a signal, such as saving haproxy's server states.
# shellcheck disable=SC2034 # RESTARTED is for the services
reload() {
        RELOAD=(systemctl reload "$UNIT") RESTARTED='' BEGAN=$EPOCHREALTIME
        if ! runs; then
                is_wanted ||
                        fail "$UNIT is neither running nor enabled; start it, or reset its state"
                restart
        elif defines must_restart && "${SERVICE}_must_restart"; then
                restart
        else
                optional prepare
                "${RELOAD[@]}" || refused "journalctl -u $UNIT"
        fi
        "${SERVICE}_confirm"
}

main() {
        local usage='usage: coterie-adapter [--no-start] SERVICE check|standby|reload|health [ARG...]'
        local services
        services=$(compgen -A function | sed -n 's/_unit$//p' | paste -sd' ')
        START=yes
        case ${1:-} in
        -h | --help) printf '%s\nservices: %s\n' "$usage" "$services" && return ;;
        --no-start) START=no && shift ;;
        esac
        [ $# -ge 2 ] || give_up "$usage"
        SERVICE=$1
        defines unit || give_up "unknown service \"$SERVICE\"; there are: $services"
        UNIT=$("${SERVICE}_unit")
        RECORD=/run/coterie-adapter.$SERVICE
        [ "$2" = check ] || record_once # a check may see files that are not installed
        case $2:$# in
        standby:2) standby ;;
        reload:2) reload ;;
        check:*) "${SERVICE}_check" "${@:3}" ;;
        health:*) require_running && "${SERVICE}_health" "${@:3}" ;;
        *) give_up "$usage" ;;
        esac
}

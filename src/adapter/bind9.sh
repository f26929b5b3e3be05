# shellcheck shell=bash
# named loads zones after `rndc reload` has returned, and keeps the old one if it cannot.

bind9_unit() { echo named; }
bind9_health() { rndc status; }

# Root can read files that named cannot, so this runs as the user that named changes to.
bind9_checkconf() {
        local options='-u bind' user=root line
        if [ -e /etc/default/named ]; then
                options=
                while read -r line || [ -n "$line" ]; do
                        [[ $line != OPTIONS=* ]] || options=${line#*=}
                done </etc/default/named
                options=${options//[\"\']/}
        fi
        [[ ! " $options" =~ \ -u\ *([^ ]+) ]] || user=${BASH_REMATCH[1]}
        if [ $EUID = 0 ]; then
                setpriv --reuid "$user" --regid "$(id -g "$user")" --init-groups \
                        named-checkconf "$@"
        else
                named-checkconf "$@"
        fi
}

# A report has only the end of the output, so the zones that are fine must not fill it.
bind9_check() { bind9_checkconf -z 2>&1 | sed '/: loaded serial [0-9]*/d'; }

# bind9_has ZONE CLASS VIEW: whether named has loaded the file. A dynamic zone runs ahead of it.
# This runs for every zone, so it starts as few programs as it can.
bind9_has() {
        local files='' line=$'\nfiles: ([^\n]*)' zone=${1%.}/$2
        STATUS=$(rndc zonestatus "$@" 2>&1) || return 1
        [[ ! $STATUS =~ $line ]] || files=${BASH_REMATCH[1]}
        [[ $STATUS != *$'\ndynamic: yes'* ]] || return 0
        [[ $STATUS =~ [[:cntrl:]]serial:\ ([0-9]+) ]] || return 1
        STATUS="it has the serial ${BASH_REMATCH[1]}"
        [[ $SERIALS = *"zone ${zone,,}: loaded serial ${BASH_REMATCH[1]} "* ]] || return 1
        bind9_is_new "$files" || return 0
        # A signed zone, for one, is refused if it has changed but its serial has not.
        STATUS+=", but refuses the file; raise the serial"
        [[ $(rndc reload "$@" 2>&1) = *up-to-date* ]]
}

# Whether a zone has one file, which has changed since the reload before. An older refusal is not
# this change's fault, and named may read a zone with $INCLUDE again although it has it.
bind9_is_new() {
        local changed
        [[ -z $RESTARTED && $1 != *', '* ]] &&
                changed=$(exec 2>/dev/null && cd "/proc/$MASTER/cwd" && exec stat -Lc %Z -- "$1") &&
                [ "$changed" -ge "$BEFORE" ]
}

# named skips a file that looks old, also if it was just restored or a symlink now leads to it.
bind9_touch_changed() {
        local time link
        find /etc/bind/ -type f -newerct "@$BEFORE" ! -newermt "@$BEFORE" -exec touch -c {} +
        find /etc/bind/ -type l -newermt "@$BEFORE" -printf '%T@ %p\0' |
                while read -rd '' time link; do
                        [[ $(realpath -qe "$link") != /etc/bind/* ]] ||
                                find -H "$link" -type f ! -newermt "@$time" -exec touch -c {} +
                done
}

# Whether other machines can reach named over IPv4, and whether `listen-on` means them to.
bind9_is_public() {
        [ -n "$(ss -4Hlunp | awk -v owner="pid=$MASTER," 'index($0, owner) && $4 !~ /^(127|0)\./')" ]
}

bind9_wants_public() {
        [ -n "$(bind9_checkconf -p | sed -n '/^\tlisten-on /,/^\t}/{/^\s*127\./d; /^\s*[0-9]/p}')" ]
}

bind9_prepare() {
        MASTER=$(main_pid)
        BEFORE=$(date -d "$(rndc status | sed -n 's/^last configured: //p')" +%s)
        ! bind9_is_public || WAS_PUBLIC=yes
        bind9_touch_changed
}

bind9_confirm() {
        local zones zone class rest
        if [ -n "${WAS_PUBLIC:-}" ] && ! bind9_is_public && bind9_wants_public &&
                ! within 3 bind9_is_public; then
                fail "named has stopped listening on this node's addresses; add one to listen-on"
        fi
        SERIALS=$(bind9_checkconf -z | sed 's/$/ /; s,^zone \./,zone /,')
        SERIALS=${SERIALS,,}
        zones=$(bind9_checkconf -l) || fail "$zones"
        while read -r zone class rest; do # the view, whose name may have spaces, and the type
                [[ $rest = *\ @(master|primary) && $rest != *' in-view '* ]] || continue
                within 10 bind9_has "$zone" "$class" "\"${rest% *}\"" ||
                        fail "named has not loaded the zone $zone: $STATUS; see journalctl -u $UNIT"
        done <<<"$zones"
}

# shellcheck shell=bash
# named loads zones after `rndc reload` has returned, and keeps the old one if it cannot.

bind9_unit() { echo named; }
bind9_health() { rndc status; }

# Root can read files that named cannot, so this runs as the user that named changes to.
bind9_checkconf() {
        local options='-u bind' user=root
        if [ -e /etc/default/named ]; then
                options=$(sed -n 's/^\s*OPTIONS=//p' /etc/default/named | tail -n 1 | tr -d "\"'")
        fi
        [[ ! " $options" =~ \ -u\ *([^ ]+) ]] || user=${BASH_REMATCH[1]}
        if [ $EUID = 0 ]; then
                setpriv --reuid "$user" --regid "$(id -g "$user")" --init-groups \
                        named-checkconf "$@"
        else
                named-checkconf "$@"
        fi
}

# Only the end of the output is kept, so the zones that are fine must not fill it.
bind9_check() { bind9_checkconf -z 2>&1 | sed '/: loaded serial [0-9]*/d'; }

# bind9_has ZONE CLASS VIEW: whether named has the serial of the file. The serial of a dynamic zone
# runs ahead of it.
bind9_has() {
        STATUS=$(rndc zonestatus "$@" 2>&1) || return 1
        [[ $STATUS != *$'\ndynamic: yes'* ]] || return 0
        [[ $STATUS =~ [[:cntrl:]]serial:\ ([0-9]+) ]] || return 1
        STATUS="it has the serial ${BASH_REMATCH[1]}"
        grep -qiF "zone ${1%.}/$2: loaded serial ${BASH_REMATCH[1]} " <<<"$SERIALS"
}

bind9_reload() {
        local zones zone class rest
        SERIALS=$(bind9_checkconf -z | sed 's/$/ /; s,^zone \./,zone /,')
        zones=$(bind9_checkconf -l) || fail "$zones"
        rndc reload || refused "journalctl -u $UNIT"
        while read -r zone class rest; do # the view, whose name may have spaces, and the type
                [[ $rest = *\ @(master|primary) && $rest != *' in-view '* ]] || continue
                within 10 bind9_has "$zone" "$class" "\"${rest% *}\"" ||
                        fail "named has not loaded the zone $zone: $STATUS; see journalctl -u $UNIT"
        done <<<"$zones"
}

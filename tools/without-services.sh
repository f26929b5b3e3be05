#!/bin/bash
# Runs apt-get or dpkg so that the packages that it adds neither enable nor start their services.
# usage: tools/without-services.sh apt-get|dpkg ARGUMENT...
#
# Debian's package scripts reach the init system through a few helper programs. For this one
# command, links to this script take their place in the PATH. No setting of the host is changed and
# nothing is stopped or disabled afterwards, so an interruption leaves nothing to undo. Packages
# that the host already had get the real helpers when they are upgraded.
set -euo pipefail

helpers=(deb-systemd-helper deb-systemd-invoke invoke-rc.d update-rc.d)
system_path=/usr/sbin:/usr/bin:/sbin:/bin

# A package script has called one of the links.
stand_in() {
        local helper=${0##*/} word words=()
        export PATH=$system_path
        if grep -qxF -e "${DPKG_MAINTSCRIPT_PACKAGE:-}" "${0%/*}/installed"; then
                exec "$helper" "$@"
        fi
        for word; do
                # The service is recorded as disabled, so later upgrades leave it off too.
                case $helper:$word in
                deb-systemd-helper:enable) word=update-state ;;
                update-rc.d:defaults) word=defaults-disabled ;;
                deb-systemd-invoke:* | invoke-rc.d:*) exit 0 ;;
                esac
                words+=("$word")
        done
        exec "$helper" "${words[@]}"
}

[[ " ${helpers[*]} " != *" ${0##*/} "* ]] || stand_in "$@"

links=$(mktemp -d)
trap 'rm -r "$links"' EXIT
case ${1:-} in
apt-get) command=(apt-get -o "DPkg::Path=$links:$system_path") ;;
dpkg) command=(env "PATH=$links:$system_path" dpkg) ;;
*)
        echo "usage: tools/without-services.sh apt-get|dpkg ARGUMENT..." >&2
        exit 2
        ;;
esac
for helper in "${helpers[@]}"; do
        ln -s "$(realpath "$0")" "$links/$helper"
done
# A package in the middle of an upgrade has a Config-Version; one that is being added has none.
dpkg-query -W -f '${Package} ${db:Status-Status} ${Config-Version}\n' |
        awk '$2 ~ /^(installed|triggers)/ || ($3 && $2 != "config-files") { print $1 }' \
                >"$links/installed"

# Signals wait for the command: whoever finished its work later would start the services.
trap 'exit 130' INT TERM HUP
NEEDRESTART_SUSPEND=1 setsid --wait "${command[@]}" "${@:2}" </dev/null

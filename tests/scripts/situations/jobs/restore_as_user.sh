#!/bin/bash
# An administrator hands a repository to users, who restore it at home.
. /run/sandbox/common.sh || exit

deploy_app
echo key | install -m 640 -g 33 /dev/stdin "$APP/key"
echo alice:x:4300:4300::/:/bin/sh >>/etc/passwd
echo alice:x:4300: >>/etc/group
# alice has a group of her own, and nobody shares one with others.
for name in alice:alice nobody:nogroup; do
        home=${name%:*}
        user() { setpriv --reuid "$home" --regid "${name#*:}" --clear-groups "$@"; }
        mkdir "$home"
        coterie repo init "$home/repo" >&2
        coterie repo backup "$home/repo" >&2
        install -d -m 700 "$home/private"
        chown -R $name "$home"
        for to in new private private; do
                try "$home, $to" user coterie repo restore "$home/repo" latest --to "$home/$to" \
                        --overwrite
        done
        stat -c '%a %U' "$home/private" "$home/private/app/key"
done

#!/bin/bash
# Links, ACLs, xattrs, times and special modes come back from each kind of backup.
. /run/sandbox/common.sh || exit

deploy_app
ln "$APP/a" "$APP/hard"
ln -s /etc/hostname "$APP/soft"
mkfifo "$APP/fifo"
install -d -m 1777 "$APP/drop"
install -d -m 2770 -g 50 "$APP/team"
echo x | install -m 4755 /dev/stdin "$APP/tool"
echo x | install -m 666 -o 33 /dev/stdin "$APP/drop/with space"
setfacl -m u:33:rw "$APP/b"
setfacl -dm g:50:rwx "$APP/team"
setfattr -n user.origin -v git "$APP/c"
touch -d 2020-01-01 "$APP/c"
describe() (
        cd "$1" || exit
        find . -printf '%p %M %U:%G %n %l\n' | sort
        getfattr -hd -m- b c team
        date -r c +%F
)
describe "$APP" | tee before
coterie repo init repo >&2
coterie repo backup repo >&2
coterie dump tree.tar >&2
rm -r "$APP"
try load coterie load tree.tar
describe "$APP" | diff before -
try 'load again' coterie load tree.tar --merge
describe "$APP" | diff before -
try restore coterie repo restore repo latest --to "$TREE" --overwrite
describe "$APP" | diff before -
try copy coterie repo restore repo latest --to copy
describe copy/app | diff before -

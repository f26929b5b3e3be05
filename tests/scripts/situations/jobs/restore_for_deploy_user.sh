#!/bin/bash
# Root restores a deploy user's directory from a backup and from a dump.
. /run/sandbox/common.sh || exit

hand_over
coterie repo init repo >&2
as_deploy sh -c 'cd "$APP"; echo new >index.html; echo key >.env; chmod 600 .env; ln -s /srv/up up'
coterie dump tree.tar >&2
coterie repo backup repo >&2
as_deploy find "$APP" -mindepth 1 -delete
try restore coterie repo restore repo latest /app --to "$TREE" --overwrite
files
rm -r "$APP"
try load coterie load tree.tar --merge
files

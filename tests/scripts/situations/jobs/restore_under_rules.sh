#!/bin/bash
# A tree with rules for secrets and locks is backed up, damaged and restored in place.
. /run/sandbox/common.sh || exit

coterie rule add secrets mode /secrets owner=root group=33 file=0640 dir=0750 >&2
coterie rule add locks lock '/locks/*' after=2m >&2
mkdir "$TREE"/{secrets,locks}
echo key >"$TREE/secrets/key"
coterie repo init repo >&2
coterie repo backup repo >&2
coterie dump tree.tar >&2
rm -r "$TREE/secrets"
try restore coterie repo restore repo latest /secrets --to "$TREE"
echo broken >"$TREE/secrets/key"
mkdir "$TREE/locks/job"
try load coterie load tree.tar --merge
try 'restore all' coterie repo restore repo latest --to "$TREE" --overwrite
files

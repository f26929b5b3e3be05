#!/bin/bash
# `put` with conditions.
. /run/sandbox/common.sh || exit

echo a | try absent coterie put "$TREE/f" --if-absent
echo a | try present coterie put "$TREE/f" --if-absent
read -r sum _ < <(sha256sum "$TREE/f")
echo b | try unchanged coterie put "$TREE/f" --if-sha256 "$sum"
echo c | try changed coterie put "$TREE/f" --if-sha256 "$sum"
echo b | coterie put "$TREE/f" --json | keys put
files

#!/bin/bash
# Builds the programs of the first release from git history into DIR/build/bin, once.
# usage: tests/cluster/build-release.sh DIR       exit status 77: the history is not available
set -euo pipefail

release=8b1c4ec
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=$1
repository=(git -c "safe.directory=$root" -C "$root")

[ ! -e "$dir/built" ] || exit 0
if [ ! -e "$root/.git" ] || [ "$("${repository[@]}" rev-parse --is-shallow-repository)" = true ]; then
        exit 77
fi
mkdir -p "$dir"
"${repository[@]}" archive "$release" | tar -x -C "$dir"
cmake -S "$dir" -B "$dir/build" -G Ninja -DBUILD_TESTING=OFF -DCMAKE_BUILD_TYPE=Debug
ninja -C "$dir/build" coteried coterie
touch "$dir/built"

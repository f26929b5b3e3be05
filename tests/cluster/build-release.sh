#!/bin/bash
# Builds the programs of a release from git history into DIR/VERSION/build/bin, once.
# usage: tests/cluster/build-release.sh DIR VERSION    exit status 77: the history is not available
set -euo pipefail

declare -A commits=([0.1.0]=8b1c4ec [0.2.0]=2baf113)
release=${commits[$2]}
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=$1/$2
repository=(git -c "safe.directory=$root" -C "$root")

mkdir -p "$dir"
exec 9>"$dir/lock" # tests that run side by side share the build
flock 9
[ ! -e "$dir/built" ] || exit 0
if [ ! -e "$root/.git" ] || [ "$("${repository[@]}" rev-parse --is-shallow-repository)" = true ]; then
        exit 77
fi
"${repository[@]}" archive "$release" | tar -x -C "$dir"
cmake -S "$dir" -B "$dir/build" -G Ninja -DBUILD_TESTING=OFF -DCMAKE_BUILD_TYPE=Debug \
        -DCMAKE_C_FLAGS_DEBUG=-g1
ninja -C "$dir/build" coteried coterie
touch "$dir/built"

#!/bin/sh
# compilers.sh COTERIE-SIM COMPILER SOURCE_DIR DIR [GENERATOR]: the same operations give the same digests, and the same seeds the same traces, in a
# build by the other compiler (clang where COMPILER is gcc, else gcc), made in DIR and kept there. 77: there is no other compiler.
set -u
sim=$1 source=$3 dir=$4
case $("$2" --version) in
*clang*) other=gcc ;;
*) other=clang-22 ;;
esac
command -v "$other" >/dev/null || { echo "skipped: $other is not installed"; exit 77; }
unset CFLAGS
cmake -S "$source" -B "$dir" -G "${5:-Unix Makefiles}" -DCMAKE_C_COMPILER="$other" -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG=-O1 \
        -DCOTERIE_WERROR=OFF >"$dir.log" 2>&1 &&
        cmake --build "$dir" --parallel 2 --target coterie-sim digest_print >>"$dir.log" 2>&1 || {
        tail -n 30 "$dir.log"
        exit 1
}
"$source/tests/model/digest.sh" "$dir/bin/digest_print" "$source/tests/data/tree-digest.txt" || exit 1
"$source/tests/sim/same-hash.sh" "$sim" "$dir/bin/coterie-sim"

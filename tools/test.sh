#!/bin/bash
# Installs what is needed, builds, and runs a tier of the tests. Safe to run again. Root, for packages, FUSE and loop devices; without
# them the tests that need them are skipped, with the reason, and counted. The last line counts tests, not programs.
# Every test gets one try. With CI=true, a skip that tests/allowed-skips.toml does not list is a failure, and so is a warning.
# usage: tools/test.sh [quick|standard|full|nightly]       standard is the default; CI runs full
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

tier=${1:-standard}
case $tier in
quick | standard | full | nightly) ;;
*)
        echo "usage: tools/test.sh [quick|standard|full|nightly]" >&2
        exit 2
        ;;
esac
[ $# -le 1 ] || { echo "usage: tools/test.sh [quick|standard|full|nightly]" >&2; exit 2; }

passed=0 failed=0 skipped=0
lines=() reports=() ctest=(ctest)
# Most entries wait more than they compute. The limit bounds the memory of their disk images.
jobs=$((3 * $(nproc) + 1))
[ $jobs -le 8 ] || jobs=8
start=$SECONDS

fail() { # TEXT: one failure that is no test's own
        failed=$((failed + 1))
        lines+=("FAILED   $1")
}

# build PRESET DIR TARGETS OPTION...: configures and builds; a build that fails is one failed test.
build() {
        local preset=$1 dir=$2 began=$SECONDS targets
        read -r -a targets <<<"$3"
        shift 3
        local log=$dir.log
        mkdir -p "$(dirname "$dir")"
        # The packaged Python starts several times as fast as a version manager's, which may come first in PATH.
        [ ! -x /usr/bin/python3 ] || set -- -DPython3_EXECUTABLE=/usr/bin/python3 "$@"
        if ! { cmake --preset "$preset" -B "$dir" "$@" && ninja -C "$dir" "${targets[@]}"; } >"$log" 2>&1; then
                grep -E -A5 'error|FAILED|undefined' "$log" | head -n 60
                tail -n 10 "$log"
                fail "build of $dir (whole output: $log)"
                return 1
        fi
        echo "built    $dir in $((SECONDS - began)) s"
}

# The quickstart and the tutorial make the same build, and -Werror would compile all of it again. CI starts from nothing anyway.
release_build=(default build all)
[ "${CI:-}" != true ] || release_build+=(-DCOTERIE_WERROR=ON)
asan_build=(test-asan build/test-asan all "-DCOTERIE_TIER=$tier")
tsan_build=(test-tsan build/test-tsan "coteried coterie coteried-pmxcfs mount.coterie coterie-generator")

# Makes the sanitizer builds in the processor time that the release tests leave. Their errors are reported by the later calls of build.
build_ahead() {
        renice -n 19 -p $BASHPID
        build "${asan_build[@]}"
        build "${tsan_build[@]}"
}

# run DIR CTEST_OPTION...: runs the entries that the options choose and counts their tests from CTest's report. Time limits only end what
# hangs: they are far above what a test takes, on a slow machine too that others use as well.
run() {
        local dir=$1 status=0 counts p f s line first=yes strict=()
        shift
        [ "${CI:-}" != true ] || strict=(--allowed-skips tests/allowed-skips.toml)
        rm -f "$dir/report.xml"
        "${ctest[@]}" --test-dir "$dir" -j $jobs --timeout 900 --no-tests=error --no-label-summary --output-on-failure --output-junit "$PWD/$dir/report.xml" \
                --test-output-size-passed 200000 --test-output-size-failed 200000 --test-output-truncation head "$@" </dev/null || status=$?
        if ! counts=$(tests/lib/count_junit.py "${strict[@]}" "$dir/report.xml"); then
                fail "$dir: cannot count the results in $dir/report.xml"
                return
        fi
        reports+=("$dir/report.xml")
        while IFS= read -r line; do
                if [ $first = yes ]; then
                        read -r p f s <<<"$line"
                        first=no
                elif [ "${line:0:1}" = ' ' ]; then # more of what the line before it says
                        lines+=("$line")
                elif [ -n "$line" ]; then
                        lines+=("$line ($dir)")
                fi
        done <<<"$counts"
        passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
        [ $status -eq 0 ] || [ "$f" -gt 0 ] || fail "$dir: CTest exited with status $status"
}

# What tests would leave behind if they cleaned up badly: mounts, loop devices and files below the directories of this run.
export COTERIE_RUN=$$.
remains() {
        grep -o "[^ ]*/coterie-test\.${COTERIE_RUN}[^ ]*" /proc/mounts 2>/dev/null
        losetup --noheadings --output NAME,BACK-FILE 2>/dev/null | grep -F "coterie-test.$COTERIE_RUN"
        find "${TMPDIR:-/tmp}" -maxdepth 1 -name "coterie-test.$COTERIE_RUN*" 2>/dev/null
        true
}

sanitizers=no
case $tier in
quick) release=(-L '^quick$') ;;
standard) release=(-L '^(quick|standard)$') ;;
full) sanitizers=yes release=(-L '^(quick|standard|full)$' -LE '^asan$') asan=(-L '^asan$') tsan=(-L '^tsan$') ;;
nightly) sanitizers=yes release=(-L '^(quick|standard|full|nightly)$') asan=(-L '^(quick|asan)') tsan=(-L '^tsan') ;;
esac

if ! tools/install-packages.sh --tests "$tier"; then
        fail "packages could not be installed; what needs them follows"
fi
if build "${release_build[@]}"; then
        unlabelled=$(ctest --test-dir build -N -LE '^(quick|standard|full|nightly|fuzz)$' | sed -n 's/^ *Test *#[0-9]*: //p' | paste -sd' ')
        [ -z "$unlabelled" ] || fail "no tier runs these entries; label them quick, standard, full or nightly: $unlabelled"
        [ $sanitizers = no ] || build_ahead >/dev/null &
        COTERIE_TIMEOUT_FACTOR=3 run build "${release[@]}"
        wait
fi
if [ $sanitizers = yes ]; then
        if build "${asan_build[@]}"; then
                COTERIE_TIMEOUT_FACTOR=8 run build/test-asan "${asan[@]}"
        fi
        if build "${tsan_build[@]}"; then
                # GCC 12's ThreadSanitizer cannot start with the address randomization of recent kernels.
                ctest=(setarch --addr-no-randomize ctest)
                COTERIE_TIMEOUT_FACTOR=8 run build/test-tsan "${tsan[@]}"
        fi
fi
left=$(remains)
[ -n "$left" ] && fail "left behind: $left"

[ ${#reports[@]} -eq 0 ] || tests/lib/count_junit.py --slowest "${reports[@]}"
for line in "${lines[@]+"${lines[@]}"}"; do
        echo "$line"
done
echo "tier $tier took $((SECONDS - start)) s; $skipped skipped"
echo "$passed passed, $failed failed"
[ $failed -eq 0 ] && [ $passed -gt 0 ]

#!/bin/bash
# Installs what is needed, builds, and runs a tier of the tests. Safe to run again. Root, for packages, FUSE and loop devices; without
# them the tests that need them are skipped, with the reason, and counted. The last line counts tests, not programs.
# Every test gets one try. With --strict, a skip that tests/allowed-skips.toml does not list is a failure, and so is a warning.
# usage: tools/test.sh [--strict] [quick|standard|full|nightly]       standard is the default; .ci/run runs --strict full
#        tools/test.sh [--strict] changed COMMIT                      static checks, then the tests of what differs from COMMIT
#        tools/test.sh [--strict] nightly --minutes N                 the nightly entries that passed longest ago
#        tools/test.sh [--strict] soak [--minutes N]                  the long runs: the nightly scenarios at their largest volume
#        tools/test.sh [--strict] release                             what a release needs besides the full tier; can be continued
# Objects, the last release, lint results and the dates of passes are kept in COTERIE_CACHE, by default ~/.cache/coterie.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

# The quickstart and the tutorial make the same build, and -Werror would compile all of it again.
werror=() skips=(--brief-skips)
if [ "${1:-}" = --strict ]; then
        werror=(-DCOTERIE_WERROR=ON) skips=(--allowed-skips tests/allowed-skips.toml)
        shift
fi
usage() {
        echo "usage: tools/test.sh [--strict] [quick|standard|full|nightly [--minutes N]|soak [--minutes N]|release|changed COMMIT]" >&2
        exit 2
}
tier=${1:-standard} packages=${1:-standard} labels='' sanitizers=no elsewhere='none' minutes=''
case $tier,$# in
quick,1) labels='quick' ;;
standard,[01]) labels='quick|standard' ;;
full,1) labels='quick|standard|full' sanitizers=yes elsewhere='asan' ;;
nightly,1) labels='quick|standard|full' sanitizers=yes ;;
soak,1) packages=nightly ;;
nightly,3 | soak,3)
        [[ $2 = --minutes && $3 =~ ^[0-9]+$ ]] || usage
        packages=nightly minutes=$((10#$3))
        ;;
release,1) packages=nightly skips=(--allowed-skips tests/allowed-skips.toml) ;;
changed,2)
        packages=full
        if ! since=$(git -c "safe.directory=$PWD" rev-parse --quiet --verify "$2^{commit}"); then
                echo "tools/test.sh: $2 is not a commit of this repository" >&2
                exit 2
        fi
        ;;
*) usage ;;
esac

COTERIE_CACHE=$(realpath -m "${COTERIE_CACHE:-${XDG_CACHE_HOME:-${HOME:-/var}/.cache}/coterie}")
export COTERIE_CACHE
if ! mkdir -p "$COTERIE_CACHE" || [ ! -w "$COTERIE_CACHE" ]; then
        echo "tools/test.sh: cannot write to $COTERIE_CACHE; name another directory in COTERIE_CACHE" >&2
        exit 2
fi

# Most entries wait more than they compute. The limit bounds the memory of their disk images.
jobs=$((3 * $(nproc) + 1))
[ $jobs -le 8 ] || jobs=8
ctest=(ctest)
# Time limits only end what hangs: they are far above what a test takes, on a slow machine too that others use as well.
ctest_options=(--timeout 900 --no-tests=error --no-label-summary --output-on-failure
        --test-output-size-passed 200000 --test-output-size-failed 200000 --test-output-truncation head)
results=build/results # files, because phases run side by side
rm -rf $results && mkdir -p $results && touch $results/failures || exit 1

fail() { # TEXT: one failure that is no test's own
        echo "FAILED   ${1//$'\n'/ }" >>$results/failures
}

idle_seconds() { # of all processors
        local idle waiting
        read -r _ _ _ _ idle waiting _ </proc/stat
        echo $(((idle + waiting) / $(getconf CLK_TCK)))
}

# phase NAME COMMAND...: runs the command, and adds its times to the table of phases.
phase() {
        local name=$1 began=$SECONDS idle processor status=0 TIMEFORMAT='%0U + %0S'
        shift
        idle=$(idle_seconds)
        { processor=$({ time "$@" >&3 2>&3 3>&-; } 2>&1) || status=$?; } 3>&1
        printf '%7d %7d %9d %7d  %s\n' $began $((SECONDS - began)) $((processor)) $(($(idle_seconds) - idle)) "$name" >>$results/phases
        return $status
}

# targets DIR WHAT: for --label-regex=LABEL, the targets that the entries with that label need; else WHAT itself.
targets() {
        [[ $2 = --label-regex=* ]] || { echo "$2"; return; }
        { echo python_tests; ctest --test-dir "$1" -N "$2" | sed -n 's|^ *Test *#[0-9]*: |test_prep/|p'; } |
                grep -Fxf <(ninja -C "$1" -t targets all | cut -d: -f1)
}

# build PRESET DIR WHAT OPTION...: configures and builds; a build that fails is one failed test.
build() {
        local preset=$1 dir=$2 what=$3
        shift 3
        local log=$dir.log
        # The packaged Python starts several times as fast as a version manager's, which may come first in PATH.
        [ ! -x /usr/bin/python3 ] || set -- -DPython3_EXECUTABLE=/usr/bin/python3 "$@"
        if ! { cmake --preset "$preset" -B "$dir" "$@" && targets "$dir" "$what" | xargs ninja -C "$dir"; } >"$log" 2>&1; then
                grep -E -A5 'error|FAILED|undefined' "$log" | head -n 60
                tail -n 10 "$log"
                fail "build of $dir (whole output: $log)"
                return 1
        fi
        touch "$results/$preset.built"
        echo "built    $dir"
}

# run NAME DIR CTEST_OPTION...: runs the entries that the options choose, and leaves their report.
run() {
        local name=$1 dir=$2 report=$results/$1.xml status=0
        shift 2
        phase "tests: $name" "${ctest[@]}" --test-dir "$dir" -j "$jobs" "${ctest_options[@]}" \
                --output-junit "$PWD/$report" "$@" </dev/null || status=$?
        [ $status -eq 0 ] || grep -qs '<failure' "$report" || fail "$name: CTest exited with status $status"
        return $status
}

build_sanitized() {
        local asan=all
        [ "$tier" != full ] || asan='--label-regex=^asan$'
        phase "build: asan" build test-asan build/test-asan "$asan"
        phase "build: tsan" build test-tsan build/test-tsan programs
}

# What only computes gets the processor time that the other tests leave. Descriptor 4 is locked until the builds have ended.
background() {
        renice -n 19 -p $BASHPID >/dev/null
        [ $sanitizers = no ] || build_sanitized
        flock --unlock 4
        # Two runs of CTest cannot share the directory of their logs.
        mkdir -p build/background
        echo 'subdirs(..)' >build/background/CTestTestfile.cmake
        jobs=$(nproc) run background build/background -L "^($labels)$" -L '^background$' -LE "^$elsewhere$" || true # its report counts
}

run_labels() {
        local unchanged=''
        [ "$tier" != full ] || unchanged=$(python3 -B tests/schedule/unchanged.py $results/inputs) || fail "cannot compare the inputs of the entries"
        [ -z "$unchanged" ] || echo "not run, because they have passed on the same inputs (tests/schedule/inputs.toml): $unchanged" >$results/unchanged
        {
                flock 4
                (trap - INT; background) & # or it would ignore Ctrl-C
        } 4>$results/building
        COTERIE_TIMEOUT_FACTOR=3 CK_TIMEOUT_MULTIPLIER=3 run release build -L "^($labels)$" -LE "^(background|$elsewhere)$" -E "^(${unchanged// /|})$"
        flock $results/building true
        [ ! -e $results/test-asan.built ] || COTERIE_TIMEOUT_FACTOR=8 run asan build/test-asan -L '^asan$'
        # ThreadSanitizer has a fixed layout of memory, which address randomization can break.
        ctest=(setarch --addr-no-randomize ctest)
        [ ! -e $results/test-tsan.built ] || COTERIE_TIMEOUT_FACTOR=8 run tsan build/test-tsan -L '^tsan$'
        wait $! || fail "the background work ended with status $?"
}

run_changed() {
        local load=()
        run static build -L '^(quick|standard|full)$' -R '^(layers|lint)\.' || return
        python3 -B tests/schedule/changed.py build "$since" || { fail "cannot choose the tests of the changes"; return; }
        export COTERIE_TIMEOUT_FACTOR=3 CK_TIMEOUT_MULTIPLIER=3
        run changed build/changed || return
        [ -s build/repeated/CTestTestfile.cmake ] || return
        for _ in $(seq "$(nproc)"); do
                setpriv --pdeathsig KILL sh -c 'while :; do :; done' &
                load+=($!)
        done
        run repeated build/repeated --repeat until-fail:5
        kill "${load[@]}"
}

run_rotation() {
        local limit=()
        if [ -n "$minutes" ]; then
                [ "$tier" != nightly ] || build_sanitized
                limit=("--seconds=$((60 * minutes - SECONDS))")
        fi
        phase "tests: oldest first" python3 -B tests/schedule/rotation.py "${limit[@]}" "$tier" "${ctest_options[@]}" ||
                fail "the $tier entries did not run to the end"
}

run_tier() {
        local faults
        if [ "$tier" = release ] && grep -Eqsv '^\s*(#|$)' tests/known-failures.toml; then
                fail "tests/known-failures.toml must be empty for a release"
        fi
        phase packages tools/install-packages.sh --tests "$packages" || fail "packages could not be installed; what needs them follows"
        if [ -x /usr/bin/python3 ]; then # for the reason given in build()
                mkdir -p build/python && ln -sf /usr/bin/python3 build/python && PATH=$PWD/build/python:$PATH
        fi
        phase "build: release" build default build all "${werror[@]}" || return
        [ -z "$labels" ] || run_labels
        case $tier in
        changed) run_changed ;;
        nightly | soak | release) run_rotation ;;
        esac
        faults=$(python3 -B tests/schedule/budget.py build 2>&1) || fail "$faults"
}

# What tests would leave behind if they cleaned up badly: mounts, loop devices and files below the directories of this run.
export COTERIE_RUN=$$.
remains() {
        grep -o "[^ ]*/coterie-test\.${COTERIE_RUN}[^ ]*" /proc/mounts 2>/dev/null
        losetup --noheadings --output NAME,BACK-FILE 2>/dev/null | grep -F "coterie-test.$COTERIE_RUN"
        find "${TMPDIR:-/tmp}" -maxdepth 1 -name "coterie-test.$COTERIE_RUN*" 2>/dev/null
        true
}

phase total run_tier
left=$(remains)
[ -n "$left" ] && fail "left behind: $left"

echo "  start    wall processor    idle  phase (in seconds)"
cat $results/phases
passed=0 failed=0 skipped=0 known=0
reports=("$results"/*.xml)
if [ -e "${reports[0]}" ]; then
        tests/lib/count_junit.py --slowest "${reports[@]}"
        if counts=$(tests/lib/count_junit.py "${skips[@]}" "${reports[@]}"); then
                read -r passed failed skipped <<<"$counts"
                tail -n +2 <<<"$counts"
                known=$(grep -c '^KNOWN' <<<"$counts")
                grep '^FAILED' <<<"$counts" | cut -c-200 # once more, for a log of which only the end is kept
        else
                fail "cannot count the results in $results"
        fi
fi
[ ! -e $results/unchanged ] || cat $results/unchanged
cat $results/failures
failed=$((failed + $(wc -l <$results/failures)))
[ "$known" -eq 0 ] || echo "known failures: $known (tests/known-failures.toml)"
echo "tier $tier took $SECONDS s; $skipped skipped"
echo "$passed passed, $failed failed"
[ $failed -eq 0 ] && [ "$passed" -gt 0 ]

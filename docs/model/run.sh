#!/bin/sh
# Checks the models in docs/model with spin (Debian: spin, gcc). Usage: run.sh [WORK-DIRECTORY]. Exhaustive within the bounds; a few minutes
# and about 2 GB; FULL=1 in the environment for the large ones. The rules must hold, and the shortcuts that can be met within such
# bounds must be found to lose an acknowledged operation.
set -eu
models=$(cd "$(dirname "$0")" && pwd)
work=${1:-$(mktemp -d)}
mkdir -p "$work"
cd "$work"
command -v spin > /dev/null || { echo "skipped: spin is not installed"; exit 77; }

# check NAME holds|fails DEFINES...
check() {
    name=$1 want=$2
    shift 2
    spin "$@" -a "$model" > /dev/null
    gcc -w -O2 -DSAFETY -DCOLLAPSE -DVECTORSZ=4096 -DMEMLIM="${MEMLIM:-12000}" -o "pan-$name" pan.c
    "./pan-$name" -E -m100000 > "$name.log" 2>&1 || true
    if grep -q "assertion violated" "$name.log"; then
        got=fails
    elif grep -q "errors: 0" "$name.log" && ! grep -Eq "out of memory|max search depth|aborted" "$name.log"; then
        got=holds
    else
        got="not finished"
    fi
    echo "$name: $got ($(sed -n 's/^ *\([0-9.e+]*\) states, stored.*/\1/p' "$name.log" | head -1) states)"
    [ "$got" = "$want" ] || { tail -20 "$name.log"; exit 1; }
}

model=$models/witnesses.pml
layout() { # the votes of three nodes, and the set of those that have the tree
    echo "-DA=$1 -DB=$2 -DC=$3 -DTREE=$4"
}
# shellcheck disable=SC2046 # a layout is four options
{
    check pair holds $(layout 1 1 0 3) -DFROZEN
    check pair-no-stale-test fails $(layout 1 1 0 3) -DNO_STALE_TEST
    check pair-nobody-needed fails $(layout 1 1 0 3) -DNOBODY_NEEDED
    check weighted holds $(layout 2 1 0 3)
    check weighted-lend-majority fails $(layout 2 1 0 3) -DLEND_MAJORITY
    check voter holds $(layout 1 1 1 3)
    check voter-frozen fails $(layout 1 1 1 3) -DFROZEN
    check voter-frozen-shared holds $(layout 1 1 1 3) -DFROZEN -DSHARED
    check voter-installs holds $(layout 1 1 1 3) -DINSTALLS
    check voter-partner-vouches fails $(layout 1 1 1 3) -DINSTALLS -DPARTNER_VOUCHES
    check three holds $(layout 1 1 1 7) -DFROZEN
    check three-lend-all fails $(layout 1 1 1 7) -DLEND_ALL
}

model=$models/splits.pml
moves() { # NAME holds|fails DEFINITIONS, the last without -D
    # shellcheck disable=SC2046,SC2086 # an option for each word
    check "$1" "$2" $(printf -- '-D%s ' $3)
}
# mended NAME DEFINITIONS FAULT: the promises hold, and are broken with the fault or omission.
mended() {
    moves "$1" holds "$2"
    moves "$1-fault" fails "$2 $3"
}
pair="HOSTS=2 VOTERS=1" four="HOSTS=4 VOTERS=1"
mended forced-host "$pair MOVES=6 FORCE" EPOCH_WINS
mended returning-host "$pair MOVES=4 FORCE" NO_RUNNING_COUNT
mended local-mode "$pair MOVES=4 LOCAL CUTS" EPOCH_WINS
mended local-mode-four "$four MOVES=3 LOCAL" EPOCH_WINS
mended old-voters "$four MOVES=3 WRITES=1 RELIST LISTED POWER_CUTS" FEWEST_EXTRA
mended slow-disk "HOSTS=2 MOVES=5 SLOW=2 FORCE LOCAL" NEEDED_BY_VOTES
mended paused "$pair MOVES=5 PAUSE SLOW=2" PAUSE_UNNOTICED
mended join-after-force "HOSTS=4 MOVES=4 WRITES=1 FORCE" JOIN_ENDS_FORCE
moves plain-majority holds "HOSTS=3 MOVES=4 LOCAL FORCE"
moves frozen-pair holds "$pair MOVES=5 RELIST FROZEN=3"
mended both-local "$pair MOVES=4 WRITES=3 LOCAL FORCE" NO_EARLIER_WORK
mended forgetful-after-force "HOSTS=3 MOVES=4 WRITES=1 FORCE POWER_CUTS" NO_WAIT_FOR_SYNC
mended paused-after-force "HOSTS=3 MOVES=4 WRITES=1 FORCE PAUSE" NO_WAIT_FOR_SYNC
mended slow-donor "HOSTS=3 VOTERS=2 MOVES=3 WRITES=1 LOCAL SLOW=2" NO_STATE_UPDATE
# A limit: members that are slow to join remain survivors, although an epoch begins without them.
moves late-joiners fails "$four MOVES=2 WRITES=1 ONLY_NETWORK CUTS"
if [ "${FULL:-0}" = 1 ]; then # up to a minute each
    frozen="$four MOVES=5 WRITES=3 ONLY_NETWORK FROZEN=4"
    mended frozen-four "$frozen" NO_ABSENT_WEAK
    moves frozen-four-by-epoch holds "$frozen EPOCH_WINS ONLY_LOSSES"
    mended second-survivor "HOSTS=4 MOVES=5 WRITES=1 FORCE" NO_FORCED_COUNT
    moves paused-four holds "$four MOVES=4 WRITES=1 PAUSE"
    moves mixed-pair holds "$pair MOVES=5 FORCE RELIST POWER_CUTS SLOW=2"
    moves mixed-pair-cuts holds "$pair MOVES=5 FORCE LOCAL CUTS"
    moves mixed-three holds "HOSTS=3 MOVES=4 FORCE LOCAL CUTS"
    moves mixed-four holds "$four MOVES=4 WRITES=1 FORCE RELIST"
    mended confirmed-work "HOSTS=3 VOTERS=1 MOVES=5 WRITES=3 LOCAL FORCE" NO_CONFIRMED_WORK
    moves forced-then-local holds "HOSTS=3 MOVES=5 LOCAL FORCE"
fi

model=$models/coterie.pml
# What must fail is looked for in views of the members where it can be met; the rules must hold there too.
check rules holds -DVIEWS=2 -DOPS=2
check self-acknowledged fails -DVIEWS=2 -DOPS=2 -DSELFACK
check rules-four-views holds -DVIEWS=4 -DOPS=2 -DCUTS=0 -DONLY=3 -DTHEN=6 -DLAST=3
check no-promise fails -DVIEWS=4 -DOPS=2 -DCUTS=0 -DONLY=3 -DTHEN=6 -DLAST=3 -DNOPROMISE
check direct holds -DDIRECT -DVIEWS=2 -DOPS=2 -DCRASHES=1
check direct-four-views holds -DDIRECT -DVIEWS=4 -DOPS=2 -DCUTS=0 -DONLY=3 -DTHEN=6 -DLAST=3
check direct-no-digest fails -DDIRECT -DVIEWS=2 -DOPS=2 -DDIRECT_NODIGEST
check echo holds -DDIRECT -DECHO -DVIEWS=2 -DOPS=1 -DCRASHES=1
check echo-two-operations holds -DDIRECT -DECHO -DVIEWS=2 -DOPS=2 -DCUTS=0 -DONLY=6
check echo-old-answers fails -DDIRECT -DECHO -DVIEWS=2 -DOPS=1 -DECHO_OLD
if [ "${FULL:-0}" = 1 ]; then # up to an hour and 12 GB each
    check rules-three-operations holds -DVIEWS=2 -DOPS=3 -DONLY=6
    check rules-cold holds -DVIEWS=2 -DOPS=2 -DCOLD
fi

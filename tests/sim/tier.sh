#!/bin/sh
# tier.sh COTERIE-SIM full|long|nightly [JOBS]: many seeds over all configurations: drawn faults in memory and on SQLite, every schedule and kind of cluster.
# COTERIE_SIM_FIRST: the first seed, so that each night has others.
set -u
sim=$1 jobs=${3:-2} first=${COTERIE_SIM_FIRST:-1}
case $2 in
full) plan=mem:50,sqlite:16,script:200,cluster:1000,long_tail:50 reached="--min-probe 20" ;;
long) plan=mem:550,sqlite:230,script:900,cluster:2800,long_tail:150 reached="--min-probe 100" ;;
nightly) plan=mem:50000,sqlite:20000,script:30000,cluster:25000 reached="--min-probe 1000" ;;
*) echo "usage: tier.sh COTERIE-SIM full|long|nightly [JOBS]" >&2; exit 2 ;;
esac
# shellcheck disable=SC2086 # two words
exec "$sim" --plan "$plan" --seed "$first" --jobs "$jobs" --keep-going $reached

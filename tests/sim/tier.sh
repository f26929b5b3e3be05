#!/bin/sh
# tier.sh COTERIE-SIM full|long|soak [JOBS [SLICE]]: many seeds over all configurations: drawn faults in memory and on SQLite, every schedule and kind of cluster.
# COTERIE_SIM_FIRST: the first seed, so that each night has others.
set -u
sim=$1 jobs=${3:-2} first=${COTERIE_SIM_FIRST:-1}
case $2 in
full) plan=mem:25,sqlite:8,script:100,cluster:500,long_tail:25 reached="--min-probe 10" ;;
long) plan=mem:550,sqlite:230,script:1100,cluster:2800,long_tail:150 reached="--min-probe 100" ;;
soak) plan=mem:2500,sqlite:1000,script:1500,cluster:1250 reached="--min-probe 50" first=$((first + (${4:-1} - 1) * 6250)) ;;
*) echo "usage: tier.sh COTERIE-SIM full|long|soak [JOBS [SLICE]]" >&2; exit 2 ;;
esac
echo "COTERIE_SIM_FIRST=${COTERIE_SIM_FIRST:-1}"
# shellcheck disable=SC2086 # two words
exec "$sim" --plan "$plan" --seed "$first" --jobs "$jobs" --keep-going $reached

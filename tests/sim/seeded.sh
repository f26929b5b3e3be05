#!/bin/sh
# Runs the simulator from the seed COTERIE_SIM_FIRST, which the nightly tier draws for each entry.
# usage: seeded.sh COTERIE-SIM OPTION...
echo "COTERIE_SIM_FIRST=${COTERIE_SIM_FIRST:=1}"
exec "$@" --seed "$COTERIE_SIM_FIRST"

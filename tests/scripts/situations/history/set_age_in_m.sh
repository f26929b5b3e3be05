#!/bin/bash
# A script without a terminal sets an age that looks like months, but is in minutes.
. /run/sandbox/common.sh || exit

try set coterie set history_age_max=6M
coterie get history_age_max
try confirmed coterie set history_age_max=3M --yes
coterie get history_age_max

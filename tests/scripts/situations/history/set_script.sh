#!/bin/bash
# A script without a terminal lowers a limit, and turns the history off.
. /run/sandbox/common.sh || exit

try set coterie set history_age_max=7d
coterie set history=off --json | keys set
coterie get history

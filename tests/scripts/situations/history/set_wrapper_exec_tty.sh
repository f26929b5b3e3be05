#!/bin/bash
# A wrapper on a terminal executes `set` to lower a limit.
. /run/sandbox/common.sh || exit

program wrapper <<'END'
exec coterie set history_age_max=7d
END
on_terminal ./wrapper | count_questions
coterie get history_age_max

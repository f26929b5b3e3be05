#!/bin/bash
# A job reads from the terminal.
. /run/sandbox/common.sh || exit

program job <<'END'
echo READY
read -r answer
echo "got $answer"
END
on_terminal 'coterie lock a -- ./job' $'hi\n' | grep got

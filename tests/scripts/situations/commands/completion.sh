#!/bin/bash
# A script installs the completions for three shells.
. /run/sandbox/common.sh || exit

coterie completion bash >coterie.bash
try bash bash -c '. ./coterie.bash && complete -p coterie'
coterie completion zsh | grep '^#compdef'
coterie completion fish | try fish grep '^complete .*coterie'
try 'unknown shell' coterie completion csh

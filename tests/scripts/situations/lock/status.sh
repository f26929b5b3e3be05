#!/bin/bash
# The caller gets the job's exit status, and the job gets its arguments unchanged.
. /run/sandbox/common.sh || exit

for job in 'exit 0' 'exit 7' 'exit 143' 'exit 255' 'kill -9 $$' 'kill $$'; do
        try "$job" coterie lock a -- sh -c "$job"
done
try 'missing program' coterie lock a -- nosuch
try 'not executable' coterie lock a -- /etc/passwd
try 'empty name' coterie lock a -- ''
coterie lock a -- printf '[%s]\n' a '' ''

#!/bin/bash
# The lease is free as soon as `lock` has returned.
. /run/sandbox/common.sh || exit

for _ in {1..40}; do
        try lock coterie lock a -- true
done | uniq -c

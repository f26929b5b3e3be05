#!/bin/bash
# Archives reach `load` through pipes, compressed and not, and in the formats of tar(1).
. /run/sandbox/common.sh || exit

deploy_app
coterie dump >tree.tar
load() {
        rm -r "$APP"
        try "$1" coterie load - --merge
        cat "$APP/a"
}
for compressor in cat gzip zstd; do $compressor <tree.tar | load $compressor; done
for format in v7 ustar gnu posix; do
        tar -c --format=$format --transform s/src/app/ src | load $format
done
tar -c -T /dev/null | try 'empty archive' coterie load - --merge

#!/bin/bash
# Root deploys a checkout to directories whose owners and modes are forced.
. /run/sandbox/common.sh || exit

coterie rule add keys mode '*.key' file=0600 >&2
coterie rule add team mode /app/team group=50 file=0664 dir=2775 quiet=yes >&2
coterie rule add hooks mode '/app/hooks/*' add=0111 >&2
mkdir -p src/{team,hooks}
for text in one two; do
        echo $text | tee src/{site.key,team/notes} >src/hooks/start
        try "apply $text" coterie apply src --to "$APP" --delete
done
coterie apply src --to "$APP" --delete --json | jq -c '{changed}'
files

#!/bin/bash
# Scripts put files with a mode into directories that have rules.
. /run/sandbox/common.sh || exit

coterie rule add secrets mode /secrets owner=root file=0600 dir=0700 >&2
coterie rule add web mode /web owner=www-data group=www-data >&2
coterie rule add ids unique '/hosts/*/<number>.conf' >&2
mkdir -p "$TREE"/{secrets,web,hosts/{a,b}}
for text in one two; do
        echo $text | try secret coterie put "$TREE/secrets/key" --mode 0644
        echo $text | try page coterie put "$TREE/web/index.html" --mode 0644
        echo $text | try password coterie put "$TREE/web/password" --mode 0600
done
echo x | try first coterie put "$TREE/hosts/a/1.conf" --if-absent
echo x | try duplicate coterie put "$TREE/hosts/b/1.conf" --if-absent
files

#!/bin/bash
# A cron job copies the files that have changed since the position that it has saved.
. /run/sandbox/common.sh || exit

deploy_app
position >saved
run() {
        local now
        now=$(position)
        coterie history "$APP" --since "$(<saved)" --json |
                jq -r '.versions | unique_by(.path)[] | "\(.path) \(.change)"'
        coterie diff "$APP" --from "$(<saved)" --to "$now" | grep '^[-+]'
        echo "$now" >saved
}
echo new >src/a
coterie apply src --to "$APP" >&2
echo 'first run'
run
coterie restart >&2
echo 'after a restart'
run
rm "$APP/b"
echo 'after a deletion'
run

#!/bin/bash
# A git hook passes its input through `lock`, and a second caller does not wait.
. /run/sandbox/common.sh || exit

deploy_app
program hook <<'END'
read -r _ new _
echo "$new" >src/a
coterie apply src --to "$APP" --json | jq -c '{changed}'
coterie locks --json | jq -c '.[] | {kind, lease, state}'
coterie lock deploy -- true 2>/dev/null
echo "second caller: exit $?"
END
echo 'abc def refs/heads/main' | coterie lock deploy --wait=1min -- ./hook
cat "$APP/a"

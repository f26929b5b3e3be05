#!/bin/bash
# lint.sh SOURCE_DIR: shellcheck's warnings for every script, also for those that tools/lint.py leaves out.
# Says nothing and returns 0 when there is nothing to say; a missing tool is a failure.
set -uo pipefail
source=$(realpath "$1")
bad=0

type -P shellcheck >/dev/null || { echo "lint.sh: shellcheck is not installed; run tools/install-packages.sh --tests" >&2; exit 1; }
find "$source" -name '*.sh' -not -path "$source/build*/*" -print0 | xargs -0 shellcheck --severity=warning || bad=1
shellcheck --severity=warning "$source"/cmake/package/{,coterie/,coterie-pmxcfs/}p* || bad=1
exit $bad

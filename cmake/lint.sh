#!/bin/bash
# lint.sh WHAT SOURCE_DIR BUILD_DIR: checks of the whole tree, beside those that tools/lint.py makes on newer files. WHAT is "shell"
# (shellcheck's warnings), "clang" (all of src compiled by the other compiler, nothing written) or "cppcheck".
# Says nothing and returns 0 when there is nothing to say; a missing tool is a failure.
# The build directory holds compile_commands.json.
set -uo pipefail
what=$1 source=$(realpath "$2") build=$(realpath "$3")
cd / # cppcheck matches the filter against paths that it shortens below the current directory
bad=0

need() {
  type -P "$1" >/dev/null || { echo "lint.sh: $1 is not installed; run tools/install-packages.sh --tests nightly" >&2; exit 1; }
}

cppcheck() {
  need cppcheck
  command cppcheck --quiet --std=c11 --enable=warning,performance,portability --inline-suppr --error-exitcode=1 -j "$(nproc)" \
    --suppressions-list="$source/cmake/cppcheck.suppressions" --file-filter="$source/src/*" \
    --project="$build/compile_commands.json" || bad=1
}

shell() {
  need shellcheck
  find "$source" -name '*.sh' -not -path "$source/build*/*" -print0 | xargs -0 shellcheck --severity=warning || bad=1
  shellcheck --severity=warning "$source"/cmake/package/{,coterie/,coterie-pmxcfs/}p* || bad=1
}

# The commands of the build, but for the compiler and what they would write.
clang() {
  need clang-22
  python3 - "$source" "$build" <<'END' | xargs -0 -P "$(nproc)" -n 1 bash -c || bad=1
import json, re, shlex, sys
for entry in json.load(open(sys.argv[2] + '/compile_commands.json')):
    if not entry['file'].startswith(sys.argv[1] + '/src/'):
        continue
    words = shlex.split(re.sub(r' -Winvalid-pch .*cmake_pch\.h"?', '', entry['command']))  # clang cannot read gcc's precompiled header
    while not words[0].startswith('-'):
        del words[0]  # the compiler and what stands before it
    at = words.index('-o')
    del words[at:at + 2]
    words = [w for w in words if w not in ('-MD', '-c', '-ffat-lto-objects') and not w.startswith('-fsanitize') and not w.startswith('-fno-sanitize')]
    for word in ('-MT', '-MF'):
        if word in words:
            at = words.index(word)
            del words[at:at + 2]
    sys.stdout.write('cd %s && clang-22 -fsyntax-only %s\0' % (shlex.quote(entry['directory']), shlex.join(words)))
END
}

case $what in
  cppcheck | shell | clang) "$what" ;;
  *) echo "lint.sh: cppcheck, shell or clang?" >&2; exit 2 ;;
esac
exit $bad

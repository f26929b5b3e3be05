"""Runs a script in the sandbox for a test that states the result itself."""
import sys

import daemon
import situations

PRELUDE = r'''
. /run/sandbox/hosts.sh || exit
CONF=/etc/coterie/coterie.conf
must() { on "$@" >&2 || give_up "failed: $*"; }
# append HOST LINE [FILE]
append() { on "$1" sh -c 'printf "%s\n" "$1" >>"$0"' "${3:-$CONF}" "$2"; }
'''


def play(t, script):
    """Returns the lines that it prints."""
    (t.dir / 'script.sh').write_text(PRELUDE + script)
    done = situations.Situation(t.dir / 'script.sh').play(daemon.BIN)
    sys.stderr.write(done.stderr)
    return done.stdout.splitlines()

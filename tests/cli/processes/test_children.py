"""The programs learn how their children ended, even if their own parent ignores SIGCHLD."""
import json
import subprocess

from daemon import BIN
from harness import eq, group_options, test

group_options(__name__, tier='quick')
IGNORING = ['env', '--ignore-signal=CHLD']


def coterie(d, *argv, env=()):
    return subprocess.run([*IGNORING, *env, BIN / 'coterie', '--run-dir', d.run_dir, *argv],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=30,
                          check=False)


@test
def lock_ends_with_its_command(t):
    d = t.daemon()
    eq(coterie(d, 'lock', 'job', '--ttl', '10s', '--', 'sh', '-c', 'exit 7').returncode, 7)
    eq(json.loads(d.coterie('locks', '--json').stdout), [])


@test
def edit_and_diff(t):
    d = t.daemon()
    file = d.mnt / 'f'
    file.write_text('one\n')
    eq(coterie(d, 'edit', file, env=['VISUAL=false']).returncode, 1)
    eq(coterie(d, 'edit', file, env=['VISUAL=sed -i s/one/two/']).returncode, 0)
    done = coterie(d, 'diff', file)
    eq((done.returncode, done.stdout.splitlines()[-2:]), (0, ['-one', '+two']), done.stderr)


@test
def the_daemon_restarts(t):
    d = t.daemon()
    d.stop()
    command = d.command
    d.command = lambda *extra: [*IGNORING, *command(*extra)]
    d.start()
    (d.mnt / 'f').write_text('kept')
    d.coterie('restart')
    eq((d.mnt / 'f').read_text(), 'kept')

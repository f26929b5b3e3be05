"""`set` and `revert` warn on a terminal. Only an age without a unit makes them ask."""
import fcntl
import json
import os
import subprocess
import termios

from daemon import BIN
from harness import eq, test
from history_queries import now


def typed(d, line, answer=None):
    """Into an interactive shell. Returns all up to its next prompt."""
    keyboard, terminal = os.openpty()
    env = dict(os.environ, PATH=f'{BIN}:{os.environ["PATH"]}', COTERIE_RUN_DIR=str(d.run_dir),
               PS1='ready> ', HISTFILE='', TERM='dumb')
    shell = subprocess.Popen(['bash', '--norc', '-i'], stdin=terminal, stdout=terminal,
                             stderr=terminal, env=env, start_new_session=True,
                             preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
    os.close(terminal)

    def enter(keys):
        os.write(keyboard, keys.encode())
        said = b''
        while not said.endswith((b'ready> ', b'[y/N] ')):
            said += os.read(keyboard, 4096)
        return said.decode()
    try:
        enter('')
        said = enter(line + '\n')
        eq(said.endswith('[y/N] '), answer is not None, said)
        return said + (enter(answer + '\n') if answer else '')
    finally:
        shell.kill()
        shell.wait()
        os.close(keyboard)


@test
def a_lower_limit(t):
    d = t.daemon()
    before = now(d)
    assert 'from 30 days to 90 seconds' in typed(d, 'coterie set history_age_max=90', 'n')
    eq(now(d), before)
    for line, answer, value in (('%s', 'y', 6000), ('%s', None, 7000), ('%s --yes', None, 5000),
                                ("sh -c 'true; %s'", None, 4000),
                                ("sh -c 'timeout 999 %s; true'", None, 3000)):
        typed(d, line % f'coterie set history_age_max={value}', answer)
        eq(json.loads(d.coterie('get', 'history_age_max', '--json').stdout)[0]['value'], value)
    for line, words in (('timeout 999 coterie set inodes_max=99 history_age_max=6M', '6 minutes'),
                        ('coterie set history_versions_max=9', 'from 64 to 9'),
                        ('coterie set history_bytes_max=1M', '1.0 MiB'),
                        ("sh -c 'coterie set history=off'", 'all old versions')):
        said = typed(d, line)
        assert words in said and 'for the cluster' in said, said


@test
def a_revert_that_empties_the_tree(t):
    d = t.daemon()
    conf, revert = d.mnt / 'conf', f'coterie revert {d.mnt} --to '
    empty = now(d)
    for line, warns in ('%s', True), ('%s --yes', False), ("sh -c '%s; true'", False):
        conf.write_text('x')
        said = typed(d, line % (revert + empty))
        eq((conf.exists(), 'deletes all' in said), (False, warns), said)
    conf.write_text('x')
    later = now(d)
    (d.mnt / 'other').touch()
    typed(d, revert + later)
    eq((conf.exists(), (d.mnt / 'other').exists()), (True, False))


@test
def a_revert_of_an_open_file_that_was_private(t):
    d = t.daemon()
    key = d.mnt / 'private/key'
    key.parent.mkdir(0o700)
    key.write_text('secret')
    key.chmod(0o644)
    revert = f'coterie revert {key} --to {now(d)}'
    key.write_text('public')
    key.parent.chmod(0o755)
    eq(('add --expose' in typed(d, revert), key.read_text()), (True, 'public'))
    with key.open('a'):
        said = typed(d, revert + ' --expose')
    eq(('open for writing' in said, key.read_text()), (True, 'secret'), said)

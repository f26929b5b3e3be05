"""`set` and `revert` ask whoever types them, and never a script."""
import fcntl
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
    for line, words in (('coterie set history_age_max=90', 'from 30 days to 90 seconds'),
                        ('timeout 999 coterie set inodes_max=99 history_age_max=6M', '6 minutes'),
                        ("sh -c 'coterie set history=off'", 'all old versions'),
                        ('coterie set history_bytes_max=1M', '1.0 MiB')):
        assert words in typed(d, line, 'n'), line
    eq(now(d), before)
    for line, answer, value in (('%s', 'y', 60), ('%s', None, 70), ('%s --yes', None, 50),
                                ("sh -c 'true; %s'", None, 40),
                                ("sh -c 'timeout 999 %s; true'", None, 30)):
        typed(d, line % f'coterie set history_versions_max={value}', answer)
        eq(d.coterie('get', 'history_versions_max').stdout, f'{value}\n', line)


@test
def a_revert_that_empties_the_tree(t):
    d = t.daemon()
    conf, revert = d.mnt / 'conf', f'coterie revert {d.mnt} --to '
    empty = now(d)
    for line, answer in (('%s', 'y'), ('%s --yes', None), ("sh -c '%s; true'", None), ('%s', 'n')):
        conf.write_text('x')
        typed(d, line % (revert + empty), answer)
        eq(conf.exists(), answer == 'n', line)
    later = now(d)
    (d.mnt / 'other').touch()
    typed(d, revert + later)
    eq((conf.exists(), (d.mnt / 'other').exists()), (True, False))

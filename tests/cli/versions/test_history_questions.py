"""`set` and `revert` warn on a terminal. Only an age with a doubtful unit makes them ask."""
import json
import os

import releases
from daemon import BIN
from harness import eq, test
from history_queries import now
from terminals import Terminal


def typed(d, line, answer=None):
    """Into an interactive shell. Returns all up to its next prompt."""
    env = dict(os.environ, PATH=f'{BIN}:{os.environ["PATH"]}', COTERIE_RUN_DIR=str(d.run_dir),
               PS1='ready> ', HISTFILE='', TERM='dumb')
    terminal = Terminal()
    shell = terminal.start(['bash', '--norc', '-i'], controlling=True, env=env)

    def enter(keys):
        start = len(terminal.seen)
        terminal.type(keys)
        terminal.read_until(rb'(ready> |\[y/N\] )\Z', start)
        return terminal.seen[start:].decode()
    try:
        enter('')
        said = enter(line + '\n')
        eq(said.endswith('[y/N] '), answer is not None, said)
        return said + (enter(answer + '\n') if answer else '')
    finally:
        shell.kill()
        shell.wait()
        terminal.close()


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
    for line, words in (('timeout 999 coterie set inodes_max=99 history_age_max=6m', '6 minutes'),
                        ('coterie set history_versions_max=9', 'from 64 to 9'),
                        ('coterie set history_bytes_max=1M', '1.0 MiB'),
                        ("sh -c 'coterie set history=off'", 'all old versions')):
        said = typed(d, line)
        assert words in said and 'for the cluster' in said, said


def age(d):
    return int(d.coterie('get', 'history_age_max').stdout)


@test
def a_capital_m_is_not_taken_for_minutes_in_silence(t):
    d = t.daemon()
    before = now(d)
    for value in '1M', "'6 M'", '1.5M', '1M2w', '6M inodes_max=99':
        assert '3months' in typed(d, f'coterie set history_age_max={value}', 'n')
    eq(now(d), before)
    assert 'to 9 minutes' in typed(d, 'coterie set history_age_max=9M', 'y')
    assert 'M means minutes' in typed(d, "sh -c 'coterie set history_age_max=8M; true'")
    eq(age(d), 480)
    for words, seconds, warns in (('7M', 420, True), ('6M --json', 360, True), ('6M', 360, False),
                                  ('5M --yes', 300, False), ('4m', 240, False),
                                  ('3MIN', 180, False), ('120', 120, False)):
        said = d.coterie('set', *f'history_age_max={words}'.split()).stderr
        eq(('M means minutes' in said, bool(said), age(d)), (warns, warns, seconds), words)


@test
def months_and_years_also_reach_0_7_0(t):
    d = t.daemon(start=False)
    ours, old = d.command, releases.programs(BIN.parent, '0.7.0') / 'coteried'
    for d.command, kept in ((lambda: [old, *ours()[1:]], 30), (ours, 90),
                            (lambda: [old, *ours()[1:]], 90)):
        d.start()
        eq(age(d), kept * 86400)
        for value, days in ('1y', 365), ('0.5years', 182.5), ('3months', 90):
            eq((d.coterie('set', f'history_age_max={value}').stderr, age(d)), ('', days * 86400))
        d.stop()


@test
def the_hint_for_an_age_names_days(t):
    done = t.daemon().coterie('set', 'history_age_max=long', check=False)
    eq((done.returncode, ' 90d' in done.stderr), (2, True), done)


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

"""`coterie service`, `coterie edit` and the checks of `put` and `apply`, on one node."""
import os
import random
import re
import subprocess
from pathlib import Path

from daemon import wait_until
from harness import eq, group_options, test
from service_stage import ROOT, Stage

group_options(__name__, labels=['asan-nightly'])


def keys_of(value):
    if isinstance(value, dict):
        return set(value).union(*map(keys_of, value.values()))
    return set().union(*map(keys_of, value)) if isinstance(value, list) else set()


@test
def a_failure_is_held_and_shown(t):
    s = Stage(t)
    with s.runner():
        s.run('service', 'wait', 'app')
        s.run('put', s.app / 'conf', '--no-check', input='BAD \033[2J $(id)\n')
        said = s.run('service', 'wait', 'app', status=1)
        eq(('BAD \\x1b[2J $(id)' in said, 'changed by root' in said), (True, True), said)
        failure = s.status()['app']['failure']
        eq((failure['step'], failure['reverted'], failure['author']['program']),
           ('check', False, 'coterie'))
        manual = set(re.findall(r'\w+', (ROOT / 'docs/man/coterie.1.in').read_text().partition(
            '.It Ic service status')[2].partition('.It Ic')[0]))
        eq(keys_of(s.status()['app']) - manual, set())
        eq('BAD \\x1b[2J' in s.run('service', 'status'), True)
        eq(s.run('log').count('app: check on'), 1)
        eq('app: check on' in s.run('doctor', '--json', status=1), True)
        eq('coterie_service_failed{service="app"} 1\n' in s.run('metrics'), True)
    with s.runner():  # it remembers
        s.run('service', 'wait', 'app', status=1)
        s.run('put', s.app / 'conf', input='two\n')
        s.run('service', 'wait', 'app')
        eq('coterie_service_failed{service="app"} 0\n' in s.run('metrics'), True)
        os.utime(s.app / 'conf')
        s.run('service', 'wait', 'app')
    eq((s.log.read_text(), s.run('log').count('app: check on')), ('one\ntwo\n', 1))


@test
def a_revert_restores_all_paths_at_once(t):
    s = Stage(t)
    key = s.d.mnt / 'key'
    s.define('app', f'path = {s.app}\npath = {key}\nsettle = 1s\non_failure = revert\n'
             f'reload = cat {s.app}/conf >>{s.log} && ! grep BAD {s.app}/conf\n')
    key.touch()
    with s.runner():
        s.run('service', 'wait', 'app')
        key.unlink()
        s.run('service', 'wait', 'app')
        s.log.write_text('one\n')
        source = t.dir / 'source'
        (source / 'app/sub').mkdir(parents=True)
        for name in ('key', 'other', 'app/sub/new'):
            (source / name).write_text('new')
        (source / 'app/conf').write_text('BAD\n')
        s.run('apply', source)
        eq('reverted to' in s.run('service', 'wait', 'app', status=1), True)
        eq((os.listdir(s.app), key.exists(), (s.d.mnt / 'other').exists()), (['conf'], False, True))
        eq(s.log.read_text(), 'one\nBAD\none\n')
        eq('the last change failed' in s.run('service', 'wait', 'app'), True)
        (s.app / 'conf').write_text('BAD\n')
        wait_until(lambda: s.log.read_text() == 'one\nBAD\none\nBAD\none\n', 100, 'a second revert')


@test
def the_same_mistake_is_reverted_twice(t):
    s = Stage(t, 'on_failure = revert\n')
    with s.runner():
        s.run('service', 'wait', 'app')
        for _ in range(2):
            (s.app / 'conf').unlink()
            wait_until((s.app / 'conf').exists, 20, 'the revert')
            wait_until(lambda: s.status()['app']['nodes'][0]['phase'] == 'current', 20, 'a reload')
    eq(s.log.read_text(), 'one\n' * 3)


@test
def a_change_during_the_turn_is_not_reverted(t):
    s = Stage(t)
    conf = s.app / 'conf'
    s.define('app', f'path = {s.app}\nsettle = 0\non_failure = revert\n'
             f'check = ! grep BAD {conf} || ! echo mended >{conf}\nreload = cat {conf} >>{s.log}\n')
    with s.runner():
        s.run('service', 'wait', 'app')
        s.run('put', conf, '--no-check', input='BAD\n')
        s.run('service', 'wait', 'app')
    eq((conf.read_text(), s.log.read_text()), ('mended\n', 'one\nmended\n'))


@test
def without_a_history_the_change_stays(t):
    s = Stage(t, 'on_failure = revert\n')
    s.run('set', 'history=no', '--yes')
    with s.runner():
        s.run('service', 'wait', 'app')
        eq(re.match('not reverted: .*history', s.fail('BAD\n')['outcome']) is not None, True)
    eq(('the history is off' in s.said(), (s.app / 'conf').read_text()), (True, 'BAD\n'))


@test
def bad_definitions_stop_no_other_service(t):
    s = Stage(t)
    start = f'settle = 0\npath = {s.d.mnt}/x\n'
    planted = f'reload = touch {t.dir}/ran\n'
    s.define('typo', start + 'relaod = true\n')
    s.define('outside', 'path = /usr\n' + planted)
    s.define('missing', start + 'reload = no-such-command\n')
    s.define('hangs', start + f'timeout = 300ms\nreload = sleep 2 && touch {t.dir}/ran\n')
    s.define('floods', start + 'timeout = 300ms\nreload = yes\n')
    s.define('writable', start + planted).chmod(0o664)
    os.chown(s.define('owned', start + planted), 1000, 0)
    (s.d.mnt / 'shared').write_text(start + planted)
    (s.services / 'tree.conf').symlink_to(s.d.mnt / 'shared')
    causes = {'typo': 'did you mean "reload"', 'outside': 'outside the tree',
              'missing': 'no-such-command: not found', 'hangs': 'did not finish within 0.3 s',
              'floods': 'did not finish', 'writable': 'others can write it',
              'owned': 'another user owns it', 'tree': 'in a Coterie tree'}
    with s.runner(len(causes) + 1):
        for name, cause in causes.items():
            eq(cause in s.run('service', 'wait', name, status=1), True, name)
        s.run('service', 'wait', 'app')
        eq('already running' in s.run('service', 'run', status=1), True)
    eq((s.said().count('\n'), (t.dir / 'ran').exists()), (len(causes) + 1, False), s.said())
    eq('did you mean' in s.run('put', s.d.mnt / 'x', status=1), True)
    for name in causes:
        (s.services / (name + '.conf')).unlink()
    with s.runner():
        eq(list(s.status()), ['app'])


@test
def a_missing_path_is_pointed_out(t):
    s = Stage(t)
    s.define('app', f'path = {s.app}  # a comment\npath = {s.app}s\nsettle = 0\nreload = true\n')
    with s.runner():
        for argv in (['service', 'wait', 'app'], ['doctor', '--json']):
            eq(f'{s.app}s does not exist' in s.run(*argv), True, argv)
        s.app.rename(s.d.mnt / 'away')
        eq(f'{s.app}s does not exist; create' in s.run('service', 'wait', 'app', status=1), True)
        (s.d.mnt / 'away').rename(s.app)
        (s.d.mnt / 'apps').mkdir()
        eq('not exist' in s.run('service', 'wait', 'app'), False)
        (s.d.mnt / 'apps').rmdir()
        eq('note that' in s.run('service', 'wait', 'app'), True)


@test
def the_runner_outlasts_the_daemon(t):
    s = Stage(t)
    with s.runner():
        s.run('service', 'wait', 'app')
        s.d.stop()
        s.d.start()
        s.run('put', s.app / 'conf', input='two\n')
        wait_until(s.status, 100, 'the report')
        s.run('service', 'wait', 'app')
    eq(s.log.read_text(), 'one\ntwo\n')


@test
def put_and_apply_check_first(t):
    s = Stage(t)
    before = s.d.counters()['operations']
    eq('app/conf:BAD' in s.run('put', s.app / 'conf', input='BAD', status=1), True)
    (t.dir / 'source').mkdir()
    (t.dir / 'source/new').write_text('BAD')
    for flags in ([], ['--dry-run']):
        s.run('apply', t.dir / 'source', '--to', s.app / 'sub', *flags, status=1)
    eq((s.d.counters()['operations'], os.listdir(s.app)), (before, ['conf']))
    s.run('apply', t.dir / 'source', '--to', s.app / 'sub', '--no-check')
    s.run('put', s.d.mnt / 'application', input='BAD')
    s.run('put', s.app / 'conf', input='good', status=1)
    s.run('put', s.app / 'sub/new', input='good')
    eq('preview' in Path('/proc/self/mountinfo').read_text(), False)


def fill(rng, directory, depth):
    directory.mkdir(rng.choice((0o755, 0o700)))
    for name in rng.sample(['a', 'b', 'c d', 'e\n'], rng.randrange(5)):
        path, kind = directory / name, rng.randrange(4)
        if kind == 0:
            path.symlink_to(rng.choice(('a', '../b')))
        elif kind == 1 or depth == 0:
            path.write_text(rng.choice(('', 'x', 'y')))
            path.chmod(rng.choice((0o600, 0o644)))
        else:
            fill(rng, path, depth - 1)
        os.lchown(path, rng.randrange(2), 0)


@test
def the_check_sees_what_the_tree_will_be(t):
    s = Stage(t)
    listing = (f'cd {s.d.mnt} && ls .coterie/nodes && find * -printf "%p %y %m %U %l\\n" | sort && '
               'find * -type f -print0 | sort -z | xargs -0r md5sum')
    s.define('app', f"path = {s.d.mnt}\nreload = true\ncheck = ({listing}) >{t.dir}/seen\n")
    for seed in range(12):
        rng = random.Random(seed)
        fill(rng, t.dir / str(seed), 2)
        (t.dir / str(seed) / 'seed').write_text(str(seed))
        s.run('apply', t.dir / str(seed), *rng.choice(([], ['--to', s.d.mnt / 'z'])),
              *rng.choice(([], ['--delete'])), '--yes', '--expose', '--restrict')
        eq((t.dir / 'seen').read_text(), subprocess.check_output(listing, shell=True, text=True),
           'seed %d' % seed)


def copies(t):
    return {path.name: path.read_text() for path in t.dir.glob('coterie-edit.*/*')}


@test
def edit_checks_and_loses_nothing(t):
    s = Stage(t)
    name = 'it\'s $(x) "y"'
    path = s.app / name
    s.run('edit', path, EDITOR='false', VISUAL='echo one >')
    path.chmod(0o640)
    eq('No changes' in s.run('edit', path, EDITOR='true'), True)
    s.run('edit', path, EDITOR='no-such-editor', status=1)
    twice = 'sed -i -e s/BAD/two/ -e s/one/BAD/'
    eq(s.run('edit', path, EDITOR=twice, input='y\n').count('again?'), 1)
    eq((path.read_text(), path.stat().st_mode & 0o777, copies(t)), ('two\n', 0o640, {}))

    said = s.run('edit', path, EDITOR='echo BAD >', status=1)
    eq((path.read_text(), copies(t)), ('two\n', {name: 'BAD\n'}))
    Path(said.partition('is kept in ')[2].strip()).unlink()

    conf = s.app / 'conf'
    conf.write_text('a\nb\nc\n')
    said = s.run('edit', conf, EDITOR=f'sed -i s/a/A/ {conf}; sed -i s/c/C/', status=5)
    eq((conf.read_text(), copies(t)['conf']), ('A\nb\nc\n', 'a\nb\nC\n'))
    eq(subprocess.check_output(said.partition('merged: ')[2], shell=True), b'A\nb\nC\n')
    for wrong in (s.app, s.app / 'none/file'):
        s.run('edit', wrong, EDITOR=f'touch {t.dir}/ran', status=1)
    eq((t.dir / 'ran').exists(), False)


@test
def edit_outlasts_signals_to_the_editor(t):
    s = Stage(t)
    conf = s.app / 'conf'
    # The terminal sends them also to the shell that has started the editor.
    s.run('edit', conf, EDITOR='kill -INT $$; kill -QUIT $$; echo two >')
    eq(conf.read_text(), 'two\n')
    eq('is kept' in s.run('edit', conf, EDITOR='rm', status=1), False)
    eq(list(t.dir.glob('coterie-edit.*')), [])
    said = s.run('edit', conf, EDITOR='echo unsaved >"$1.save"; false', status=1)  # as nano does
    eq((copies(t).get('conf.save'), 'coterie-edit.' in said), ('unsaved\n', True), said)

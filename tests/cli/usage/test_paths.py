"""Every command and setting takes a path with the mount point, or from the root of the tree."""
import json
import os
import subprocess
from pathlib import Path

from daemon import BIN
from harness import eq, group_options, test
from history_queries import now
from path_records import item, save
from repositories import Repository
from target_site import Site

group_options(__name__, tier='standard')

TOP = 'only-in-the-tree'


def coterie(d, *words, status=0, cwd='/', text=''):
    done = subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, *words], input=text, cwd=cwd,
                          capture_output=True, text=True, timeout=100)
    eq(done.returncode, status, f'{words}: {done.stderr}')
    return done


def excluded(d):
    return coterie(d, 'get', 'history_exclude').stdout.strip()


def findings(d):
    done = d.coterie('doctor', '--json', check=False)
    return [f for f in json.loads(done.stdout) if f['check'] == 'history']


@test
def all_commands_take_all_forms(t):
    d = t.daemon()
    top, r = d.mnt / TOP, Repository(t.dir / 'repo', d)
    top.mkdir()
    (top / 'f').write_text('old')
    (t.dir / 'alias').symlink_to(top)
    (t.dir / 'source').mkdir()
    (t.dir / 'bound').mkdir()
    subprocess.run(['mount', '--bind', top, t.dir / 'bound'], check=True)
    at = now(d)
    r.backup()
    save(d, item(f'/{TOP}/f', b'discarded'))
    forms = str(top), f'/{TOP}', str(t.dir / 'alias'), '.', str(t.dir / 'bound')
    for i, form in enumerate(forms):
        def run(*words, text=''):
            return coterie(d, *words, cwd=top, text=text).stdout
        path, since = f'{form}/f', now(d)
        run('put', path, text='new')
        eq(json.loads(run('watch', path, '--since', since, '--count=1', '--json'))['path'],
           f'/{TOP}/f')
        assert str(top / 'f') in run('history', f'{form}/')
        eq(run('show', path, '--at', at), 'old')
        assert '+new' in run('diff', path, '--from', at)
        run('revert', path, '--to', at)
        eq((top / 'f').read_text(), 'old')
        run('apply', t.dir / 'source', '--to', f'{form}/made{i}')
        assert (top / f'made{i}').is_dir()
        eq(run('conflicts', 'show', path, '--content'), 'discarded')
        eq(run('repo', 'cat', r.path, 'latest', path), 'old')
        assert run('repo', 'ls', r.path, 'latest', path).endswith(f' /{TOP}/f\n')
        run('repo', 'restore', r.path, 'latest', path, '--to', t.dir / f'out{i}')
        eq((t.dir / f'out{i}' / TOP / 'f').read_text(), 'old')
        if form != '.':
            run('rule', 'add', 'r', '--replace', 'plain', f'{form}/*.key')
            eq(run('rule', 'list'), f'r  plain /{TOP}/*.key\n')
            run('set', f'history_exclude=*.lock,{form}/*.key')
            eq(excluded(d), f'*.lock,/{TOP}/*.key')
    subprocess.run(['umount', t.dir / 'bound'], check=True)
    d.stop()
    eq(coterie(d, 'repo', 'cat', r.path, 'latest', f'/etc/cluster.d/{TOP}/f').stdout, 'old')


@test
def a_path_that_may_be_local_or_a_typo_changes_nothing(t):
    d = t.daemon()
    (d.mnt / 'etc').mkdir()
    (d.mnt / 'etc/passwd').write_text('kept')
    at = now(d)
    for words in ('put',), ('history',), ('revert', '--to', at), ('history', 'forget'):
        assert f'give {d.mnt}/etc/passwd' in coterie(d, *words, '/etc/passwd', status=2).stderr
    coterie(d, 'revert', '/', '--to', at, status=2)
    for words in ('put',), ('apply', t.dir, '--to'), ('history', 'forget'):
        assert 'outside the tree' in coterie(d, *words, f'/{TOP}', status=2).stderr
    eq(now(d), at)


@test
def a_tree_that_holds_the_path_of_its_mount_keeps_the_old_meanings(t):
    d = t.daemon()
    inner, r = Path(f'{d.mnt}{d.mnt}'), Repository(t.dir / 'repo', d)
    inner.mkdir(parents=True)
    (inner / 'f').write_text('inner')
    since = now(d)
    (d.mnt / 'f').write_text('outer')
    r.backup()
    eq(coterie(d, 'repo', 'cat', r.path, 'latest', d.mnt / 'f').stdout, 'inner')
    eq(coterie(d, 'show', d.mnt / 'f', '--at', now(d)).stdout, 'outer')
    event = coterie(d, 'watch', d.mnt / 'f', '--since', since, '--count=1', '--json').stdout
    eq(json.loads(event)['path'], '/f')
    assert coterie(d, 'set', f'history_exclude={d.mnt}/f').stderr.endswith('write /f\n')
    eq((excluded(d), findings(d)), (f'{d.mnt}/f', []))
    assert 'exclude matches' in coterie(d, 'show', inner / 'f', '--at', since, status=1).stderr


@test
def an_exclusion_with_the_mount_point_takes_effect(t):
    d = t.daemon()
    key = d.mnt / 'keys/site'
    key.parent.mkdir()
    for changed in True, False:
        done = coterie(d, 'set', '--json', f'history_exclude={d.mnt}/keys')
        eq((json.loads(done.stdout), done.stderr), ({'changed': changed}, ''))
    key.write_text('secret')
    at = now(d)
    key.unlink()
    assert 'history_exclude matches' in coterie(d, 'show', key, '--at', at, status=1).stderr
    coterie(d, 'set', f'history_exclude={d.mnt}')
    eq(excluded(d), '/*')

    assert "another node's mount point, write /keys" in coterie(
        d, 'set', 'history_exclude=/srv/shared/keys').stderr
    eq([f['level'] for f in findings(d)], ['advice'])
    eq((coterie(d, 'set', 'history_exclude=/run,/keys/later').stderr, findings(d)), ('', []))


@test
def an_exclusion_that_was_stored_with_the_mount_point_is_reported(t):
    d = t.daemon()
    key = d.mnt / "Ann's keys/site"
    key.parent.mkdir()
    d.ask('set', 'history_exclude', f'*.lock,{key.parent}')  # as the command of 0.4.0 does
    key.write_text('secret')
    at = now(d)
    key.unlink()
    for words in ('status',), ('get',), ('history', key), ('show', key, '--at', at):
        assert 'the history records those files' in coterie(d, *words).stderr
    [finding] = findings(d)
    eq(finding['level'], 'fault')
    for command in finding['remedy'].split('`')[1::2]:
        subprocess.run(command, shell=True, check=True, capture_output=True,
                       env=dict(os.environ, PATH=str(BIN)))
    eq((excluded(d), findings(d), coterie(d, 'status').stderr), ("*.lock,/Ann's keys", [], ''))
    coterie(d, 'set', 'history_exclude=')
    eq(coterie(d, 'show', key, '--at', at, status=1).stdout, '')


@test
def a_path_in_a_target_leads_to_its_path_in_the_tree(t):
    s = Site(t)
    os.environ.update(s.env)
    s.change({'conf': 'good'})
    with s.runner():
        s.wait()
    r = Repository(t.dir / 'repo', s.d)
    r.backup()
    local, at = s.target / 'conf', now(s.d)
    (s.app / 'other').touch()
    for status, *words in ((2, 'history', local), (2, 'revert', local, '--to', at),
                           (2, 'put', local), (2, 'edit', local), (2, 'watch', 'conf'),
                           (1, 'conflicts', 'show', local),
                           (1, 'repo', 'cat', r.path, 'latest', local),
                           (0, 'rule', 'add', 'r', 'plain', local),
                           (0, 'set', f'history_exclude={local}')):
        said = coterie(s.d, *words, status=status, cwd=s.target).stderr
        assert said.endswith(f'service app, and its path in the tree is {s.app}/conf\n')
    local.write_text('changed')
    assert '+changed' in s.run('service', 'diff', 'app', s.app / 'conf')
    s.run('service', 'discard', 'app', s.app / 'conf')
    eq(local.read_text(), 'good')

"""Named backups, their difference from the running tree, and exact restores."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import releases
from daemon import BIN
from harness import eq, test
from repositories import Repository, flip, says

GUIDE = Path(__file__).resolve().parents[3] / 'docs/guide/recipes.md'


def shell(d, script):
    env = dict(os.environ, PATH=f'{BIN.resolve()}:{os.environ["PATH"]}',
               COTERIE_RUN_DIR=str(d.run_dir))
    done = subprocess.run(['bash', '-ec', script], cwd=d.mnt, env=env, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True)
    eq(done.returncode, 0, done.stderr)
    return done.stdout


def state(top):
    def of(path):
        s = path.lstat()
        content = os.readlink(path) if path.is_symlink() else path.is_file() and path.read_bytes()
        xattrs = {name: os.getxattr(path, name, follow_symlinks=False)
                  for name in os.listxattr(path, follow_symlinks=False)}
        return s.st_mode, s.st_uid, s.st_gid, s.st_mtime_ns, content, xattrs
    return {str(path.relative_to(top)): of(path) for path in [top, *top.rglob('*')]}


def site(t):
    d = t.daemon()
    shell(d, '''mkdir -p app/certs app/empty app/.git other; cd app
                echo one >conf; echo old >certs/key; echo head >.git/HEAD; ln -s conf link
                truncate -s 1M sparse; echo end >>sparse; : >nothing; mkfifo fifo
                head -c 100K /dev/urandom >big; touch -d 2020-01-01 big; chown 12:34 big''')
    os.setxattr(d.mnt / 'app/conf', 'user.note', b'kept')
    return d, Repository(t.dir / 'repo', d)


def upgrade(d):
    shell(d, '''echo new >other/file; cd app; echo two >conf; echo new >certs/key; rm -r .git
                rm link fifo; mkdir link; touch link/new added; rmdir empty; touch empty big
                chmod 666 nothing; echo more >>sparse''')


def fill_up(d, r):
    for i in range(3):
        (d.mnt / 'counter').write_text(str(i))
        r.backup()


@test
def the_recipe_works_as_written(t):
    d, r = site(t)
    section = GUIDE.read_text().split('## Mark the state before an upgrade')[1].split('\n## ')[0]
    mark, restore, forget = (block.replace('/var/backups/coterie', str(r.path))
                             for block in re.findall(r'```sh\n(.*?)```', section, re.S))
    shell(d, mark)
    before = state(d.mnt / 'app')
    upgrade(d)
    fill_up(d, r)
    r.run('prune', '--keep-last', 1)
    upgraded = state(d.mnt / 'app')

    lines = shell(d, restore).splitlines()
    assert {'M /app/conf', '+ /app/added', '- /app/fifo', 'T /app/link/'} <= set(lines), lines
    eq(state(d.mnt / 'app'), before | {'certs/key': upgraded['certs/key']})
    eq((d.mnt / 'other/file').read_text(), 'new\n')
    eq([(c['change'], c['path']) for c in r.json('diff', 'pre-upgrade', '--live')['changes']],
       [('content', '/app/certs/key'), ('added', '/counter'), ('added', '/other/file')])

    d.coterie('undo', d.mnt / 'app', '--change', lines[-1].removeprefix('Change ID: '), '--yes')
    eq({path: s[:3] + s[4:] for path, s in state(d.mnt / 'app').items()},
       {path: s[:3] + s[4:] for path, s in upgraded.items()})
    shell(d, forget)
    eq([b.get('name') for b in r.json('list')], [None])


@test
def a_name_works_as_an_id_and_takes_no_other_backups_place(t):
    d, r = site(t)
    first = r.backup()
    (d.mnt / 'app/conf').write_text('named')
    made = r.json('backup', '--name', 'v1.2')
    eq((made['name'], made['host']), ('v1.2', os.uname().nodename))
    pruned = r.json('prune', '--keep-last', 1)
    eq([(b['id'], b['rules']) for b in pruned['kept']],
       [(first, ['last']), (made['id'], ['named'])])
    eq(r.run('cat', 'v1.2', '/app/conf').stdout, 'named')
    eq(r.json('ls', 'v1.2'), r.json('ls', 'latest'))
    eq(r.json('diff', first, 'v1.2'), r.json('diff'))
    eq(r.json('restore', 'v1.2', '--db', t.dir / 'new.db')['id'], made['id'])
    eq([line.split()[-1] for line in r.run('list').stdout.splitlines()[:3:2]], ['NAME', 'v1.2'])
    says(r.run('ls', 'v1', status=1), 'there is no backup')

    for word in 'latest', made['id']:
        says(r.run('forget', word, status=1), 'kept under the name v1.2', '--yes')
    r.run('forget', made['id'], '--yes')
    eq(r.ids(), [first])


@test
def doubtful_names_are_refused(t):
    _, r = site(t)
    for name in 'latest', 'LATEST', 'cafe', '2027', 'a/b', 'a b', '.x', 'é', 'x' * 65, 'x\n':
        says(r.run('backup', '--name', name, status=2), 'cannot be named')
    eq(r.ids(), [])
    first = r.backup('--name', 'x' * 64)
    says(r.run('backup', '--name', 'x' * 64, status=1), 'already named', first[:8])
    flip(r.path / f'backups/{first}.index')
    says(r.run('ls', 'x' * 64, status=1), 'among those that can be read', 'damaged')


@test
def the_last_release_keeps_and_copies_named_backups(t):
    old = releases.programs(BIN.parent) / 'coterie'
    d, r = site(t)
    other = Repository(t.dir / 'other', d)
    named = [r.backup('--name', 'mark')]
    before = state(d.mnt / 'app')
    upgrade(d)
    named.append(other.backup('--name', 'mark'))
    for words in (['export', other.path, t.dir / 'stream'], ['import', r.path, t.dir / 'stream'],
                  ['backup', r.path], ['backup', r.path], ['prune', r.path, '--keep-last', '1'],
                  ['verify', r.path], ['ls', r.path, 'latest']):
        subprocess.run([old, '--run-dir', d.run_dir, 'repo', *words], check=True,
                       stdout=subprocess.DEVNULL)
    eq([b.get('name') for b in r.json('list')], ['mark', 'mark', None])
    for command in 'ls', 'forget':
        says(r.run(command, 'mark', status=1), 'several backups', named[0][:8], named[1][:8])
    r.run('restore', named[0], '/app', '--exact')
    eq(state(d.mnt / 'app'), before)


@test
def an_exact_restore_changes_nothing_unasked(t):
    d, r = site(t)
    r.backup('--name', 'mark')
    shell(d, 'touch app/new app/run.pid; chmod 600 app/conf')
    before, exact = state(d.mnt), ('restore', 'mark', '--exact')
    for words, status, text in (
            ([], 2, 'one PATH'), (['/app', '/other'], 2, 'one PATH'),
            (['/app', '--db', t.dir / 'db.db'], 2, 'leave out --db'),
            (['/app', '--to', d.mnt / 'other'], 2, 'leave out --to'),
            (['/app', '--exclude', '/app/certs'], 2, 'top of PATH'),
            (['/none'], 1, 'the backup has no'), (['/app'], 1, '--expose'),
            (['/', '--expose'], 1, 'whole tree'), (['/app', '--dry-run'], 0, '--expose')):
        says(r.run(*exact, *words, status=status), text)
    says(r.run('restore', 'mark', '--to', t.dir / 'x', '--exclude', 'a', status=2), 'only --exact')
    d.coterie('set', 'history_exclude=*.pid')
    says(r.run(*exact, '/app', '--expose', status=1), 'cannot bring back', '/app/run.pid')
    eq(state(d.mnt), before)

    words = d.mnt / 'app', '--to', d.mnt, '--exclude', '*.pid', '--exclude', 'conf'
    eq([(c['action'], c['path']) for c in r.json(*exact, *words)['changes']],
       [('update', '/app'), ('delete', '/app/new')])
    eq(r.json(*exact, *words)['changed'], False)


@test
def an_exact_restore_tells_of_rules_and_takes_a_message(t):
    d, r = site(t)
    r.backup('--name', 'mark')
    restore = 'restore', 'mark', '/app/certs', '--exact'
    shell(d, 'touch app/certs/new')
    assert 'rules' not in r.run(*restore, '-m', 'back').stderr
    assert 'message: back' in d.coterie('changes', '-n', 1).stdout
    says(r.run('restore', 'mark', '--to', t.dir / 'x', '-m', 'back', status=2), 'only --exact')
    d.coterie('rule', 'add', 'keys', 'mode', '/app/certs/key', 'file=0400', '--fix')
    done = r.run(*restore, '-m', 'again')
    says(done, 'path rules give 1 path another', 'was not recorded')
    assert 'except for what path rules force' in done.stdout, done.stdout


@test
def a_damaged_backup_changes_nothing(t):
    d, r = site(t)
    r.backup('--name', 'mark')
    upgrade(d)
    before, refused = state(d.mnt), 0
    for chunk in r.chunks():
        flip(chunk)
        if r.run('restore', 'mark', '/app', '--exact', '--dry-run', status=None).returncode:
            says(r.run('restore', 'mark', '/app', '--exact', status=1), 'nothing was changed')
            refused += 1
        flip(chunk)
    eq(refused, len(r.chunks()) - 2, 'all but the settings and the cluster log are needed')
    eq(state(d.mnt), before)


@test
def parents_come_back_and_lead_nowhere_else(t):
    d, r = site(t)
    shell(d, 'chmod 700 app; ln app/certs/key app/certs/twin')
    r.backup('--name', 'mark')
    before = state(d.mnt / 'app')
    shutil.rmtree(d.mnt / 'app')
    restore = 'restore', 'mark', '/app/certs', '--exact'
    (d.mnt / 'app').symlink_to('other')
    says(r.run(*restore, status=1), 'no longer a directory')
    (d.mnt / 'app').unlink()
    (d.mnt / 'app').mkdir()
    says(r.run(*restore, status=1), 'expose')
    (d.mnt / 'app').rmdir()
    says(r.run(*restore), 'hard links are restored as separate files (2)')
    eq(state(d.mnt / 'app'), {p: s for p, s in before.items() if p == '.' or 'certs' in p})
    eq(os.listdir(d.mnt / 'other'), [])


@test
def undo_takes_back_a_restore_of_several_transactions(t):
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    shell(d, 'mkdir app; for i in $(seq 9); do yes $i | head -c 8M >app/$i; done')
    r.backup('--name', 'mark')
    before = state(d.mnt / 'app')
    shell(d, 'rm app/*; echo new >app/new')
    says(r.run('restore', 'mark', '/app', '--exact'), 'too large for one transaction')
    assert state(d.mnt / 'app') == before
    last = d.coterie('changes', d.mnt / 'app').stdout.split()[0]
    d.coterie('undo', d.mnt / 'app', '--change', last, '--yes')
    eq(os.listdir(d.mnt / 'app'), ['new'])


@test
def the_live_tree_is_compared_without_a_write(t):
    d, r = site(t)
    backup = r.backup()
    files = sorted(r.path.rglob('*'))
    eq(r.json('diff', '--live'), {'from': backup, 'to': 'live', 'changes': []})
    upgrade(d)
    live = r.json('diff', backup, '--live')
    eq(sorted(r.path.rglob('*')), files)
    eq(live['changes'], r.json('diff', backup, r.backup())['changes'])
    r.run('diff', backup, 'latest', '--live', status=2)

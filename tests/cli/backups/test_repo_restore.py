"""Repeated restores, owners by name, and the commands that look into a repository."""
import grp
import json
import os
import pwd
import shutil
import subprocess
import tarfile

from daemon import BIN
from harness import eq, test
from repositories import Repository, fill, flip, says
from test_load import archive, member
from test_repo_trees import YEAR, save


def killed_at(call, n):
    return ['strace', '-o', '/dev/null', '-e', f'trace={call}',
            '-e', f'inject={call}:signal=KILL:when={n}']


def state(root):
    return {str(p.relative_to(root)): (s.st_mode, s.st_uid, s.st_gid, s.st_mtime_ns, s.st_nlink,
                                       p.is_file() and p.read_bytes())
            for p in [root, *root.rglob('*')] for s in [p.lstat()]}


def site(t):
    d = t.daemon()
    (d.mnt / 'site/app').mkdir(parents=True)
    fill(d.mnt / 'site/app', 2, 100, directories=2)
    os.link(d.mnt / 'site/app/d0/file-1-0', d.mnt / 'site/app/link')
    os.chown(d.mnt / 'site', 33, 33)
    r = Repository(t.dir / 'repo', d)
    r.backup()
    return d, r


@test
def a_repeated_restore_ends_like_an_uninterrupted_one(t):
    _, r = site(t)
    r.run('restore', 'latest', '--to', t.dir / 'whole', 'site/app')
    kills = ('mkdirat', 3), ('pwrite64', 1), ('linkat', 1), ('fchownat', 6), ('utimensat', 6)
    for call, n in kills:
        words = 'restore', 'latest', '--to', t.dir / call, '--overwrite', 'site/app'
        r.run(*words, prefix=killed_at(call, n), status=-9)
        r.run(*words, prefix=killed_at('pwrite64', 2), status=-9)
        r.run(*words)
        eq(state(t.dir / call), state(t.dir / 'whole'), call)
    (t.dir / 'whole/site').chmod(0o700)
    r.run('restore', 'latest', '--to', t.dir / 'whole', '--overwrite', 'site/app')
    eq((t.dir / 'whole/site').stat().st_mode & 0o7777, 0o700, 'not made by the restore')


@test
def a_user_restores_over_read_only_directories(t):
    d, r = site(t)
    (d.mnt / 'site/app/d0').chmod(0o555)
    r.backup()
    (t.dir / 'home').mkdir()
    shutil.copytree(r.path, t.dir / 'home/repo')
    shutil.copy(BIN / 'coterie', t.dir / 'home')
    subprocess.run(['chown', '-R', '1234:1234', t.dir / 'home'], check=True)
    states = []
    for _ in range(2):
        subprocess.run('./coterie repo restore repo latest --to out --overwrite'.split(),
                       cwd=t.dir / 'home', user=1234, group=1234, check=True,
                       stdout=subprocess.DEVNULL)
        states.append(state(t.dir / 'home/out/site'))
    eq(states[1], states[0])


@test
def a_killed_export_or_database_restore_can_be_repeated(t):
    _, r = site(t)
    r.run('export', t.dir / 'stream', prefix=killed_at('fsync,fdatasync', 1), status=-9)
    eq((t.dir / 'stream').exists(), False)
    r.run('export', t.dir / 'stream')
    eq([p.name for p in t.dir.glob('stream*')], ['stream'])
    r.run('restore', 'latest', '--db', t.dir / 'new.db', prefix=killed_at('renameat2', 2),
          status=-9)
    eq(((t.dir / 'new.db').exists(), len(list(t.dir.glob('new.db*')))), (False, 2))
    r.run('restore', 'latest', '--db', t.dir / 'new.db')
    eq(list(t.dir.glob('*restoring')), [])
    (t.dir / 'new.db').unlink()
    says(r.run('restore', 'latest', '--db', t.dir / 'new.db', status=1), 'already exists')


def owner(path):
    return path.stat().st_uid, path.stat().st_gid


@test
def owners_go_by_id_or_by_name(t):
    d = t.daemon()
    (d.mnt / 'file').write_text('')
    os.chown(d.mnt / 'file', 4321, 4322)
    (t.dir / 'passwd').write_text('daemon:x:4321:4322::/:/bin/false\n')
    (t.dir / 'group').write_text('daemon:x:4322:\n')
    elsewhere = ['unshare', '-m', 'sh', '-c', 'mount --bind $0/passwd /etc/passwd && '
                 'mount --bind $0/group /etc/group && exec "$@"', t.dir]
    ids, names = (4321, 4322), (pwd.getpwnam('daemon').pw_uid, grp.getgrnam('daemon').gr_gid)
    r = Repository(t.dir / 'repo', d)
    r.backup(prefix=elsewhere)
    for options, wanted in ([], ids), (['--numeric-owner'], ids), (['--owner-names'], names):
        r.run('restore', 'latest', '--to', t.dir / 'out', '--overwrite', '--expose', *options)
        eq(owner(t.dir / 'out/file'), wanted, options)
    r.run('restore', 'latest', '--to', t.dir / 'out', '--numeric-owner', '--owner-names', status=2)
    for n, (dump, load, wanted) in enumerate([
            ([], [], ids), (['--owner-names'], [], names),
            (['--owner-names'], ['--numeric-owner'], ids)]):
        subprocess.run([*elsewhere, BIN / 'coterie', '--run-dir', d.run_dir, 'dump', *dump,
                        t.dir / f'{n}.tar'], check=True, stdout=subprocess.DEVNULL)
        d.coterie('load', t.dir / f'{n}.tar', '--merge', '--into', t.dir / 'out', '--expose',
                  *load)
        eq(owner(t.dir / 'out/file'), wanted, (dump, load))


@test
def load_honours_global_headers(t):
    d = t.daemon()
    header = tarfile.TarInfo.create_pax_global_header
    (t.dir / 'in.tar').write_bytes(archive(
        header({'uid': '70', 'gid': '71', 'mtime': '5.25', 'SCHILY.xattr.user.a': 'b'}),
        member('first'), member('own', pax_headers={'uid': '72'}),
        header({'uid': '', 'gid': '73'}), member('last', uid=9)))
    d.coterie('load', t.dir / 'in.tar')
    eq([owner(d.mnt / name) for name in ('first', 'own', 'last')], [(70, 71), (72, 71), (9, 73)])
    eq(((d.mnt / 'last').stat().st_mtime, os.getxattr(d.mnt / 'last', 'user.a')), (5.25, b'b'))
    (t.dir / 'in.tar').write_bytes(archive(header({'uid': 'x'}), member('bad')))
    says(d.coterie('load', '--merge', t.dir / 'in.tar', check=False), 'malformed')
    eq((d.mnt / 'bad').exists(), False)


@test
def ls_and_cat_show_a_backup(t):
    d, r = site(t)
    with open(d.mnt / 'holes', 'wb') as file:
        file.seek(1 << 20)
        file.write(b'x')
        file.truncate(2 << 20)
    r.backup()
    eq([(p['path'], p['type']) for p in r.json('ls', 'latest', 'site/app/d1')['paths']],
       [('/site/app/d1', 'directory'), ('/site/app/d1/file-1-1', 'file')])
    eq(len(r.run('ls', 'latest').stdout.splitlines()), len(state(d.mnt)))
    eq(r.run('cat', 'latest', '/holes').stdout == (d.mnt / 'holes').read_text(), True)
    says(r.run('cat', 'latest', 'site', status=1), 'not a regular file')
    says(r.run('ls', 'latest', 'none', status=1), 'has no "none"')
    with open('/dev/full', 'w') as full:
        eq(subprocess.run(r.argv('cat', 'latest', 'holes'), stdout=full,
                          stderr=subprocess.DEVNULL).returncode, 1)
    for chunk in r.chunks():
        flip(chunk)
    says(r.run('ls', 'latest', status=1), 'is damaged')


@test
def forget_yearly_and_the_metric(t):
    r = Repository(t.dir / 'repo', t.daemon())

    def metric():
        r.run('metrics', '--to', t.dir / 'backup.prom')
        text = (t.dir / 'backup.prom').read_text()
        eq((text, (t.dir / 'backup.prom').stat().st_mode & 0o777), (r.run('metrics').stdout, 0o644))
        return int(text.split()[-1])
    r.backup()
    eq(metric(), 0, 'an empty backup is no good one')
    r.run('forget', r.ids()[0][:8])
    ids = [save(r, str(n), -n * (YEAR + 86400)) for n in (3, 2, 1)]
    old = metric()
    future = save(r, 'future', YEAR)
    eq((old > 0, metric()), (True, old))
    r.run('forget', future)
    says(r.run('forget', future, status=1), 'there is no backup')
    eq([b['rules'] for b in r.json('prune', '--keep-yearly', 2)['kept']], [['yearly']] * 2)
    eq(r.ids(), ids[1:])
    eq(json.loads(r.run('verify', '--json').stdout)['chunks'], len(r.chunks()))


@test
def a_dry_run_lists_files_and_writes_nothing(t):
    d = t.daemon()
    app = d.mnt / 'app'
    app.mkdir()
    (app / 'a').write_text('old')
    (app / 'b').hardlink_to(app / 'a')
    (app / 'c').symlink_to('a')
    repo = Repository(t.dir / 'repo', d)
    repo.backup()
    (app / 'a').write_text('new')
    (app / 'b').unlink()
    before = d.status()['digest']
    restore = ('restore', 'latest', '--to', d.mnt, '--overwrite')
    *listed, summary = repo.run(*restore, '--dry-run').stdout.splitlines()
    eq(sorted(listed), ['create  /app/b', 'replace /app/a', 'replace /app/c'])
    assert summary.startswith('would restore 3 files and 1 directory (3 B)'), summary
    says(repo.run(*restore[:-1], '--dry-run', status=1), 'give --overwrite')
    planned = repo.json(*restore, '--dry-run')
    eq(d.status()['digest'], before)
    eq(repo.json(*restore), planned)
    for option in '--to', '--db':
        done = repo.run('restore', 'latest', option, t.dir / 'absent', '--dry-run')
        eq(('would restore' in done.stdout, done.stderr), (True, ''))
        eq(list(t.dir.glob('absent*')), [])

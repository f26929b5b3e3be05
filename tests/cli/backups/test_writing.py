"""Every command that writes a file: on a filesystem that refuses much, interrupted, on a full disk,
and in a directory where another user has planted something."""
import contextlib
import os
import shutil
import signal
import stat
import subprocess
from pathlib import Path

from daemon import BIN, wait_until
from filler import leave_free
from harness import eq, test
from machine import need_program, run
from repositories import Repository, fill, says

USER = 1234


class Commands:
    def __init__(self, t):
        self.t, self.d = t, t.daemon()
        fill(self.d.mnt, 4, 100_000)
        self.backup, self.tar = t.dir / 'a.backup', t.dir / 'a.tar'
        self.pmxcfs = t.dir / 'config.db'
        self.d.coterie('backup', self.backup)
        self.d.coterie('dump', self.tar)
        self.d.coterie('export', 'pmxcfs', self.pmxcfs, '--reset-modes')
        self.repo = Repository(t.dir / 'repo', self.d)
        self.repo.backup()

    def files(self, path):
        """Commands that make a file at the path."""
        return [('backup', path), ('dump', path), ('export', 'pmxcfs', path, '--reset-modes'),
                ('repo', 'export', self.repo.path, path)]

    def databases(self, path):
        return [('restore', self.backup, '--db', path),
                ('import', 'pmxcfs', self.pmxcfs, '--db', path),
                ('repo', 'restore', self.repo.path, 'latest', '--db', path)]

    def argv(self, words):
        return [BIN / 'coterie', '--run-dir', self.d.run_dir, *words]

    def run(self, *words, status=0, inject=None):
        prefix = []
        if inject:
            need_program('strace')
            prefix = ['strace', '-qq', '-f', '-o', '/dev/null', '-e', 'inject=' + inject]
        done = subprocess.run(prefix + self.argv(words), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
        eq(done.returncode, status, f'{words}: {done.stderr}')
        return done

    def verify(self, words, path):
        """Reads back what the command wrote."""
        scratch = self.t.dir / 'scratch'
        scratch.mkdir()
        if '--db' in words:
            self.run('check', path)
        elif words[0] == 'backup':
            self.run('restore', path, '--db', scratch / 'db')
        elif words[0] == 'dump':
            self.run('load', path, '--into', scratch)
        elif words[0] == 'export':
            self.run('import', 'pmxcfs', path, '--db', scratch / 'db')
        else:
            Repository(scratch).run('import', path)
        shutil.rmtree(scratch)


@contextlib.contextmanager
def share(t):
    """Like NFS, sshfs or exFAT: no RENAME_NOREPLACE, chmod, chown or xattrs, and one owner."""
    need_program('bindfs')
    for name in 'server', 'share':
        (t.dir / name).mkdir()
    run('bindfs', '--chmod-deny', '--chown-deny', '--chgrp-deny', '--xattr-none', '--perms=a+rwX',
        f'--force-user={USER}', t.dir / 'server', t.dir / 'share')
    try:
        yield t.dir / 'share'
    finally:
        run('umount', '-l', t.dir / 'share')


def empty(directory):
    for path in directory.iterdir():
        path.unlink()


def leftovers(directory):
    return [name for name in os.listdir(directory) if name != 'out' and name[:4] != 'out-']


def contents(root):
    return {path.relative_to(root): path.read_bytes() for path in root.glob('d*/*')}


@test
def a_filesystem_that_refuses_much(t):
    c = Commands(t)
    with share(t) as top:
        for inject in None, 'link,linkat:error=EPERM':
            for words in c.files(top / 'out') + c.databases(top / 'out'):
                c.run(*words, inject=inject)
                says(c.run(*words, status=1), 'already exists')
                c.verify(words, top / 'out')
                eq(leftovers(top), [], words)
                empty(top)
            says(c.run('repo', 'init', top / 'repo', inject=inject, status=1), 'could read')
            c.run('repo', 'init', top / 'repo', '--expose', inject=inject)
            for words in ('backup',), ('backup',), ('verify',), ('prune', '--keep-last', '1'):
                c.run('repo', words[0], top / 'repo', *words[1:], inject=inject)
            eq(os.listdir(top / 'repo/tmp'), [])
            shutil.rmtree(top / 'repo')
        (top / 'out').write_text('# kept\n')
        c.run('probe-sync', top, '--seconds', '1', '--apply', top / 'out')
        eq((top / 'out').read_text()[:17], '# kept\nsync_level')
        c.run('backup', '--replace', top / 'out')
        c.run('bench', 'write', top, '--max-bytes', '64K')
        eq(os.listdir(top), ['out'])

        (top / 'loaded').mkdir()
        says(c.run('load', c.tar, '--into', top / 'loaded', status=1), 'cannot set the mode')
        says(c.run('repo', 'restore', c.repo.path, 'latest', '--to', top / 'a/restored', status=1),
             'cannot set the mode')
        eq([contents(top / 'loaded'), contents(top / 'a/restored')], [contents(c.d.mnt)] * 2)


@test
def interrupted_before_the_file_has_its_name(t):
    c, top = Commands(t), t.dir / 'top'
    top.mkdir()
    for words in c.files(top / 'out')[:3]:
        c.run(*words, inject='fsync:signal=INT', status=-signal.SIGINT)
        eq(os.listdir(top), [], words)
    for words in c.files(top / 'out')[:3] + c.databases(top / 'out'):
        c.run(*words, inject='fsync,fdatasync:signal=KILL', status=-signal.SIGKILL)
        eq([name for name in os.listdir(top) if name.startswith(('out-', 'out.'))],
           ['out.coterie-restoring' if '--db' in words else 'out.coterie-partial'])
        eq((top / 'out').exists(), False, words)
        c.run(*words)
        eq(leftovers(top), [], words)
        c.verify(words, top / 'out')
        empty(top)


@test
def a_full_disk_keeps_the_old_file(t):
    c, top = Commands(t), Path(t.image(size=16 << 20).directory)
    (top / 'old').write_text('# old\n')
    leave_free(top, 64 << 10)
    before = sorted(os.listdir(top))
    for words in c.files(top / 'out') + c.databases(top / 'out') + [
            ('backup', '--replace', top / 'old')]:
        says(c.run(*words, status=1), 'No space left')
        eq(sorted(os.listdir(top)), before, words)
    leave_free(top)
    says(c.run('probe-sync', t.dir, '--seconds', '1', '--apply', top / 'old', status=1),
         'No space left')
    eq((sorted(os.listdir(top)), (top / 'old').read_text()), (before, '# old\n'))


def plant(link, target):
    link.symlink_to(target)
    os.lchown(link, USER, USER)
    return link


@test
def no_protected_symlink_is_followed(t):
    c, sticky, private = Commands(t), t.dir / 'sticky', t.dir / 'private'
    sticky.mkdir()
    sticky.chmod(0o1777)
    private.mkdir()
    c.run('restore', c.backup, '--db', t.dir / 'a.db')
    c.repo.run('export', t.dir / 'stream')
    there, up = plant(sticky / 'there', private), plant(sticky / 'up', t.dir)
    for words in c.files(there / 'out') + c.databases(there / 'out') + [
            ('load', c.tar, '--into', there), ('repo', 'init', there / 'repo'),
            ('repo', 'restore', c.repo.path, 'latest', '--to', there / 'a/b'),
            ('bench', 'write', there), ('bench', 'stream', there / 'out'), ('probe-sync', there),
            ('probe-sync', t.dir, '--apply', there / 'out'),
            ('load', up / 'a.tar', '--into', private), ('dump', '--from', up / 'a.backup'),
            ('restore', up / 'a.backup', '--db', private / 'db'), ('check', up / 'a.db'),
            ('import', 'pmxcfs', up / 'config.db', '--db', private / 'db'),
            ('repo', 'list', up / 'repo'), ('repo', 'import', c.repo.path, up / 'stream')]:
        says(c.run(*words, status=1), 'refusing to follow the symlink')
        eq(os.listdir(private), [], words)


@test
def what_a_user_plants_in_his_directory_is_not_written(t):
    c, top, victim = Commands(t), t.dir / 'top', t.dir / 'victim'
    top.mkdir()
    os.chown(top, USER, USER)
    victim.write_text('# precious\n')
    probe = 'probe-sync', top, '--seconds', '1', '--apply', top / 'out'
    for words in c.files(top / 'out') + c.databases(top / 'out') + [probe]:
        for suffix in '.coterie-partial', '.new', '.coterie-restoring', '.coterie-restoring-oplog':
            plant(top / f'out{suffix}', victim)
        c.run(*words)
        empty(top)
    for words in c.files(top / 'out') + c.databases(top / 'out') + [probe]:
        plant(top / 'out', victim)
        c.run(*words, status=1)
        empty(top)
    eq(victim.read_text(), '# precious\n')

    os.mkfifo(top / 'out')
    os.chown(top / 'out', USER, USER)
    says(c.repo.run('export', top / 'out', status=1), "another user's symlink or FIFO")


@test
def a_directory_swapped_during_the_work_gets_nothing(t):
    """These commands open their files by name, again and again."""
    need_program('strace')
    c, top, private, trace = Commands(t), t.dir / 'top', t.dir / 'private', t.dir / 'trace'
    private.mkdir()
    for words in c.databases(top / 'out')[0], ('probe-sync', top, '--seconds', '1'):
        top.mkdir()
        trace.write_text('')
        p = subprocess.Popen(['strace', '-qq', '-f', '-y', '-o', trace, '-e',
                              'inject=fsync,fdatasync:signal=STOP:when=1', *c.argv(words)],
                             stdout=subprocess.DEVNULL)
        wait_until(lambda: 'stopped by' in trace.read_text(), 100, 'the first flush')
        work, = top.iterdir()
        eq(work.stat().st_mode, stat.S_IFDIR | 0o700)
        work.rename(top / 'aside')
        plant(work, private)
        while p.poll() is None:  # strace counts each of the two calls by itself
            with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
                os.kill(int(trace.read_text().split()[0]), signal.SIGCONT)
                p.wait(0.2)
        eq((p.returncode, str(private) in trace.read_text()), (0, False), words)
        shutil.rmtree(top)


@test
def a_users_repository_leads_nowhere_else(t):
    c, private = Commands(t), t.dir / 'private'
    private.mkdir()
    (private / '0123456789abcdef').write_text('named like a temporary file')
    run('chown', '-R', USER, c.repo.path)
    for name, target, command in (('tmp', private, 'prune'), ('tmp', private, 'backup'),
                                  ('chunks', private, 'backup'), ('backups', private, 'backup'),
                                  ('lock', private / 'nologin', 'list')):
        (c.repo.path / name).rename(t.dir / 'aside')
        plant(c.repo.path / name, target)
        says(c.repo.run(command, status=1), 'symlinks are not followed')
        eq(os.listdir(private), ['0123456789abcdef'], name)
        (c.repo.path / name).unlink()
        (t.dir / 'aside').rename(c.repo.path / name)

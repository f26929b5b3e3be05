"""load, repo restore and conflicts apply: the order of attributes, their cost, and a user who swaps
names in the target while root writes there. strace stops the command at the moment in question."""
import io
import os
import re
import signal
import stat
import struct
import subprocess
import tarfile

from daemon import BIN, Meter, wait_until
from harness import at_most, eq, test
from machine import need_program, run
from path_records import item, save
from repositories import Repository, says

USER = 1234
ACCESS = 'system.posix_acl_access'
# The owning group may do nothing, although the mode shows the mask: 0660.
ACL = struct.pack('<I' + 'HHi' * 5, 2, 1, 6, -1, 2, 6, 77, 4, 0, -1, 16, 6, -1, 32, 0, -1)
CAPABILITY = struct.pack('<5I', 0x02000001, 1 << 13, 0, 0, 0)
COMMANDS = 'load', 'restore', 'apply'


class Writer:
    """Has one of the commands write the items into a directory of USER in a tree."""

    def __init__(self, t, command, *items):
        self.base = t.dir / f'{command}-{len(t.daemons)}'
        self.d = d = t.daemon(self.base.name)
        self.target = d.mnt / 'target'
        self.target.mkdir()
        self.argv = [BIN / 'coterie', '--run-dir', d.run_dir]
        if command == 'apply':
            save(d, *({**x, 'path': '/target/' + x['path'], 'link': x['link'] and
                       '/target/' + x['link']} for x in items))
            self.argv += ['conflicts', 'apply', '/target']  # --all would use a transaction
        else:
            for x in items:
                make(self.target, x)
            if command == 'load':
                run('tar', '--xattrs', '--xattrs-include=*', '--no-recursion', '--numeric-owner',
                    '-cf', self.base / 'a.tar', '-C', d.mnt,
                    *('target/' + x['path'] for x in items))
                self.argv += ['load', '--merge', self.base / 'a.tar']
            else:
                Repository(self.base / 'repo', d).backup()
                self.argv += ['repo', 'restore', self.base / 'repo', 'latest', '--to', d.mnt]
            run('rm', '-r', self.target)
            self.target.mkdir()
        os.chown(self.target, USER, USER)

    def run(self, *prefix):
        return subprocess.run([*prefix, *self.argv], capture_output=True, text=True)

    def run_and_swap(self, calls, swap):
        """Calls swap after the first of these system calls on the tree."""
        need_program('strace')
        trace = self.base / 'trace'
        trace.touch()
        p = subprocess.Popen(['strace', '-qq', '-f', '-o', trace, '-P', self.target, '-e',
                              f'inject={calls}:signal=STOP:when=1', *self.argv],
                             stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        wait_until(lambda: 'stopped by' in trace.read_text() or p.poll() is not None, 100, calls)
        eq(p.poll(), None, f'{self.argv} made no {calls}')
        swap()
        os.kill(int(trace.read_text().split()[0]), signal.SIGCONT)
        errors = p.communicate()[1]
        eq((p.returncode, 'another process' in errors), (1, True), f'{self.argv}: {errors}')


def make(root, x):
    path, mode = root / x['path'], x['mode']
    if x['link']:
        os.link(root / x['link'], path)
        return
    if stat.S_ISDIR(mode):
        path.mkdir()
    elif stat.S_ISLNK(mode):
        os.symlink(x['content'], path)
    elif stat.S_ISREG(mode):
        path.write_bytes(x['content'])
    else:
        os.mknod(path, mode)
    os.lchown(path, x['uid'], x['gid'])
    if not stat.S_ISLNK(mode):
        path.chmod(stat.S_IMODE(mode))
    for name, value in x['xattrs'].items():
        os.setxattr(path, name, value)


def facts(path):
    st = path.lstat()
    return st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns


SAMPLES = [item('acl', b'text', mode=stat.S_IFREG | 0o660, gid=5, xattrs={ACCESS: ACL}),
           item('directory', mode=stat.S_IFDIR | 0o2750, uid=7, gid=8, xattrs={'user.a': b'1'}),
           item('fifo', mode=stat.S_IFIFO | 0o640, uid=7),
           item('plain', b'text'),
           item('program', b'code', mode=stat.S_IFREG | 0o6555, uid=7, gid=8,
                xattrs={'security.capability': CAPABILITY}),
           item('symlink', b'plain', mode=stat.S_IFLNK | 0o777, uid=7)]


@test
def attributes_survive_each_other_and_cost_no_more(t):
    for command, operations in zip(COMMANDS, (29, 34, 34)):
        w = Writer(t, command, *SAMPLES)
        with Meter(w.d) as m:
            done = w.run()
        eq(done.returncode, 0, done.stderr)
        for x in SAMPLES:
            path = w.target / x['path']
            found = {name: os.getxattr(path, name, follow_symlinks=False)
                     for name in os.listxattr(path, follow_symlinks=False)}
            eq((facts(path)[:3], found), ((x['mode'], x['uid'], x['gid']), x['xattrs']), path)
        at_most(m['operations'], operations, f'operations of {command}')


@test
def a_file_is_never_more_open_than_in_the_end(t):
    need_program('strace')
    for command in COMMANDS:
        w = Writer(t, command, item('f', b'text', mode=stat.S_IFREG | 0o460, gid=5, xattrs={
            ACCESS: ACL[:6] + b'\4' + ACL[7:], 'user.a': b'1'}))
        w.run('strace', '-qq', '-y', '-o', w.base / 'trace', '-e',
              'openat,pwrite64,fchownat,fsetxattr,fchmod,utimensat')
        calls = [line for line in (w.base / 'trace').read_text().splitlines()
                 if '/target/' in line and ('O_CREAT' in line or not line.startswith('openat'))]
        eq([re.match(r'\w+', line)[0] for line in calls],
           ['openat', 'pwrite64', 'fchownat', 'fsetxattr', 'utimensat', 'fsetxattr', 'fchmod'])
        first = ', 0400)' if command == 'apply' else ', 01400)'  # marked as unfinished
        eq((first in calls[0], ACCESS in calls[5]), (True, True), calls)


@test
def the_mode_follows_the_acl(t):
    """Some archivers store the owning group's bits in the mode, not the mask."""
    d = t.daemon()
    with tarfile.open(t.dir / 'a.tar', 'w') as archive:
        info = tarfile.TarInfo('f')
        info.mode = 0o600
        info.pax_headers = {
            'SCHILY.acl.access': 'user::rw-,user:77:rw-,group::---,mask::rw-,other::---'}
        archive.addfile(info, io.BytesIO())
    d.coterie('load', t.dir / 'a.tar')
    eq((facts(d.mnt / 'f')[0] & 0o777, os.getxattr(d.mnt / 'f', ACCESS)), (0o660, ACL))


@test
def a_swapped_name_does_not_get_the_attributes(t):
    """The item is to become USER's. What takes its place is root's, and stays so."""
    def symlink(victim):
        victim.write_text('secret')
        return lambda name: name.symlink_to(victim)

    def hard_link(victim):
        os.mkfifo(victim, 0)
        return lambda name: os.link(victim, name)

    def moved(victim):
        victim.mkdir(0o700)
        (victim / 'key').touch()
        return victim.rename

    cases = (('mknodat', stat.S_IFIFO, symlink), ('mknodat', stat.S_IFIFO, hard_link),
             ('mkdirat', stat.S_IFDIR, symlink), ('mkdirat', stat.S_IFDIR, moved))
    for command in COMMANDS:
        for call, kind, prepare in cases:
            w = Writer(t, command, item('x', mode=kind | 0o777, uid=USER))
            plant = prepare(w.d.mnt / 'victim')
            victim = os.open(w.d.mnt / 'victim', os.O_PATH)
            before = os.fstat(victim)

            def swap():
                name, = w.target.iterdir()
                name.rename(w.target / 'aside')
                plant(name)

            w.run_and_swap(call, swap)
            after = os.fstat(victim)
            eq((after.st_uid, after.st_mode), (0, before.st_mode), f'{command} {prepare.__name__}')
            os.close(victim)
            w.d.stop()


@test
def a_directory_swapped_later_gets_neither_files_nor_attributes(t):
    for command in 'load', 'restore':
        w = Writer(t, command, item('a', mode=stat.S_IFDIR | 0o755, uid=USER),
                   item('b', mode=stat.S_IFIFO | 0o600), item('c', mode=stat.S_IFDIR | 0o755),
                   item('a/f', b'text', ino=9))
        (w.d.mnt / 'private').mkdir(0o700)

        def swap():
            (w.target / 'a').rename(w.target / 'aside')
            (w.d.mnt / 'private').rename(w.target / 'a')

        w.run_and_swap('mknodat', swap)
        eq((facts(w.target / 'a')[:2], os.listdir(w.target / 'a')), ((stat.S_IFDIR | 0o700, 0), []))


@test
def a_swapped_file_is_not_linked_into_a_private_directory(t):
    for command in 'load', 'restore':
        w = Writer(t, command, item('a', b'job'), item('cron', mode=stat.S_IFDIR | 0o755),
                   item('cron/job', link='a'))
        (w.target / 'a').write_text('old')
        w.argv += ['--overwrite'] * (command == 'restore')

        def swap():
            (w.target / 'own').write_text('planted')
            os.chown(w.target / 'own', USER, USER)
            (w.target / 'own').rename(w.target / 'a')

        w.run_and_swap('renameat,renameat2', swap)
        eq(os.listdir(w.target / 'cron'), [])


@test
def a_planted_directory_does_not_reveal_what_the_real_one_hides(t):
    for command in 'load', 'restore':
        w = Writer(t, command, item('keys', mode=stat.S_IFDIR | 0o700), item('keys/key', b'secret'))
        (w.target / 'keys').mkdir(0o755)
        os.chown(w.target / 'keys', USER, USER)
        if command == 'restore':
            says(w.run(), 'was more private in the backup')
            w.argv.append('--expose')
            says(w.run(), 'belongs to another user')
            eq(os.listdir(w.target / 'keys'), [])
            w.argv[-1] = '--overwrite'
        else:
            says(w.run(), 'could no longer enter')
            w.argv.append('--restrict')
        need_program('strace')
        w.run('strace', '-qq', '-o', '/dev/null', '-e', 'inject=pwrite64:signal=KILL')
        eq((facts(w.target / 'keys')[:2], len(os.listdir(w.target / 'keys'))),
           ((stat.S_IFDIR | 0o700, 0), 1))

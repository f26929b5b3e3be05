"""backup, restore, dump, load: what went in comes out, at one position of the history, and damage is noticed."""
import bz2
import gzip
import hashlib
import io
import json
import lzma
import os
import random
import socket
import stat
import subprocess
import sys
import tarfile
import threading
import time
from pathlib import Path

from compare_trees import compare
from daemon import BIN, Daemon
from harness import at_least, at_most, eq, group_options, test
from repositories import fill

group_options(__name__, labels=['asan-nightly'])


def set_acl(path, *entries, default=False):
    subprocess.run(['setfacl', *(['-d'] if default else []), '-m', ','.join(entries), str(path)], check=True)


def acl_of(path):
    done = subprocess.run(['getfacl', '-n', '-c', '-p', str(path)], check=True, capture_output=True, text=True)
    return done.stdout.split()


def make_tree(root):
    """All that a directory can hold."""
    root = os.fsencode(root)
    names = [b'plain', b'with space', b'new\nline', b'-dash', b'\xff\xfe not UTF-8', 'Ümläut'.encode(), b'back\\slash', b'*?["\'', b'x' * 255]
    for i, name in enumerate(names):
        with open(os.path.join(root, name), 'wb') as f:
            f.write(name * (1000 * i))
        os.chmod(os.path.join(root, name), 0o600 + i)
        os.utime(os.path.join(root, name), ns=(-3_000_000_000 + i, 5_000_000_000_123_456_789 + i))
    os.chown(os.path.join(root, b'plain'), 12345, 4_000_000_000)
    os.chmod(os.path.join(root, b'plain'), 0o6755)
    deep = root
    for i in range(40):
        deep = os.path.join(deep, b'directory-%d' % i)
        os.mkdir(deep)
    os.chmod(deep, 0o1777)
    os.link(os.path.join(root, b'plain'), os.path.join(deep, b'another name'))
    os.symlink(b'../no where\xff', os.path.join(root, b'symlink'))
    os.symlink(b'plain', os.path.join(deep, b'link with names'))
    os.link(os.path.join(deep, b'link with names'), os.path.join(root, b'the same symlink'), follow_symlinks=False)
    os.utime(os.path.join(root, b'symlink'), ns=(1, 2), follow_symlinks=False)
    os.mkfifo(os.path.join(root, b'fifo'), 0o640)
    os.mknod(os.path.join(root, b'char'), stat.S_IFCHR | 0o600, os.makedev(1, 300))
    os.mknod(os.path.join(root, b'block'), stat.S_IFBLK | 0o600, os.makedev(259, 1))
    os.mkdir(os.path.join(root, b'empty'))
    open(os.path.join(root, b'empty file'), 'wb').close()
    with open(os.path.join(root, b'sparse'), 'wb') as f:
        f.truncate(9_000_001)
        f.seek(3 << 20)
        f.write(b'in the middle')
    with open(os.path.join(root, b'hole'), 'wb') as f:
        f.truncate(1 << 20)
    os.setxattr(os.path.join(root, b'sparse'), b'user.comment', b'with \0 and \xff')
    os.setxattr(os.path.join(root, b'sparse'), b'trusted.large', os.urandom(30_000))
    os.setxattr(os.path.join(root, b'empty'), b'user.on-directory', b'')
    set_acl(os.fsdecode(os.path.join(root, b'with space')), 'u:1:r', 'g:2:rw', 'm::rw')
    set_acl(os.fsdecode(os.path.join(root, b'empty')), 'u:70000:rwx', default=True)
    set_acl(os.fsdecode(os.path.join(root, b'empty')), 'u:3:x')
    os.utime(root, ns=(11, 1_600_000_000_000_000_007))


def attributes(root):
    """What compare_trees does not look at."""
    found = {}
    for directory, names, files in os.walk(os.fsencode(root)):
        for name in [b'.'] + names + files:
            path = os.path.join(directory, name)
            st = os.lstat(path)
            facts = {'atime': st.st_atime_ns, 'blocks': st.st_blocks if stat.S_ISREG(st.st_mode) else 0}
            if not stat.S_ISLNK(st.st_mode):
                facts['xattrs'] = {n: os.getxattr(path, n) for n in os.listxattr(path)}
                facts['acl'] = acl_of(os.fsdecode(path)) if stat.S_ISDIR(st.st_mode) or stat.S_ISREG(st.st_mode) else []
            found[os.path.relpath(path, os.fsencode(root))] = facts
    return found


def same_tree(a, b):
    _, differences = compare(os.fsencode(a), os.fsencode(b))
    eq(differences[:5], [])
    x, y = attributes(a), attributes(b)
    for path in x:
        eq(y[path], x[path], path)


def run(*argv, **kw):
    return subprocess.run([str(BIN / 'coterie'), *map(str, argv)], capture_output=True, stdin=kw.pop('stdin', subprocess.DEVNULL), **kw)




@test
def dump_and_load(t):
    d = t.daemon('one')
    make_tree(d.mnt)
    archive = t.dir / 'tree.tar'
    told = json.loads(d.coterie('dump', archive, '--json').stdout)
    eq(stat.S_IMODE(archive.stat().st_mode), 0o600)
    eq((told['links'], told['left_out'], told['symlinks']), (2, 0, 2))
    two = t.daemon('two')
    loaded = json.loads(two.coterie('load', archive, '--json').stdout)
    eq({k: loaded[k] for k in ('files', 'directories', 'symlinks', 'others', 'links')},
       {k: told[k] for k in ('files', 'directories', 'symlinks', 'others', 'links')})
    same_tree(d.mnt, two.mnt)
    at_least(3 << 20, archive.stat().st_size, 'holes take no room in the archive')
    again = t.dir / 'again.tar'
    two.coterie('dump', again)
    eq(tar_facts(again), tar_facts(archive), 'a dump of what was loaded')


def tar_facts(path):
    facts = {}
    with tarfile.open(path, encoding='utf-8', errors='surrogateescape') as tar:
        for m in tar:
            content = hashlib.sha256(tar.extractfile(m).read()).hexdigest() if m.isreg() else ''
            facts[m.name] = (m.mode, m.uid, m.gid, m.type, content)
    return facts


@test
def other_tars(t):
    """GNU tar reads what we write, and we read what it writes."""
    d = t.daemon('one')
    make_tree(d.mnt)
    dump = run('--run-dir', d.run_dir, 'dump').stdout
    there = t.dir / 'there'
    there.mkdir()
    subprocess.run(['tar', '-x', '--xattrs', '--xattrs-include=*', '--acls', '-p', '--numeric-owner', '-C', str(there)], input=dump, check=True)
    _, differences = compare(os.fsencode(d.mnt), os.fsencode(there))
    eq(differences[:5], [])
    eq(os.getxattr(there / 'sparse', 'user.comment'), b'with \0 and \xff')
    eq(acl_of(there / 'with space'), acl_of(d.mnt / 'with space'))
    gnu = subprocess.run(['tar', '-c', '--format=pax', '--xattrs', '--acls', '-S', '-z', '-C', str(there), '.'], capture_output=True, check=True).stdout
    two = t.daemon('two')
    (t.dir / 'gnu.tar.gz').write_bytes(gnu)
    two.coterie('load', t.dir / 'gnu.tar.gz')
    _, differences = compare(os.fsencode(d.mnt), os.fsencode(two.mnt))
    eq(differences[:5], [])


@test
def compressed_archives_start_no_program(t):
    """The usual forms are undone in the process; what only another program could undo is no archive."""
    d = t.daemon()
    plain = io.BytesIO()
    with tarfile.open(fileobj=plain, mode='w') as tar:
        entry = tarfile.TarInfo('file')
        entry.size = 5
        tar.addfile(entry, io.BytesIO(b'hello'))
    for name, squeeze in (('gz', gzip.compress), ('xz', lzma.compress), ('bz2', bz2.compress)):
        (t.dir / ('t.' + name)).write_bytes(squeeze(plain.getvalue()))
        (d.mnt / name).mkdir()
        d.coterie('load', t.dir / ('t.' + name), '--into', d.mnt / name)
        eq((d.mnt / name / 'file').read_text(), 'hello', name)
    (t.dir / 'bin').mkdir()
    (t.dir / 'bin' / 'lzop').write_text('#!/bin/sh\ntouch %s\n' % (t.dir / 'started'))
    (t.dir / 'bin' / 'lzop').chmod(0o755)
    (t.dir / 't.lzo').write_bytes(b'\x89LZO\x00\r\n\x1a\n' + bytes(1000))
    (d.mnt / 'lzo').mkdir()
    done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'load', str(t.dir / 't.lzo'), '--into', str(d.mnt / 'lzo')], capture_output=True,
                          text=True, env={**os.environ, 'PATH': '%s:%s' % (t.dir / 'bin', os.environ['PATH'])})
    eq((done.returncode, (t.dir / 'started').exists()), (1, False), done.stderr)


@test
def sockets_are_left_out(t):
    d = t.daemon()
    with socket.socket(socket.AF_UNIX) as s:
        s.bind(str(d.mnt / 'socket'))
    done = d.coterie('dump', t.dir / 'a.tar')
    eq('1 socket skipped' in done.stdout, True, done.stdout)
    with tarfile.open(t.dir / 'a.tar') as tar:
        eq(tar.getnames(), ['.'])
    d.coterie('backup', t.dir / 'a.backup')
    run('restore', t.dir / 'a.backup', '--db', t.dir / 'r' / 'tree.db')


@test
def load_refuses(t):
    d = t.daemon()
    (d.mnt / 'here').write_text('mine')
    d.coterie('dump', t.dir / 'a.tar')
    done = d.coterie('load', t.dir / 'a.tar', check=False)
    eq((done.returncode, 'is not empty' in done.stderr), (1, True), done.stderr)
    eq(run('--run-dir', d.run_dir, 'dump', t.dir / 'a.tar').returncode, 1, 'an archive is not overwritten')
    (d.mnt / 'here').write_text('changed')
    (d.mnt / 'there').write_text('stays')
    d.coterie('load', '--merge', t.dir / 'a.tar')
    eq((d.mnt / 'here').read_text(), 'mine')
    eq((d.mnt / 'there').read_text(), 'stays')
    evil = io.BytesIO()
    with tarfile.open(fileobj=evil, mode='w') as tar:
        for name in ('../outside', '/tmp/absolute-%d' % os.getpid()):
            info = tarfile.TarInfo(name)
            info.size = 4
            tar.addfile(info, io.BytesIO(b'evil'))
        for name, kind, target in (('out', tarfile.SYMTYPE, '/tmp'), ('hard', tarfile.LNKTYPE, '/etc/passwd'),
                                   ('hard', tarfile.LNKTYPE, '../../../etc/passwd')):
            info = tarfile.TarInfo(name)
            info.type, info.linkname = kind, target
            tar.addfile(info)
        info = tarfile.TarInfo('out/through-%d' % os.getpid())
        info.size = 4
        tar.addfile(info, io.BytesIO(b'evil'))
        info = tarfile.TarInfo('only/implied/file')
        tar.addfile(info)
    (t.dir / 'evil.tar').write_bytes(evil.getvalue())
    done = d.coterie('load', '--merge', t.dir / 'evil.tar', check=False)
    eq(done.returncode, 1)
    eq((d.base / 'outside').exists(), False)
    eq(Path('/tmp/absolute-%d' % os.getpid()).exists(), False)
    eq((Path('/tmp/through-%d' % os.getpid()).exists(), (d.mnt / 'hard').exists()), (False, False))
    eq(stat.S_IMODE((d.mnt / 'only/implied').stat().st_mode) & 0o022, 0, 'who an archive does not name may not write')
    (t.dir / 'cut.tar').write_bytes((t.dir / 'a.tar').read_bytes()[:700])
    eq(d.coterie('load', '--merge', t.dir / 'cut.tar', check=False).returncode, 1)
    sound = (t.dir / 'a.tar').read_bytes().rstrip(b'\0')
    (t.dir / 'cut.tar').write_bytes(sound + bytes(-len(sound) % 512))  # between two entries
    done = d.coterie('load', '--merge', t.dir / 'cut.tar', check=False)
    eq((done.returncode, 'the end marker is missing' in done.stderr), (1, True), done.stderr)
    for junk in (os.urandom(5000), b''):
        (t.dir / 'junk').write_bytes(junk)
        done = d.coterie('load', '--merge', t.dir / 'junk', check=False)
        eq((done.returncode, 'Unrecognized archive format' in done.stderr), (1, True), done.stderr)


@test
def load_goes_on_behind_what_does_not_fit(t):
    d = t.daemon()
    with tarfile.open(t.dir / 'a.tar', 'w') as tar:
        for name, size in (('directory', 0), ('directory/too large', 17 << 20), ('directory/small', 5)):
            info = tarfile.TarInfo(name)
            info.type, info.mode, info.mtime, info.size = (tarfile.REGTYPE if size else tarfile.DIRTYPE), 0o750, 1000000000, size
            tar.addfile(info, io.BytesIO(bytes(size)))
    done = d.coterie('load', t.dir / 'a.tar', check=False)
    eq((done.returncode, done.stderr.splitlines()[0]), (1, 'coterie load: "directory/too large": Write failed: File too large'))
    eq((d.mnt / 'directory/small').read_bytes(), bytes(5))
    st = (d.mnt / 'directory').stat()
    eq((stat.S_IMODE(st.st_mode), st.st_mtime), (0o750, 1000000000))


@test
def backup_and_restore(t):
    d = t.daemon('one')
    make_tree(d.mnt)
    with socket.socket(socket.AF_UNIX) as s:
        s.bind(str(d.mnt / 'socket'))
    d.coterie('set', 'file_size_max=33M')
    file = t.dir / 'all.backup'
    told = json.loads(d.coterie('backup', file, '--json').stdout)
    eq(stat.S_IMODE(file.stat().st_mode), 0o600)
    eq(told['digest'], d.status()['digest'])
    eq(told['sequence'], d.status()['sequence'])
    eq([p.name for p in t.dir.glob('all.backup*')], ['all.backup'])
    before = {os.fsencode(p): os.lstat(p) for p in d.mnt.iterdir()}
    other = t.dir / 'other'
    other.mkdir()
    made = json.loads(run('restore', file, '--db', other / 'tree.db', '--json', check=True).stdout)
    eq(made['digest'], told['digest'])
    eq(json.loads(run('check', other / 'tree.db', '--json', check=True).stdout)['digest'], told['digest'])
    for path in other.iterdir():
        eq(stat.S_IMODE(path.stat().st_mode) & 0o077, 0, path)
    two = t.daemon('two', db=other / 'tree.db')
    same_tree(d.mnt, two.mnt)
    for path, st in before.items():
        there = os.lstat(os.path.join(os.fsencode(two.mnt), os.path.basename(path)))
        eq((there.st_ctime_ns, there.st_ino), (st.st_ctime_ns, st.st_ino), path)
    eq(two.coterie('get', 'file_size_max').stdout.strip(), str(33 << 20))
    (two.mnt / 'more').write_text('life goes on')
    two.stop()
    eq(two.check().returncode, 0)
    two.start()
    eq((two.mnt / 'more').read_text(), 'life goes on')
    dump = t.dir / 'from.tar'
    run('dump', dump, '--from', file, check=True)
    d.coterie('dump', t.dir / 'live.tar')
    eq(tar_facts(dump), tar_facts(t.dir / 'live.tar'))


@test
def a_disk_that_is_full(t):
    """One line names the file, and nothing of it is left."""
    d = t.daemon()
    (d.mnt / 'big').write_bytes(os.urandom(1 << 20))
    small = t.dir / 'small'
    small.mkdir()
    subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=256k', 'tmpfs', small], check=True)
    try:
        for words, says in ((['backup', small / 'b'], 'the file cannot be written: No space'), (['dump', small / 'd'], '%s: Write error: No space' % (small / 'd'))):
            done = d.coterie(*words, check=False)
            eq((done.returncode, done.stdout, done.stderr.count('\n'), says in done.stderr, os.listdir(small)), (1, '', 1, True, []), done.stderr)
    finally:
        subprocess.run(['umount', small], check=True)


@test
def nothing_is_overwritten(t):
    d = t.daemon()
    file = t.dir / 'a.backup'
    d.coterie('backup', file)
    old = file.read_bytes()
    (d.mnt / 'new').write_text('new')
    done = d.coterie('backup', file, check=False)
    eq((done.returncode, 'already exists' in done.stderr), (1, True), done.stderr)
    eq(file.read_bytes(), old)
    d.coterie('backup', file, '--replace')
    eq(file.read_bytes() != old, True)
    for name in ('tree.db', 'tree.db-oplog', 'tree.db-content'):
        place = t.dir / name.replace('.', '_')
        place.mkdir()
        (place / name).write_bytes(b'precious')
        done = run('restore', file, '--db', place / 'tree.db')
        eq((done.returncode, b'was not overwritten' in done.stderr), (1, True), done.stderr)
        eq([(p.name, p.read_bytes()) for p in place.iterdir()], [(name, b'precious')])
    # What an interrupted backup left is in nobody's way.
    (t.dir / 'b.backup.coterie-partial').write_bytes(b'half')
    d.coterie('backup', t.dir / 'b.backup')
    eq(sorted(p.name for p in t.dir.glob('b.backup*')), ['b.backup'])


@test
def damage_is_noticed(t):
    d = t.daemon()
    (d.mnt / 'random').write_bytes(os.urandom(300_000))
    (d.mnt / 'text').write_text('line\n' * 10_000)
    file = t.dir / 'a.backup'
    d.coterie('backup', file)
    good = file.read_bytes()
    bad = t.dir / 'bad.backup'
    step = len(good) // 60
    for at in [0, 9, 12, 20, 40, 60, 64, 68, len(good) - 1, len(good) - 20, len(good) - 30] + list(range(70, len(good), step)):
        bad.write_bytes(good[:at] + bytes([good[at] ^ 0x10]) + good[at + 1:])
        done = run('restore', bad, '--db', t.dir / 'x.db')
        eq((at, done.returncode, done.stderr.count(b'\n')), (at, 1, 1), done.stderr)
    for n in (0, 10, 64, 70, len(good) // 2, len(good) - 24, len(good) - 1):
        bad.write_bytes(good[:n])
        eq((n, run('restore', bad, '--db', t.dir / 'x.db').returncode), (n, 1))
    bad.write_bytes(good + b'x')
    eq(run('restore', bad, '--db', t.dir / 'x.db').returncode, 1)
    newer = bytearray(good)
    newer[8] = 9
    bad.write_bytes(newer)
    done = run('restore', bad, '--db', t.dir / 'x.db')
    eq(b'version 9' in done.stderr, True, done.stderr)
    eq(list(t.dir.glob('x.db*')), [])


@test
def one_position(t):
    """Two files change one after the other: in every backup the first is the newer one, by one at most."""
    d = t.daemon()
    for name in 'ab':
        (d.mnt / name).write_text('0')
    (d.mnt / 'large').write_bytes(os.urandom(8 << 20))
    stop = threading.Event()

    def write():
        n = 0
        while not stop.is_set():
            n += 1
            for name in 'ab':
                (d.mnt / 'tmp').write_text('%d' % n)
                os.rename(d.mnt / 'tmp', d.mnt / name)
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for i in range(8):
            with tarfile.open(fileobj=io.BytesIO(run('--run-dir', d.run_dir, 'dump', check=True).stdout)) as tar:
                a, b = (int(tar.extractfile('./' + name).read()) for name in 'ab')
            eq(a - b in (0, 1), True, '%d and %d' % (a, b))
    finally:
        stop.set()
        writer.join()
    t.note('the last dump had %d of the first file' % a)


@test
def changes_between_portions_belong_to_it(t):
    """The tree takes several portions. A backup is read back, and restored, only with the digest of one position."""
    d = t.daemon()
    files, rounds, stop = 8000, 0, threading.Event()
    (d.mnt / 'big').mkdir()
    for i in range(files):
        os.mknod(d.mnt / 'big' / str(i))

    def change():
        nonlocal rounds
        while not stop.is_set():
            old, new = d.mnt / 'big' / str(rounds * 37 % files), d.mnt / 'new'
            os.chmod(old, 0o600 + rounds % 8)
            os.setxattr(old, 'user.round', b'%d' % rounds)
            new.mkdir()
            os.link(old, new / 'link')
            os.unlink(old)
            (new / 'link').write_text('%d' % rounds)
            os.rename(new / 'link', old)
            new.rmdir()
            rounds += 1
    writer = threading.Thread(target=change)
    writer.start()
    try:
        for i in range(5):
            d.coterie('backup', t.dir / 'a.backup', '--replace')
            run('restore', t.dir / 'a.backup', '--db', t.dir / ('%d.db' % i), check=True)
        eq(writer.is_alive(), True)
    finally:
        stop.set()
        writer.join()
    t.note('%d rounds of changes' % rounds)


@test
def what_is_not_closed_yet_belongs_to_it(t):
    d = t.daemon(options=['--gather-time', '60s'])
    f = open(d.mnt / 'open', 'w')
    f.write('gathered')
    f.flush()
    with tarfile.open(fileobj=io.BytesIO(run('--run-dir', d.run_dir, 'dump', check=True).stdout)) as tar:
        eq(tar.extractfile('./open').read(), b'gathered')
    f.close()


@test
def a_check_that_is_none_has_one_line(t):
    d = t.daemon()
    (t.dir / 'text').write_text('no database' * 1000)
    (t.dir / 'dir').mkdir()
    for path, words in ((d.db, '`coterie scrub`, or stop it first'), (t.dir / 'none', 'no such database'), (t.dir / 'dir', str(t.dir / 'dir'))):
        for json_too in ((), ('--json',)):
            done = run('check', path, *json_too, text=True)
            eq((done.returncode, done.stdout, done.stderr.count('\n'), words in done.stderr), (1, '', 1, True), done.stderr + done.stdout)
    done = run('check', t.dir / 'text', text=True)
    eq((done.returncode, done.stderr, 'not a Coterie database' in done.stdout), (1, '', True), done.stdout)


@test
def one_at_a_time(t):
    d = t.daemon()
    token = json.loads(d.ask('image', 'begin'))['token']
    done = d.coterie('backup', t.dir / 'a.backup', check=False)
    eq((done.returncode, 'another backup or dump' in done.stderr), (1, True), done.stderr)
    eq(list(t.dir.glob('a.backup*')), [])
    d.ask('image', 'end', token)
    d.coterie('backup', t.dir / 'a.backup')
    d.ask('image', 'begin')  # its client is interrupted
    time.sleep(11)
    d.coterie('backup', t.dir / 'c.backup')
    d.ask('image', 'begin')  # the daemon ends with a frozen image
    d.stop()
    done = d.coterie('backup', t.dir / 'b.backup', check=False)
    eq(done.returncode, 3)


# `dump` of a large tree holds one file at a time, and is in nobody's way while it waits.
MIB = 1 << 20
PEAK = ('import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True); '
        'print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss, file=sys.stderr)')


def dump_argv(d):
    return [str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'dump', '-']


def large_tree(t, mib=20):
    d = t.daemon()
    fill(d.mnt, mib, MIB + 1)
    return d


def whole_dump(t, d):
    """By way of a backup file, which is read into memory."""
    d.coterie('backup', t.dir / 'backup')
    return run('dump', '--from', t.dir / 'backup', check=True).stdout


def stalled(d):
    """Nobody reads its output."""
    dump = subprocess.Popen(dump_argv(d), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            bufsize=0)
    return dump, dump.stdout.read(1)


@test
def a_large_dump_writes_the_same_bytes(t):
    d = large_tree(t)
    make_tree(d.mnt)
    fill(d.mnt, 1200, 100, seed=2)
    rng = random.Random(1)
    for i, (offsets, size) in enumerate([((), 5 * MIB), ((0,), 3 * MIB), ((MIB, 4 * MIB), 0)]):
        with open(d.mnt / f'holes{i}', 'wb') as file:
            file.truncate(size)
            for offset in offsets:
                file.seek(offset)
                file.write(rng.randbytes(MIB + 5))
        os.link(d.mnt / f'holes{i}', d.mnt / f'd0/holes{i}')
    written = subprocess.check_output(dump_argv(d), stderr=subprocess.DEVNULL)
    eq(written == whole_dump(t, d), True)


@test
def the_memory_of_a_dump_does_not_grow_with_the_content(t):
    d = large_tree(t, 100)
    environment = {**os.environ, 'ASAN_OPTIONS': 'quarantine_size_mb=1'}
    done = subprocess.run([sys.executable, '-c', PEAK, *dump_argv(d)], stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, check=True, env=environment)
    at_most(int(done.stderr.split()[-1]), 64 << 10, 'KiB')


@test
def stalled_dumps_keep_their_moment_and_block_no_backup(t):
    d = large_tree(t)
    wanted = whole_dump(t, d)
    dumps = [stalled(d) for _ in range(5)]  # the last one has to fetch everything
    for path in d.mnt.glob('*/*'):
        path.write_text('changed')
    d.coterie('backup', t.dir / 'meanwhile')
    done = d.coterie('restart', check=False)
    eq((done.returncode, 'dump is running' in done.stderr), (1, True), done.stderr)
    killed, _ = dumps.pop(0)
    killed.kill()
    killed.communicate()
    for dump, first in dumps:
        eq((first + dump.communicate()[0] == wanted, dump.returncode), (True, 0))
    d.coterie('restart')
    d.read_pid()


@test
def without_its_daemon_a_dump_fails_and_so_does_its_reader(t):
    d = large_tree(t)
    dump, first = stalled(d)
    d.stop()
    rest, errors = dump.communicate()
    eq((dump.returncode, len(errors.splitlines())), (3, 1), errors)
    eq(b'the archive is incomplete' in errors, True, errors)
    done = subprocess.run(['tar', '-t'], input=first + rest, capture_output=True)
    eq((done.returncode, b'Unexpected EOF' in done.stderr), (2, True), done.stderr)


@test
def bad_requests_for_files_are_refused(t):
    d = t.daemon()
    (d.mnt / 'file').write_text('text')
    ino = f'{(d.mnt / "file").stat().st_ino:x}'
    token = json.loads(d.ask('image', 'begin'))['token']
    d.ask('image', 'lend', token)
    eq(d.ask('image', 'files', token, '1', ino)[-4:], '\3ext')
    for words in [('0', '0', ino), (token, '4', ino), (token, '', ino), (token, '0x', ino),
                  *((token, '0', bad) for bad in ('', '1', '-1', f'{ino},', f'{ino};2', 'f' * 30))]:
        try:
            said = d.ask('image', 'files', *words)
        except AssertionError as error:
            said = str(error)
        eq('status 1' in said, True, said)

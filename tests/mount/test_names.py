"""What names owe: creating, linking, renaming, removing and listing them. The same tests pass on ext4 (run.py --on ext4)."""
import ctypes
import errno
import os
import socket
import stat

from daemon import Meter
from files import get, put
from harness import at_most, eq, fails, group_options, test
from syscalls import RENAME_EXCHANGE, RENAME_NOREPLACE, renameat2

group_options(__name__, tier='quick', labels=['asan'])


# --- names

@test
def create_and_exclusive_create(t):
    path = t.tree / 'file'
    fd = os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o640)
    eq(os.write(fd, b'hello'), 5)
    eq(os.pread(fd, 10, 1), b'ello')
    os.close(fd)
    st = os.stat(path)
    eq((stat.S_ISREG(st.st_mode), stat.S_IMODE(st.st_mode), st.st_size, st.st_nlink, st.st_uid, st.st_gid), (True, 0o640, 5, 1, 0, 0))
    fails(errno.EEXIST, os.open, path, os.O_CREAT | os.O_EXCL | os.O_RDWR)
    fails(errno.ENOENT, os.open, t.tree / 'missing', os.O_RDONLY)
    fails(errno.ENOTDIR, os.open, path / 'below', os.O_RDONLY)
    fails(errno.ENOTDIR, os.open, path, os.O_RDONLY | os.O_DIRECTORY)
    fails(errno.EISDIR, os.open, t.tree, os.O_WRONLY)
    os.symlink('file', t.tree / 'link')
    fails(errno.EEXIST, os.open, t.tree / 'link', os.O_CREAT | os.O_EXCL | os.O_RDWR)
    fails(errno.ELOOP, os.open, t.tree / 'link', os.O_RDONLY | os.O_NOFOLLOW)
    eq(get(path), b'hello')


@test
def umask_counts(t):
    old = os.umask(0o027)
    try:
        put(t.tree / 'f', b'', 0o666)
        os.mkdir(t.tree / 'd', 0o777)
    finally:
        os.umask(old)
    eq(oct(os.stat(t.tree / 'f').st_mode), oct(stat.S_IFREG | 0o640))
    eq(oct(os.stat(t.tree / 'd').st_mode), oct(stat.S_IFDIR | 0o750))


@test
def names_of_any_byte(t):
    names = [bytes([b]) for b in range(1, 256) if b != ord('/') and b != ord('.')]
    names += [b'...', b'a' * 255, b'\xff' * 255, b'-rf', b' leading', b'trailing ', b'new\nline', '\u00fcml\u00e4ut'.encode(), b'%s%n', b'a.', b'.a']
    root = os.fsencode(t.tree)
    for i, name in enumerate(names):
        put(os.path.join(root, name), b'%d' % i)
    eq(sorted(os.listdir(root)), sorted(names))
    for i, name in enumerate(names):
        eq(get(os.path.join(root, name)), b'%d' % i, repr(name))
    fails(errno.ENAMETOOLONG, put, os.path.join(root, b'a' * 256))
    fails(errno.ENAMETOOLONG, os.mkdir, os.path.join(root, b'b' * 256))
    fails(errno.ENAMETOOLONG, os.symlink, b'x', os.path.join(root, b'c' * 256))
    fails(errno.ENAMETOOLONG, os.rename, os.path.join(root, b'%s%n'), os.path.join(root, b'd' * 256))
    for name in names:
        os.unlink(os.path.join(root, name))
    eq(os.listdir(root), [])


@test
def deep_paths(t):
    depth = 0
    fd = os.open(t.tree, os.O_RDONLY)
    for depth in range(200):
        os.mkdir('dddddddddd', dir_fd=fd)
        below = os.open('dddddddddd', os.O_RDONLY | os.O_DIRECTORY, dir_fd=fd)
        os.close(fd)
        fd = below
    os.close(os.open('bottom', os.O_CREAT | os.O_WRONLY, dir_fd=fd))
    eq(os.listdir(fd), ['bottom'])
    os.close(fd)
    path = os.fsencode(t.tree) + b'/dddddddddd' * 200 + b'/bottom'
    eq(os.stat(path).st_size, 0)
    fails(errno.ENAMETOOLONG, os.stat, os.fsencode(t.tree) + b'/' + b'x/' * 2100)


@test
def unlink_and_rmdir(t):
    os.mkdir(t.tree / 'd')
    put(t.tree / 'd' / 'f')
    fails(errno.ENOTEMPTY, os.rmdir, t.tree / 'd')
    fails(errno.EISDIR, os.unlink, t.tree / 'd')
    fails(errno.ENOTDIR, os.rmdir, t.tree / 'd' / 'f')
    fails(errno.ENOENT, os.unlink, t.tree / 'nothing')
    fails(errno.ENOENT, os.rmdir, t.tree / 'nothing')
    fails(errno.EINVAL, os.rmdir, str(t.tree / 'd') + '/.')
    os.unlink(t.tree / 'd' / 'f')
    fails(errno.ENOENT, os.stat, t.tree / 'd' / 'f')
    os.rmdir(t.tree / 'd')
    eq(os.listdir(t.tree), [])


@test
def create_in_a_removed_directory(t):
    os.mkdir(t.tree / 'd')
    fd = os.open(t.tree / 'd', os.O_RDONLY)
    os.rmdir(t.tree / 'd')
    fails(errno.ENOENT, os.open, 'f', os.O_CREAT | os.O_WRONLY, dir_fd=fd)
    fails(errno.ENOENT, os.mkdir, 'g', dir_fd=fd)
    eq(os.fstat(fd).st_nlink, 0)
    eq(os.listdir(fd), [])
    os.close(fd)


@test
def directory_link_counts(t):
    before = os.stat(t.tree).st_nlink
    for i in range(5):
        os.mkdir(t.tree / ('d%d' % i))
    put(t.tree / 'f')
    eq(os.stat(t.tree).st_nlink, before + 5)
    eq(os.stat(t.tree / 'd0').st_nlink, 2)
    os.rename(t.tree / 'd1', t.tree / 'd0' / 'd1')
    eq((os.stat(t.tree).st_nlink, os.stat(t.tree / 'd0').st_nlink), (before + 4, 3))
    os.rmdir(t.tree / 'd2')
    eq(os.stat(t.tree).st_nlink, before + 3)
    eq(os.stat(t.tree / 'd0' / 'd1' / '..').st_ino, os.stat(t.tree / 'd0').st_ino)


# --- links

@test
def hard_links(t):
    put(t.tree / 'a', b'one')
    os.link(t.tree / 'a', t.tree / 'b')
    os.mkdir(t.tree / 'd')
    os.link(t.tree / 'b', t.tree / 'd' / 'c')
    eq({os.stat(t.tree / p).st_ino for p in ('a', 'b', 'd/c')}, {os.stat(t.tree / 'a').st_ino})
    eq(os.stat(t.tree / 'a').st_nlink, 3)
    put(t.tree / 'd' / 'c', b'changed')
    eq(get(t.tree / 'a'), b'changed')
    os.chmod(t.tree / 'b', 0o600)
    eq(stat.S_IMODE(os.stat(t.tree / 'a').st_mode), 0o600)
    os.unlink(t.tree / 'a')
    eq((os.stat(t.tree / 'b').st_nlink, get(t.tree / 'b')), (2, b'changed'))
    fails(errno.EEXIST, os.link, t.tree / 'b', t.tree / 'd' / 'c')
    fails(errno.EPERM, os.link, t.tree / 'd', t.tree / 'dlink')
    fails(errno.ENOENT, os.link, t.tree / 'a', t.tree / 'x')
    os.rename(t.tree / 'b', t.tree / 'd' / 'c')  # two names of one inode: nothing happens
    eq((sorted(os.listdir(t.tree)), os.stat(t.tree / 'b').st_nlink), (['b', 'd'], 2))


@test
def symlinks(t):
    os.symlink('target', t.tree / 'l')
    eq(os.readlink(t.tree / 'l'), 'target')
    st = os.lstat(t.tree / 'l')
    eq((stat.S_ISLNK(st.st_mode), st.st_size), (True, 6))
    fails(errno.ENOENT, os.stat, t.tree / 'l')
    put(t.tree / 'target', b'x')
    eq(os.stat(t.tree / 'l').st_size, 1)
    long = 'y' * (4095 if t.target == 'coterie' else 4000)  # ext4 takes a block less its end
    os.symlink(long, t.tree / 'long')
    eq(os.readlink(t.tree / 'long'), long)
    os.symlink(b'\xff\n\x01', os.fsencode(t.tree / 'odd'))
    eq(os.readlink(os.fsencode(t.tree / 'odd')), b'\xff\n\x01')
    os.symlink('loop', t.tree / 'loop')
    fails(errno.ELOOP, os.stat, t.tree / 'loop')
    fails(errno.EINVAL, os.readlink, t.tree / 'target')
    fails(errno.EEXIST, os.symlink, 'z', t.tree / 'l')
    os.chown(t.tree / 'l', 12, 34, follow_symlinks=False)
    eq((os.lstat(t.tree / 'l').st_uid, os.stat(t.tree / 'l').st_uid), (12, 0))
    os.link(t.tree / 'l', t.tree / 'l2', follow_symlinks=False)
    eq((os.readlink(t.tree / 'l2'), os.lstat(t.tree / 'l').st_nlink), ('target', 2))


# --- rename

@test
def rename_files(t):
    put(t.tree / 'a', b'A')
    put(t.tree / 'b', b'B')
    inode = os.stat(t.tree / 'a').st_ino
    os.rename(t.tree / 'a', t.tree / 'b')
    eq((os.listdir(t.tree), get(t.tree / 'b'), os.stat(t.tree / 'b').st_ino), (['b'], b'A', inode))
    fails(errno.ENOENT, os.stat, t.tree / 'a')
    os.rename(t.tree / 'b', t.tree / 'b')
    os.mkdir(t.tree / 'd')
    fails(errno.EISDIR, os.rename, t.tree / 'b', t.tree / 'd')
    fails(errno.ENOTDIR, os.rename, t.tree / 'd', t.tree / 'b')
    fails(errno.ENOENT, os.rename, t.tree / 'no', t.tree / 'x')
    fails(errno.ENOENT, os.rename, t.tree / 'b', t.tree / 'no' / 'x')
    eq((sorted(os.listdir(t.tree)), get(t.tree / 'b')), (['b', 'd'], b'A'))


@test
def rename_directories(t):
    for name in ('full/sub/deep', 'other', 'empty'):
        os.makedirs(t.tree / name)
    put(t.tree / 'full' / 'sub' / 'f', b'content')
    put(t.tree / 'other' / 'x')
    fails(errno.ENOTEMPTY, os.rename, t.tree / 'full', t.tree / 'other')
    fails(errno.EINVAL, os.rename, t.tree / 'full', t.tree / 'full' / 'sub' / 'in-itself')
    fails(errno.EINVAL, os.rename, t.tree / 'full', t.tree / 'full' / 'x')
    os.rename(t.tree / 'full', t.tree / 'empty')
    eq(get(t.tree / 'empty' / 'sub' / 'f'), b'content')
    cwd = os.open(t.tree / 'empty' / 'sub', os.O_RDONLY)
    os.rename(t.tree / 'empty', t.tree / 'other' / 'moved')
    eq(sorted(os.listdir(cwd)), ['deep', 'f'])
    eq(os.stat('..', dir_fd=cwd).st_ino, os.stat(t.tree / 'other' / 'moved').st_ino)
    os.close(cwd)
    eq(sorted(os.listdir(t.tree)), ['other'])
    fails(errno.ENOTEMPTY, os.rename, t.tree / 'other' / 'moved' / 'sub', t.tree / 'other')


@test
def rename_noreplace_and_exchange(t):
    put(t.tree / 'a', b'A')
    put(t.tree / 'b', b'B')
    os.makedirs(t.tree / 'd' / 'e')
    put(t.tree / 'd' / 'e' / 'f', b'F')
    fails(errno.EEXIST, renameat2, t.tree / 'a', t.tree / 'b', RENAME_NOREPLACE)
    renameat2(t.tree / 'a', t.tree / 'c', RENAME_NOREPLACE)
    eq(get(t.tree / 'c'), b'A')
    renameat2(t.tree / 'b', t.tree / 'c', RENAME_EXCHANGE)
    eq((get(t.tree / 'b'), get(t.tree / 'c')), (b'A', b'B'))
    links = os.stat(t.tree).st_nlink
    renameat2(t.tree / 'b', t.tree / 'd' / 'e', RENAME_EXCHANGE)  # a file and a non-empty directory, in different directories
    eq((get(t.tree / 'd' / 'e'), get(t.tree / 'b' / 'f')), (b'A', b'F'))
    eq((os.stat(t.tree).st_nlink, os.stat(t.tree / 'd').st_nlink), (links + 1, 2))
    eq(os.stat(t.tree / 'b' / '..').st_ino, os.stat(t.tree).st_ino)
    fails(errno.ENOENT, renameat2, t.tree / 'c', t.tree / 'none', RENAME_EXCHANGE)
    fails(errno.EINVAL, renameat2, t.tree / 'c', t.tree / 'b', RENAME_EXCHANGE | RENAME_NOREPLACE)
    fails(errno.EINVAL, renameat2, t.tree / 'd', t.tree / 'd' / 'e', RENAME_EXCHANGE)


# --- types

@test
def fifos_sockets_and_devices(t):
    os.mkfifo(t.tree / 'fifo', 0o600)
    eq(stat.S_ISFIFO(os.stat(t.tree / 'fifo').st_mode), True)
    fd = os.open(t.tree / 'fifo', os.O_RDWR | os.O_NONBLOCK)
    os.write(fd, b'through')
    eq(os.read(fd, 100), b'through')
    os.close(fd)
    server = socket.socket(socket.AF_UNIX)
    here = os.open(t.tree, os.O_RDONLY)
    server.bind('/proc/self/fd/%d/sock' % here)
    server.listen(1)
    client = socket.socket(socket.AF_UNIX)
    client.connect('/proc/self/fd/%d/sock' % here)
    client.send(b'x')
    eq(server.accept()[0].recv(1), b'x')
    eq(stat.S_ISSOCK(os.stat(t.tree / 'sock').st_mode), True)
    os.close(here)
    os.mknod(t.tree / 'null', stat.S_IFCHR | 0o666, os.makedev(1, 3))
    os.mknod(t.tree / 'block', stat.S_IFBLK | 0o600, os.makedev(259, 70000))
    os.mknod(t.tree / 'plain', stat.S_IFREG | 0o604)
    st = os.stat(t.tree / 'null')
    eq((stat.S_ISCHR(st.st_mode), os.major(st.st_rdev), os.minor(st.st_rdev)), (True, 1, 3))
    st = os.stat(t.tree / 'block')
    eq((stat.S_ISBLK(st.st_mode), os.major(st.st_rdev), os.minor(st.st_rdev)), (True, 259, 70000))
    eq(oct(os.stat(t.tree / 'plain').st_mode), oct(stat.S_IFREG | 0o604))
    if t.target == 'coterie':
        fails(errno.EACCES, os.open, t.tree / 'null', os.O_RDONLY)  # the mount is nodev
    for name in ('fifo', 'sock', 'null', 'block'):
        os.rename(t.tree / name, t.tree / (name + '2'))
        os.unlink(t.tree / (name + '2'))


# --- reading directories

@test
def readdir_of_many(t):
    names = {'entry-%05d' % i for i in range(5000)}
    for name in names:
        os.close(os.open(t.tree / name, os.O_CREAT | os.O_WRONLY))
    eq(set(os.listdir(t.tree)), names)
    with os.scandir(t.tree) as it:
        found = [(e.name, e.is_file(follow_symlinks=False), e.inode()) for e in it]
    eq((len(found), {n for n, _, _ in found} == names, all(f for _, f, _ in found), len({i for _, _, i in found})), (5000, True, True, 5000))


@test
def readdir_while_entries_change(t):
    steady = {'steady-%04d' % i for i in range(2000)}
    for name in steady:
        os.close(os.open(t.tree / name, os.O_CREAT | os.O_WRONLY))
    for i in range(500):
        os.close(os.open(t.tree / ('goes-%04d' % i), os.O_CREAT | os.O_WRONLY))
    seen = []
    with os.scandir(t.tree) as it:
        for n, entry in enumerate(it):
            seen.append(entry.name)
            if n % 5 == 0 and n // 5 < 500:
                os.unlink(t.tree / ('goes-%04d' % (n // 5)))
                os.close(os.open(t.tree / ('comes-%04d' % (n // 5)), os.O_CREAT | os.O_WRONLY))
            if n % 7 == 0 and n // 7 < 300:  # renamed away and back: still there all the time
                name = 'steady-%04d' % (n // 7)
                os.rename(t.tree / name, t.tree / name)
    eq(len(seen), len(set(seen)), 'a name was listed twice')
    eq(steady - set(seen), set(), 'a name that never changed was missed')


@test
def telldir_and_seekdir(t):
    for i in range(300):
        put(t.tree / ('f%03d' % i))
    libc = ctypes.CDLL(None, use_errno=True)
    for name in ('opendir', 'readdir'):
        getattr(libc, name).restype = ctypes.c_void_p
    libc.telldir.restype = ctypes.c_long
    libc.telldir.argtypes = libc.readdir.argtypes = libc.closedir.argtypes = [ctypes.c_void_p]
    libc.seekdir.argtypes = [ctypes.c_void_p, ctypes.c_long]
    d = libc.opendir(os.fsencode(t.tree))

    def step():
        entry = libc.readdir(d)
        return ctypes.string_at(entry + 19) if entry else None
    order, places = [], []
    while True:
        places.append(libc.telldir(d))
        name = step()
        if name is None:
            break
        order.append(name)
    eq(len(order), 302)
    for i in (0, 1, 150, 299, 17):
        libc.seekdir(d, places[i])
        eq(step(), order[i])
    libc.closedir(d)


@test
def listing_is_linear(t):
    """In requests; bench/listing.py compares the times."""
    def requests(n):
        d = t.tree / ('n%d' % n)
        os.mkdir(d)
        fd = os.open(d, os.O_RDONLY)
        for i in range(n):
            os.close(os.open('file-with-a-name-%06d' % i, os.O_CREAT | os.O_WRONLY, dir_fd=fd))
        with Meter(t.daemons[0]) as m:
            eq(len(os.listdir(fd)), n)
        os.close(fd)
        return m['readdirs']
    t.on_coterie()
    small, large = requests(2500), requests(10000)
    t.note('READDIR requests for 2,500 entries: %d, for 10,000: %d' % (small, large))
    at_most(large / small, 4, 'ratio of four times the entries')

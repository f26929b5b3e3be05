"""Replacing files through temporary names, and counting the operations that it takes."""
import contextlib
import os
import re


def operations(mount):
    """How many operations of each kind this daemon has logged. Log messages do not count."""
    text = (mount / '.coterie/metrics').read_text()
    found = re.findall(r'^coterie_records_by_kind_total{kind="(.*)"} (\d+)$', text, re.M)
    return {kind: int(n) for kind, n in found if kind != 'log'}


@contextlib.contextmanager
def costs(mount, **wanted):
    """Asserts exactly these operations, as in costs(mount, adopt=1)."""
    before = operations(mount)
    yield
    spent = {kind: n - before.get(kind, 0) for kind, n in operations(mount).items()}
    spent = {kind: n for kind, n in spent.items() if n}
    assert spent == wanted, 'operations: %s, wanted %s' % (spent, wanted)


def prepare(path, data, sync=False):
    """What mkstemp(3) and its callers do before the rename. Returns the inode number."""
    fd = os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600)
    try:
        os.write(fd, data)
        os.fchmod(fd, 0o640)
        os.fchown(fd, 5, 6)
        if sync:
            os.fsync(fd)
        return os.fstat(fd).st_ino
    finally:
        os.close(fd)


def start(path, data):
    """Creates and writes the file, and leaves it open, so that it stays on its node."""
    f = open(path, 'xb+', buffering=0)
    f.write(data)
    return f


def replace(path, data):
    temporary = '%s.tmp.1' % path
    prepare(temporary, data)
    os.rename(temporary, path)


def reserve_numbers(mount):
    """The first temporary file of a daemon takes an operation for its inode numbers."""
    prepare(mount / 'first.tmp.1', b'')
    os.unlink(mount / 'first.tmp.1')


def description(path):
    s = os.stat(path)
    return (s.st_ino, s.st_mode, s.st_uid, s.st_gid, s.st_nlink, s.st_size, s.st_mtime_ns,
            s.st_ctime_ns, path.read_bytes() if path.is_file() else sorted(os.listdir(path)))

"""Source directories for `coterie apply`, and what it must make equal."""
import os
import random
import shutil
import stat
import subprocess
from pathlib import Path

from daemon import BIN, Daemon
from harness import eq

CONDITION_FAILED = 5
PATHS_MAX, CONTENT_MAX = 16384, 64 << 20


def put(d: Daemon, path: Path | str, data: bytes, *options: str,
        cwd: Path | None = None) -> subprocess.CompletedProcess[bytes]:
    argv = [str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'put', str(path), *options]
    return subprocess.run(argv, input=data, capture_output=True, cwd=cwd, umask=0o022)


def snapshot(root: Path, times: bool = False) -> dict[str, tuple[object, ...]]:
    found: dict[str, tuple[object, ...]] = {}
    todo = [root]
    for path in todo:
        st = path.lstat()
        content: object = st.st_rdev
        if stat.S_ISDIR(st.st_mode):
            todo += [p for p in path.iterdir() if p.name != '.coterie']
        elif stat.S_ISLNK(st.st_mode):
            content = os.readlink(path)
        elif stat.S_ISREG(st.st_mode):
            content = path.read_bytes()
        xattrs = {name: os.getxattr(path, name, follow_symlinks=False)
                  for name in os.listxattr(path, follow_symlinks=False)}
        found[str(path.relative_to(root))] = (st.st_mode, st.st_uid, st.st_gid, content, xattrs,
                                              st.st_mtime_ns if times else 0)
    return found


def assert_equal(got: Path, wanted: Path, times: bool = False) -> None:
    a, b = snapshot(got, times), snapshot(wanted, times)
    eq([(path, str(a.get(path))[:200], str(b.get(path))[:200])
        for path in sorted({*a, *b}) if a.get(path) != b.get(path)][:5], [], 'paths that differ')


def fill(root: Path, files: int, total: int, seed: int = 0) -> None:
    """So many files, 100 per directory, of exactly `total` incompressible bytes."""
    r = random.Random(seed)
    for i in range(files):
        path = root / f'd{i // 100}' / f'f{i}'
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(r.randbytes(total // files + (i < total % files)))


def scramble(root: Path, r: random.Random, changes: int) -> None:
    """Changes types, contents and attributes of a few paths, drawn from few names."""
    for _ in range(changes):
        parent = r.choice([root, *sorted(p for p in root.rglob('*')
                                         if p.is_dir() and not p.is_symlink())])
        path = parent / r.choice(['a', 'a.b', 'a b', 'c', '\udcff\n'])
        if not os.path.lexists(path) or r.random() < 0.6:
            replace(path, r)
        if not os.path.lexists(path):
            continue
        if r.random() < 0.4:
            os.lchown(path, r.randrange(3), r.randrange(3))
        if r.random() < 0.4 and not path.is_symlink():
            path.chmod(r.choice([0o600, 0o755, 0o2770, 0o4711]))
        if r.random() < 0.4 and not path.is_symlink() and (path.is_file() or path.is_dir()):
            os.setxattr(path, r.choice(['user.x', 'user.y']), r.randbytes(r.randrange(3)))
        os.utime(path, ns=(0, r.randrange(1 << 60)), follow_symlinks=False)


def replace(path: Path, r: random.Random) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)
    kind = r.randrange(10)
    if kind < 4:
        path.mkdir()
    elif kind < 7:
        path.write_bytes(r.randbytes(r.choice([0, 10, 3000, 20000])) * r.choice([1, 9]))
    elif kind == 7:
        path.symlink_to(r.choice(['nowhere', '../nowhere']))
    elif kind == 8:
        os.mkfifo(path)

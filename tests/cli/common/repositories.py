"""Helpers for the tests of `coterie repo`."""
import json
import random
import subprocess

from daemon import BIN
from harness import eq


class Repository:
    def __init__(self, path, daemon=None, init=True):
        self.path, self.daemon = path, daemon
        if init:
            self.run('init')

    def argv(self, command, *words):
        run_dir = self.daemon.run_dir if self.daemon else '/nonexistent'
        return [str(BIN / 'coterie'), '--run-dir', str(run_dir), 'repo', command, str(self.path),
                *map(str, words)]

    def run(self, command, *words, status=0, prefix=(), **kw):
        done = subprocess.run([*map(str, prefix), *self.argv(command, *words)], text=True,
                              capture_output=True, stdin=subprocess.DEVNULL, **kw)
        if status is not None:
            eq(done.returncode, status, f'{command} {words}: {done.stderr[-1000:]}')
        return done

    def json(self, command, *words, **kw):
        return json.loads(self.run(command, *words, '--json', **kw).stdout)

    def backup(self, *words, **kw):
        return self.json('backup', *words, **kw)['id']

    def ids(self):
        return [backup['id'] for backup in self.json('list')]

    def chunks(self):
        return sorted(self.path.glob('chunks/*/*'))

    def size(self):
        return sum(path.stat().st_size for path in self.path.rglob('*') if path.is_file())

    def restored(self, backup, directory, status=0):
        self.run('restore', backup, '--to', directory, status=status)
        return contents(directory)


def contents(root):
    """By path: None for a directory; mode, time and bytes for a file."""
    return {str(path.relative_to(root)): None if path.is_dir() else
            (path.stat().st_mode, path.stat().st_mtime_ns, path.read_bytes())
            for path in root.rglob('*')}


def fill(root, files, size, seed=1, directories=4):
    """Files of random bytes, so that nothing is shared or compressed by chance."""
    rng = random.Random(seed)
    for i in range(files):
        directory = root / f'd{i % directories}'
        directory.mkdir(exist_ok=True)
        (directory / f'file-{seed}-{i}').write_bytes(rng.randbytes(size))


def flip(path, offset=None):
    data = bytearray(path.read_bytes())
    data[len(data) // 2 if offset is None else offset] ^= 0x55
    path.write_bytes(data)


def says(done, *words):
    for word in words:
        eq(word in done.stderr, True, f'{word!r} in {done.stderr[-1000:]!r}')

#!/usr/bin/env python3
"""bench/rules.py [--bin build/release/bin] [--guests N]: what path rules cost. Run as root.

Imports a pmxcfs database with many guests on 32 nodes, with and without its rule. Then, in
alternating rounds, creates and removes guests and reports the daemon's processor time.
"""
import argparse
import os
import sqlite3
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'tests/lib'))
import daemon  # noqa: E402

NODES, CREATES, ROUNDS = 32, 2000, 5


def make_source(path: Path, guests: int) -> None:
    rows: list[tuple[int, int, str, bytes | None]] = []

    def add(parent: int, name: str, data: bytes | None = None) -> int:
        rows.append((len(rows) + 2, parent, name, data))
        return len(rows) + 1
    nodes, dirs = add(0, 'nodes'), []
    for n in range(NODES):
        node = add(nodes, f'n{n}')
        dirs += [add(node, kind) for kind in ('qemu-server', 'lxc', 'openvz')]
    for i in range(guests):
        add(dirs[i % len(dirs)], f'{100 + i}.conf', b'name: guest%d\n' % i * 30)
    db = sqlite3.connect(path)
    db.execute('CREATE TABLE tree (inode, parent, version, writer, mtime, type, name, data)')
    db.executemany('INSERT INTO tree VALUES (?1, ?2, ?1, 1, 1, iif(?4 IS NULL, 4, 8), ?3, ?4)',
                   rows)
    db.commit()
    db.close()


def processor_seconds(pid: int) -> float:
    tasks = Path(f'/proc/{pid}/task').iterdir()
    return sum(int((task / 'schedstat').read_text().split()[0]) for task in tasks) / 1e9


def create_guests(d: daemon.Daemon) -> float:
    """Microseconds of the daemon's processor time for one create and unlink."""
    before = processor_seconds(d.pid)
    for i in range(CREATES):
        path = d.mnt / f'nodes/n0/lxc/{10 ** 9 + i}.conf'
        os.close(os.open(path, os.O_CREAT | os.O_EXCL))
        path.unlink()
    return (processor_seconds(d.pid) - before) / CREATES * 1e6


def measure(base: Path, guests: int, daemons: list[daemon.Daemon]) -> None:
    make_source(base / 'config.db', guests)
    for d, options in zip(daemons, (['--no-rules'], [])):
        began = time.monotonic()
        d.coterie('import', 'pmxcfs', base / 'config.db', '--db', d.db, *options)
        took = time.monotonic() - began
        d.start()
    print(f'import of {guests} guests: {took:.2f} s')
    rounds = [[create_guests(d) for d in daemons] for _ in range(ROUNDS)]
    without, ruled = map(statistics.median, zip(*rounds))
    print(f'create and unlink: {without:.0f} us without rules, {ruled:.0f} us with them')
    began = time.monotonic()
    daemons[0].coterie('rule', 'add', 'all', 'mode', '/', 'file=0600', '--fix')
    print(f'rule add --fix that changes every file: {time.monotonic() - began:.2f} s')


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path,
                        default=os.environ.get('COTERIE_BIN', 'build/release/bin'))
    parser.add_argument('--guests', type=int, default=10000)
    args = parser.parse_args()
    daemon.BIN = args.bin.resolve()
    with tempfile.TemporaryDirectory() as base:
        daemons = [daemon.Daemon(Path(base) / name) for name in ('without', 'with')]
        try:
            measure(Path(base), args.guests, daemons)
        finally:
            for d in daemons:
                if d.alive():
                    d.stop()


if __name__ == '__main__':
    main()

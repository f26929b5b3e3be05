#!/usr/bin/env python3
"""Benchmarks of `coterie repo`; each prints a Markdown table. Needs root.

  sync    the sync levels on ext4, XFS and btrfs, with more data than the page cache may hold
  verify  the orders of verification in an aged repository: times, and the distance of the seeks
  peers   beside restic and borg (Debian: restic, borgbackup), on one tree of small files
  steps   what many backups of 100 edits each add, and what a restore costs after them
  memory  the peak memory of `restore --db` and `dump`, with large and small files"""
import argparse
import contextlib
import fcntl
import json
import os
import random
import shutil
import signal
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

MIB = 1 << 20
FS_IOC_FIEMAP = 0xC020660B
MKFS = {'ext4': ['mkfs.ext4', '-qF', '-E', 'lazy_itable_init=0,lazy_journal_init=0'],
        'xfs': ['mkfs.xfs', '-qf'], 'btrfs': ['mkfs.btrfs', '-qf']}
Command = Sequence[object]


def run(command: Command, cwd: Path | None = None) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([str(word) for word in command], cwd=cwd, capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f'repo.py: {" ".join(map(str, command))} failed:\n{done.stderr}')
    return done


def timed(command: Command, cwd: Path | None = None) -> float:
    began = time.monotonic()
    run(command, cwd)
    return time.monotonic() - began


def row(*cells: object) -> None:
    print('| ' + ' | '.join(map(str, cells)) + ' |', flush=True)


def header(*cells: str) -> None:
    row(*cells)
    print('|---' + '|--:' * (len(cells) - 1) + '|')


def trimmed_mean(values: list[float]) -> float:
    return statistics.mean(sorted(values)[1:-1] if len(values) > 2 else values)


@contextlib.contextmanager
def daemon(programs: Path, work: Path) -> Iterator[Command]:
    """Mounts a tree at work/mnt, and gives the beginning of a `coterie repo` command."""
    coterie = [programs / 'coterie', '--run-dir', work / 'run']
    (work / 'mnt').mkdir()
    subprocess.run([programs / 'coteried', '--standalone', '--db', work / 'tree.db', '--run-dir',
                    work / 'run', work / 'mnt'], check=True, stderr=subprocess.DEVNULL)
    try:
        run([*coterie, 'set', 'tree_size_max=64G'])
        yield [*coterie, 'repo']
    finally:
        run([*coterie, 'stop'])


@contextlib.contextmanager
def filesystem(work: Path, kind: str, size: int) -> Iterator[str]:
    """Mounts a new one at work/disk, on a loop device that bypasses the host's page cache."""
    with open(work / 'image', 'wb') as image:
        os.posix_fallocate(image.fileno(), 0, size)
    (work / 'disk').mkdir(exist_ok=True)
    device = run(['losetup', '--find', '--show', '--direct-io=on', work / 'image']).stdout.strip()
    try:
        run([*MKFS[kind], device])
        run(['mount', device, work / 'disk'])
        try:
            yield device
        finally:
            run(['umount', work / 'disk'])
    finally:
        run(['losetup', '--detach', device])
        (work / 'image').unlink()


def flushes(device: str) -> int:
    return int(Path('/sys/block', Path(device).name, 'stat').read_text().split()[15])


@contextlib.contextmanager
def memory_limit(size: int) -> Iterator[Command]:
    """A prefix for commands whose memory, page cache included, is to be limited."""
    root = Path('/sys/fs/cgroup')
    version_1 = (root / 'memory/memory.limit_in_bytes').exists()
    for line in Path('/proc/self/cgroup').read_text().splitlines() if version_1 else ():
        if line.split(':')[1] == 'memory':
            root = root / 'memory' / line.split(':')[2].lstrip('/')
    group = root / f'coterie-bench.{os.getpid()}'
    try:
        group.mkdir()
    except OSError as error:
        sys.exit(f'repo.py: needs a cgroup to limit the page cache: {error}')
    try:
        (group / ('memory.limit_in_bytes' if version_1 else 'memory.max')).write_text(str(size))
        yield ['sh', '-c', 'echo $$ >"$0" && exec "$@"', group / 'cgroup.procs']
    finally:
        group.rmdir()


def write_random(tree: Path, numbers: Sequence[int]) -> None:
    for number in numbers:
        (tree / f'f{number}').write_bytes(os.urandom(MIB))


def bench_sync(repo: Command, work: Path, args: argparse.Namespace) -> None:
    write_random(work / 'mnt', range(args.mib))
    levels = ('none', 'filesystem', 'file')
    target = work / 'disk/repo'
    header('', *(f'`{level}`{what}' for level in levels for what in ('', ', flushes')))
    with memory_limit(args.mib * MIB // 4) as limited:
        for kind in MKFS:
            times: dict[str, list[float]] = {level: [] for level in levels}
            counts: dict[str, list[int]] = {level: [] for level in levels}
            for level in levels * args.runs:
                with filesystem(work, kind, 2 * args.mib * MIB + 512 * MIB) as device:
                    run([*repo, 'init', target])
                    before = flushes(device)
                    times[level].append(
                        timed([*limited, *repo, 'backup', target, '--sync-level', level]))
                    counts[level].append(flushes(device) - before)
            cells = []
            for level in levels:
                seconds = trimmed_mean(times[level])
                share = f' ({seconds / trimmed_mean(times["none"]) - 1:+.0%})'
                cells += [f'{seconds:.2f} s{share if level != "none" else ""}',
                          f'{statistics.median_low(counts[level]):,}']
            row(kind, *cells)


def extents(path: Path) -> list[tuple[int, ...]]:
    """Where the file is on its device: (offset, length)."""
    room = 64
    request = bytearray(struct.pack('=QQIIII', 0, 2 ** 63, 1, 0, room, 0) + bytes(56 * room))
    with open(path, 'rb') as file:
        fcntl.ioctl(file, FS_IOC_FIEMAP, request)
    count = struct.unpack_from('=I', request, 20)[0]
    return [struct.unpack_from('=QQ', request, 32 + 56 * i + 8) for i in range(count)]


def seek_distance(paths: list[Path]) -> int:
    places = [extent for path in paths for extent in extents(path)]
    return sum(abs(b[0] - a[0] - a[1]) for a, b in zip(places, places[1:]))


def bench_verify(repo: Command, work: Path, args: argparse.Namespace) -> None:
    target = work / 'disk/repo'
    orders = ('index', 'inode', 'auto')
    rng = random.Random(1)
    header('', 'order', 'cold', 'warm', 'seek distance', 'chosen')
    for kind in MKFS:
        with filesystem(work, kind, 4 * args.mib * MIB + 512 * MIB) as device:
            run([*repo, 'init', target])
            write_random(work / 'mnt', range(args.mib))
            for _ in range(12):
                run([*repo, 'backup', target])
                run([*repo, 'prune', target, '--keep-last', 3])
                write_random(work / 'mnt', rng.sample(range(args.mib), args.mib // 10))
            cold: dict[str, list[float]] = {order: [] for order in orders}
            warm: dict[str, list[float]] = {order: [] for order in orders}
            last: dict[str, subprocess.CompletedProcess[str]] = {}
            chosen: dict[str, list[str]] = {order: [] for order in orders}
            for order in orders * args.runs:
                run(['umount', work / 'disk'])
                run(['mount', device, work / 'disk'])
                command = [*repo, 'verify', target, '--order', order, '--json', '--verbose']
                began = time.monotonic()
                last[order] = run(command)
                cold[order].append(time.monotonic() - began)
                chosen[order].append(json.loads(last[order].stdout)['order'])
                warm[order].append(timed(command))
            for order in orders:
                distance = seek_distance([target / name for name in last[order].stderr.split()])
                by_inode = f'inode {chosen[order].count("inode")} of {args.runs} times'
                row(kind, order, f'{trimmed_mean(cold[order]):.2f} s',
                    f'{trimmed_mean(warm[order]):.2f} s', f'{distance / 2 ** 30:,.1f} GiB',
                    by_inode if order == 'auto' else '')


def system_text() -> bytes:
    """Configuration, units, scripts and headers of this system."""
    parts = []
    for top in '/etc', '/lib/systemd', '/usr/share/perl5', '/usr/include':
        for path in sorted(Path(top).rglob('*')):
            if path.is_file() and not path.is_symlink() and path.stat().st_mode & 0o004:
                parts.append(path.read_bytes())
    return b''.join(part for part in parts if part.isascii())


def write_tree(tree: Path, files: int) -> list[Path]:
    """Each file has a line of its own and 200 to 4,000 bytes of text from a random place."""
    rng = random.Random(1)
    text = system_text()
    paths = [tree / f'd{i // 100}' / f'f{i}.conf' for i in range(files)]
    for path in paths:
        path.parent.mkdir(exist_ok=True)
        start = rng.randrange(len(text) - 4000)
        path.write_bytes(b'# %x\n' % rng.getrandbits(64) +
                         text[start:start + rng.randint(200, 4000)])
    return paths


def copy_tree(tree: Path, files: int) -> list[Path]:
    """This system's text files of up to 1 MiB, under their own names."""
    paths: list[Path] = []
    for top in '/usr/include', '/usr/share', '/usr/lib':
        for directory, _, names in sorted(os.walk(top)):
            for source in (Path(directory, name) for name in sorted(names)):
                if source.is_symlink() or not 0 < source.stat().st_size <= MIB:
                    continue
                if b'\0' in (data := source.read_bytes()):
                    continue
                paths.append(tree / source.relative_to('/usr'))
                paths[-1].parent.mkdir(parents=True, exist_ok=True)
                paths[-1].write_bytes(data)
                if len(paths) == files:
                    return paths
    sys.exit(f'repo.py: /usr has only {len(paths):,} text files; lower --files')


def insert_line(path: Path, line: bytes, replace: bool = False) -> None:
    """replace: make a new inode, as vim and `sed -i` do."""
    data = path.read_bytes()
    at = data.rfind(b'\n', 0, len(data) // 2) + 1
    if replace:
        path.unlink()
    path.write_bytes(data[:at] + line + data[at:])


def disk_usage(path: Path) -> int:
    return sum(p.lstat().st_blocks * 512 for p in path.rglob('*'))


def bench_peers(repo: Command, work: Path, args: argparse.Namespace) -> None:
    """The peers read a copy of the tree from the page cache, which is faster than the mount."""
    for program in 'restic', 'borg':
        if not shutil.which(program):
            sys.exit('repo.py: needs restic and borg: apt-get install restic borgbackup')
    paths = args.fill(work / 'mnt', args.files)
    copy, target, out = work / 'copy', work / 'repo', work / 'out'
    run(['cp', '-a', work / 'mnt', copy])
    os.environ.update(RESTIC_PASSWORD='bench', RESTIC_CACHE_DIR=str(work / 'cache'),
                      RESTIC_REPOSITORY=str(target), BORG_BASE_DIR=str(work / 'cache'),
                      BORG_REPO=str(target))
    borg = ['borg', 'create', '--compression', 'zstd,3']
    steps: dict[str, list[Command]] = {  # init, first backup, next backup, verify, restore
        'Coterie': [[*repo, 'init', target], [*repo, 'backup', target], [*repo, 'backup', target],
                    [*repo, 'verify', target], [*repo, 'restore', target, 'latest', '--to', '.']],
        'restic': [['restic', 'init'], ['restic', 'backup', copy], ['restic', 'backup', copy],
                   ['restic', 'check', '--read-data'], ['restic', 'restore', 'latest', '-t', '.']],
        'borg': [['borg', 'init', '--encryption', 'none'], [*borg, '::first', copy],
                 [*borg, '::{now:%s.%f}', copy], ['borg', 'check', '--verify-data'],
                 ['borg', 'extract', '::first']]}
    results: dict[str, list[list[float]]] = {name: [] for name in steps}
    for name in list(steps) * args.runs:
        init, first, again, verify, restore = steps[name]
        out.mkdir()
        run(init)
        os.sync()
        figures = [timed(first)]
        size = disk_usage(target)
        changed = paths[len(paths) // 2].relative_to(work / 'mnt')
        for tree in work / 'mnt', copy:
            with open(tree / changed, 'a') as file:
                file.write('option = changed\n')
        os.sync()
        figures += [timed(again), timed(verify), timed(restore, out)]
        second = disk_usage(target)
        for path in paths[::max(1, len(paths) // 100)]:
            for tree in work / 'mnt', copy:
                with open(tree / path.relative_to(work / 'mnt'), 'a') as file:
                    file.write('option = edited\n')
        run(again)
        sizes = [size, second, disk_usage(target)]
        rng = random.Random(len(results[name]))
        for replace in False, True:
            for path in rng.sample(paths, min(100, len(paths))):
                for tree in work / 'mnt', copy:
                    insert_line(tree / path.relative_to(work / 'mnt'), b'option = inserted\n',
                                replace)
            run(again)
            sizes.append(disk_usage(target))
        results[name].append([*figures, size / MIB,
                              *((b - a) / 1024 for a, b in zip(sizes, sizes[1:]))])
        if sum(len(names) for _, _, names in os.walk(out)) != args.files:
            sys.exit(f'repo.py: {name} has not restored all files')
        for directory in target, out, work / 'cache':
            shutil.rmtree(directory, ignore_errors=True)
    header('', *steps, 'better peer / Coterie')
    for i, (label, unit) in enumerate([('first backup', 's'), ('next backup', 's'), ('verify', 's'),
                                       ('restore', 's'), ('size', 'MiB'),
                                       ('added by the next backup', 'KiB'),
                                       ('added after 100 appended lines', 'KiB'),
                                       ('added after 100 inserted lines', 'KiB'),
                                       ('the same, saved as new files', 'KiB')]):
        values = [statistics.median(one[i] for one in runs) for runs in results.values()]
        row(label, *(f'{value:,.{2 if unit == "s" else 0}f} {unit}' for value in values),
            f'{min(values[1:]) / values[0]:.2f}')
    print(f'\n{args.files:,} files, {sum(p.stat().st_size for p in paths) / MIB:.0f} MiB; '
          f'{run(["restic", "version"]).stdout.split(" compiled")[0]}, '
          f'{run(["borg", "--version"]).stdout.strip()}')


def bench_steps(repo: Command, work: Path, args: argparse.Namespace) -> None:
    paths = args.fill(work / 'mnt', args.files)
    aged, fresh = work / 'aged', work / 'fresh'
    rng = random.Random(1)
    added = []
    run([*repo, 'init', aged])
    run([*repo, 'backup', aged])
    for step in range(args.steps):
        before = disk_usage(aged)
        for path in rng.sample(paths, min(100, len(paths))):
            insert_line(path, b'option = %d\n' % step)
        run([*repo, 'backup', aged])
        added.append((disk_usage(aged) - before) / 1024)
        run([*repo, 'prune', aged, '--keep-last', 1])
    run([*repo, 'init', fresh])
    run([*repo, 'backup', fresh])
    times: dict[Path, list[float]] = {aged: [], fresh: []}
    for target in list(times) * args.runs:
        times[target].append(timed([*repo, 'restore', target, 'latest', '--db', work / 'new.db']))
        for path in work.glob('new.db*'):
            path.unlink()
    header(f'{args.steps} backups', '')
    row('added by one, mean', f'{statistics.mean(added):,.0f} KiB')
    row('added by one, most', f'{max(added):,.0f} KiB')
    row('size after a prune / size of a first backup',
        f'{disk_usage(aged) / disk_usage(fresh):.2f}')
    row('`restore --db` / the same from a first backup',
        f'{trimmed_mean(times[aged]) / trimmed_mean(times[fresh]):.2f}')


def peak_memory(command: Command) -> int:
    """In a new process, since a child inherits the peak of its parent."""
    script = ('import resource, subprocess, sys; '
              'subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL); '
              'print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)')
    return 1024 * int(run([sys.executable, '-c', script, *command]).stdout)


def bench_memory(repo: Command, work: Path, args: argparse.Namespace) -> None:
    write_random(work / 'mnt', range(args.mib))
    size = args.mib * MIB + sum(p.stat().st_size for p in args.fill(work / 'mnt', args.files))
    run([*repo, 'init', work / 'repo'])
    run([*repo, 'backup', work / 'repo'])
    header(f'a tree of {size / MIB:.0f} MiB', 'peak', 'peak / tree')
    commands: dict[str, Command] = {
        'repo restore --db': [*repo, 'restore', work / 'repo', 'latest', '--db', work / 'new.db'],
        'dump': [*repo[:-1], 'dump', '-']}
    for name, command in commands.items():
        peak = peak_memory(command)
        row(f'`{name}`', f'{peak / MIB:.0f} MiB', f'{peak / size:.2f}')


def main() -> None:
    benchmarks = {'sync': bench_sync, 'verify': bench_verify, 'peers': bench_peers,
                  'steps': bench_steps, 'memory': bench_memory}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('benchmark', choices=benchmarks)
    parser.add_argument('--bin', type=Path, default=Path('build/release/bin'), help='the programs')
    parser.add_argument('--dir', default='/var/tmp', help='on the disk to be measured')
    parser.add_argument('--runs', type=int, default=5)
    parser.add_argument('--mib', type=int, default=256, help='of data, for sync, verify and memory')
    parser.add_argument('--files', type=int, default=100_000, help='for peers, steps and memory')
    parser.add_argument('--real', dest='fill', action='store_const', const=copy_tree,
                        default=write_tree, help='copy those files from /usr')
    parser.add_argument('--steps', type=int, default=100, help='backups, for steps')
    args = parser.parse_args()
    if min(args.runs, args.files, args.steps) < 1 or args.mib < 128:
        parser.error('--runs, --files and --steps must be at least 1, and --mib at least 128')
    if not (args.bin / 'coteried').exists():
        parser.error(f'no coteried in {args.bin}; build it, or give --bin')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # everything is unmounted
    with tempfile.TemporaryDirectory(dir=args.dir) as work:
        with daemon(args.bin.resolve(), Path(work)) as repo:
            benchmarks[args.benchmark](repo, Path(work), args)


if __name__ == '__main__':
    main()

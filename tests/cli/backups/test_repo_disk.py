"""`coterie repo` and the disk: syncs, power cuts, a full target and Ctrl-C, placed by strace."""
import collections
import os
import re
import shutil
import signal
import struct
import subprocess
from pathlib import Path

from daemon import wait_until
from harness import at_least, eq, group_options, test, volume
from machine import Image, image_directory, need_program, run
from repositories import Repository, contents, fill, says

group_options(__name__, long=True)

BLOCK = 256 << 10
EVERY_MOMENT = volume(False, True)


def traced(t, r, calls, *words, options=()):
    """The command's calls, in order, as (name, arguments with the paths of descriptors)."""
    need_program('strace')
    r.run(*words, prefix=['strace', '-qq', '-y', '-s0', '-o', t.dir / 'trace', '-e', calls,
                          *options])
    return re.findall(r'^(\w+)\((.*)\) += \d+$', (t.dir / 'trace').read_text(), re.M)


def signal_at(name, call, number):
    need_program('strace')
    return ['strace', '-qq', '-o', '/dev/null', '-e', f'inject={call}:signal={name}:when={number}']


@test
def each_level_makes_the_syncs_that_it_names(t):
    d = t.daemon()
    fill(d.mnt, 20, 50_000)
    for level in 'none', 'filesystem', 'file', None:
        r = Repository(t.dir / f'repo-{level}', d)
        if level == 'file':
            r.backup('--sync-level', 'none')  # the chunks that it reuses must be synced as well
            fill(d.mnt, 20, 50_000, seed=2)
        calls = traced(t, r, 'fsync,fdatasync,syncfs,sync,renameat2', 'backup',
                       *(['--sync-level', level] if level else []))
        names = [name for name, _ in calls]
        counts = collections.Counter(name for name in names if name != 'renameat2')
        if level == 'none':
            eq(counts, {})
        elif level == 'file':
            (r.path / 'backups' / (r.ids()[0] + '.unconfirmed')).unlink()
            r.run('prune')
            directories = {chunk.parent for chunk in r.chunks()}
            eq(counts, {'fsync': len(r.chunks()) + len(directories) + 3})  # chunks, index, backups
        else:
            eq((counts, names[-3:]), ({'syncfs': 1, 'fsync': 1}, ['syncfs', 'renameat2', 'fsync']))


@test
def a_repository_on_fuse_is_synced_file_by_file(t):
    d = t.daemon()
    fill(d.mnt, 2, 1000)
    r = Repository(t.dir / 'repo', d)
    magic = struct.pack('l', 0x65735546).hex()  # FUSE's, in the first field of struct statfs
    for words, syncs in ([], 0), (['--sync-level', 'filesystem'], 1):
        names = [name for name, _ in traced(t, r, 'fsync,syncfs,statfs', 'backup', *words,
                                            options=[f'--inject=statfs:poke_exit=@arg2={magic}'])]
        eq((names.count('syncfs'), names.count('fsync') > len(r.chunks())), (syncs, not syncs))


@test
def commits_are_counted_from_the_last_one(t):
    d = t.daemon()
    fill(d.mnt, 11, 1 << 20)
    r = Repository(t.dir / 'repo', d)
    r.backup()
    calls = traced(t, r, 'write,fdatasync,lseek,pwrite64', 'export', t.dir / 'stream',
                   '--commit-bytes', '1M')
    calls = [(name, arguments) for name, arguments in calls
             if '/stream.coterie-partial>' in arguments]
    eq({arguments.rsplit(' ', 1)[1] for name, arguments in calls if name != 'fdatasync'},
       {str(BLOCK)}, 'sizes of the writes')
    pattern = ''.join('S' if name == 'fdatasync' else 'w' for name, _ in calls)
    # Each commit: 1 MiB of data and the chunk that crosses it, a sync, the catalog, a sync.
    eq(bool(re.fullmatch('(w{5,6}SwS){10}w{1,5}SwS', pattern)), True, pattern)
    eq(r.json('export', '/dev/null', '--commit-bytes', '1M')['commits'], 11)
    eq(r.json('export', '/dev/null')['commits'], 1)


def after_power_cut(t, image):
    """Commits the journal, which leaves names without their data, and mounts a copy of the disk."""
    fd = os.open(image.directory + '/other', os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(fd, b'x')
    os.fsync(fd)
    os.close(fd)
    copy = f'{image_directory()}/coterie-cut.{os.getpid()}'
    image.snapshot(copy)
    try:
        return Image(t.dir / 'cut', 0, path=copy)
    finally:
        os.unlink(copy)


@test(timeout=1200)
def a_power_cut_leaves_whole_backups(t):
    d = t.daemon()
    fill(d.mnt, 4, 50_000)
    image = t.image(size=32 << 20)
    r = Repository(t.dir / 'image/repo', d)
    first, old = r.backup(), contents(d.mnt)
    shutil.copytree(r.path, t.dir / 'pristine')
    fill(d.mnt, 4, 100_000, seed=2)
    new = contents(d.mnt)
    moments = [('none', 'renameat2', 5), ('none', 'exit_group', 1), ('filesystem', 'syncfs', 1),
               ('filesystem', 'fsync', 1), ('filesystem', 'exit_group', 1), ('file', 'fsync', 4),
               ('file', 'exit_group', 1)]
    if EVERY_MOMENT:
        moments += [(level, call, n) for level in ('none', 'filesystem', 'file')
                    for call in ('write', 'renameat2', 'fsync') for n in range(1, 25)]
    torn = 0
    for level, call, n in moments:
        shutil.rmtree(r.path)
        shutil.copytree(t.dir / 'pristine', r.path)
        image.settle()
        done = r.run('backup', '--sync-level', level, status=None,
                     prefix=signal_at('KILL', call, n))
        if not done.stdout:  # a killed client holds the daemon's image for a while
            d.stop()
            d.start()
        with after_power_cut(t, image):
            cut = Repository(t.dir / 'cut/repo', d, init=False)
            torn += sum(chunk.stat().st_size == 0 for chunk in cut.chunks())
            ids = cut.ids()
            eq(ids[0], first)
            if done.stdout and level != 'none':
                eq(len(ids), 2, f'backups after {level} was reported done')
            ids.append(cut.backup())
            for name, tree in zip(ids, [old, new, new]):
                eq(cut.restored(name, t.dir / 'files'), tree, f'{level}, {call} {n}')
                shutil.rmtree(t.dir / 'files')
    at_least(torn, 3, 'torn chunks that the cuts left')


@test
def an_unsynced_backup_that_lost_a_chunk_is_not_listed(t):
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    first = r.backup()
    before = set(r.chunks())
    fill(d.mnt, 4, 50_000)
    half = r.backup('--sync-level', 'none')
    max(set(r.chunks()) - before, key=lambda chunk: chunk.stat().st_size).write_bytes(b'')
    (r.path / f'backups/{"0" * 64}.unconfirmed').write_bytes(b'')
    says(r.run('list'), half[:8] + ' is incomplete')
    eq(r.ids(), [first])
    done = r.run('restore', 'latest', '--to', t.dir / 'files')
    says(done, half[:8] + ' is incomplete')
    eq(first[:8] in done.stdout, True)
    eq([b['id'] for b in r.json('prune', '--keep-last', '1')['kept']], [first, half])


@test
def a_full_target_loses_nothing(t):
    d = t.daemon()
    fill(d.mnt, 4, 50_000)
    t.image(size=8 << 20)
    r = Repository(t.dir / 'image/repo', d)
    first, old = r.backup(), contents(d.mnt)
    fill(d.mnt, 10, 1 << 20, seed=2)
    says(r.run('backup', status=1), 'no backup was made', 'No space left', 'repo prune')
    says(r.run('export', t.dir / 'image/stream', status=1), 'No space left')
    eq((r.ids(), os.listdir(r.path / 'tmp'), (t.dir / 'image/stream').exists()),
       ([first], [], False))
    at_least(r.json('prune')['bytes_freed'], 2 << 20, 'bytes freed')
    eq(r.restored('latest', t.dir / 'files'), old)

    large = Repository(t.dir / 'large', d)
    large.backup()
    says(large.run('restore', 'latest', '--to', t.dir / 'image/files', status=1), 'No space left')
    wanted = contents(d.mnt)
    for path, content in contents(t.dir / 'image/files').items():
        eq(content, wanted[path], path)


@test
def ctrl_c_leaves_nothing_half_done(t):
    d = t.daemon()
    fill(d.mnt, 20, 100_000)
    r = Repository(t.dir / 'repo', d)
    says(r.run('backup', status=1, prefix=signal_at('INT', 'renameat2', 3)),
         'no backup was made: interrupted')
    eq((r.ids(), os.listdir(r.path / 'tmp')), ([], []))
    at_least(r.json('backup')['chunks_reused'], 1, 'chunks of the interrupted backup')

    says(r.run('export', t.dir / 's', status=1, prefix=signal_at('INT', 'write', 2)), 'interrupted')
    r.run('export', t.dir / 's')
    copy = Repository(t.dir / 'copy')
    says(copy.run('import', t.dir / 's', status=1, prefix=signal_at('INT', 'renameat2', 3)),
         'interrupted')
    eq(copy.ids(), [])
    says(r.run('restore', 'latest', '--to', t.dir / 'files', status=1,
               prefix=signal_at('INT', 'pwrite64', 5)), 'interrupted')
    wanted = contents(d.mnt)
    for path, content in contents(t.dir / 'files').items():
        eq(content, wanted[path], path)


@test
def ctrl_c_ends_the_wait_for_a_pipe(t):
    d = t.daemon()
    fill(d.mnt, 1, 500_000)
    r = Repository(t.dir / 'repo', d)
    r.backup()
    os.mkfifo(t.dir / 'fifo')
    for command, target in ('export', '-'), ('export', t.dir / 'fifo'), ('import', t.dir / 'fifo'):
        with subprocess.Popen(r.argv(command, target), stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as process:
            wchan = Path(f'/proc/{process.pid}/wchan')
            wait_until(lambda: re.search('pipe|partner|fifo', wchan.read_text()), 60, 'it blocks')
            process.send_signal(signal.SIGTERM)
            eq((process.wait(60), b'nterrupted' in process.stderr.read()), (1, True))


@test
def a_block_device_is_overwritten_only_on_request(t):
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    made = r.backup()
    image = t.image(size=8 << 20)
    says(r.run('export', image.device, '--overwrite', status=1), 'busy')
    image.unmount()
    device = run('losetup', '--find', '--show', image.path).stdout.strip()
    try:
        says(r.run('export', device, status=1), 'not blank', '--overwrite')
        r.run('export', device, '--overwrite')
        copy = Repository(t.dir / 'copy')
        copy.run('import', device)
        eq(copy.ids(), [made])
    finally:
        run('losetup', '--detach', device)


@test
def import_gets_past_an_unreadable_block_and_a_cut_export(t):
    need_program('strace')
    d = t.daemon()
    fill(d.mnt, 12, 200_000)
    r = Repository(t.dir / 'repo', d)
    made = r.backup()
    for name in 'first', 'second':
        r.run('export', t.dir / name)
    copy = Repository(t.dir / 'copy')
    strace = ['strace', '-qq', '-o', '/dev/null', '-P', t.dir / 'first', '-e']
    says(copy.run('import', t.dir / 'first', status=1,
                  prefix=[*strace, 'inject=read:error=EIO:when=1+']), 'Input/output error')
    says(copy.run('import', t.dir / 'first', status=1,
                  prefix=[*strace, 'inject=read:error=EIO:when=3']), 'is damaged')
    wanted, got = contents(d.mnt), copy.restored(made, t.dir / 'files', status=1)
    at_least(len(got), len(wanted) - 5, 'paths')
    eq({path: wanted[path] for path in got}, got)

    first, second = (t.dir / 'first').read_bytes(), (t.dir / 'second').read_bytes()
    for cut in 20, BLOCK, BLOCK + 20, BLOCK + 1000, 2 * BLOCK - 3:
        (t.dir / 'joined').write_bytes(first[:cut] + second)
        copy = Repository(t.dir / f'copy{cut}')
        says(copy.run('import', t.dir / 'joined', '--sync-level', 'none', status=1), 'is damaged')
        eq(copy.ids(), [made], f'cut at {cut}')

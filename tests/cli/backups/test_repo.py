"""`coterie repo`: backups come back whole, cost what changed, and survive damage and pruning."""
import fcntl
import grp
import hashlib
import json
import os
import pwd
import random
import re
import shutil
import stat
import subprocess
import tarfile
from pathlib import Path

from compare_trees import compare
from harness import at_least, at_most, eq, group_options, test, volume
from repositories import Repository, contents, fill, flip, says
from test_archive import attributes, make_tree, run, same_tree, set_acl

group_options(__name__, labels=['asan-nightly'], long=True)

DATA = Path(__file__).resolve().parents[2] / 'data/repo'
BLOCK = 256 << 10
FILES = volume(2000, 100000)


def small(t, files=40, size=20_000):
    d = t.daemon()
    fill(d.mnt, files, size)
    return d, Repository(t.dir / 'repo', d)


@test
def everything_comes_back_without_a_daemon(t):
    d = t.daemon('one')
    make_tree(d.mnt)
    os.mknod(d.mnt / 'socket', stat.S_IFSOCK | 0o600)
    d.coterie('set', 'inodes_max=5000')
    d.coterie('log', '--append', 'before the backup')
    made = Repository(t.dir / 'new/repo', d).json('backup')
    r = Repository(t.dir / 'new/repo', init=False)
    eq(r.json('list'), [{key: made[key] for key in r.json('list')[0]}])

    image = t.image(size=64 << 20)  # ext4 has no room for the large attribute
    done = r.run('restore', 'latest', '--to', image.directory, status=1)
    says(done, '"/sparse": cannot set "trusted.large"', '1 path could not')
    target = t.daemon('target').mnt / 'files'
    r.run('restore', made['id'][:8], '--to', target)
    eq(compare(os.fsencode(d.mnt), os.fsencode(target))[1], [])
    wanted = attributes(d.mnt)
    for path, facts in attributes(target).items():
        eq((facts.get('xattrs'), facts.get('acl')),
           (wanted[path].get('xattrs'), wanted[path].get('acl')), path)
    at_most((target / 'sparse').stat().st_blocks, 200, 'blocks of a sparse file')

    two = t.daemon('two', start=False)
    r.run('restore', 'latest', '--db', two.db)
    eq(json.loads(run('check', two.db, '--json').stdout)['digest'], made['digest'])
    says(r.run('restore', 'latest', '--db', two.db, status=1), 'was not overwritten')
    two.start()
    same_tree(d.mnt, two.mnt)


@test
def chunks_are_private_zstd_files_named_by_their_hash(t):
    d = t.daemon()
    (d.mnt / 'text').write_text('a line of configuration\n' * 20_000)
    (t.dir / 'repo').mkdir(0o777)
    r = Repository(t.dir / 'repo', d)
    r.backup(preexec_fn=lambda: os.umask(0))
    at_most(r.size(), 5000, 'bytes for 480,000 of text')
    for chunk in r.chunks():
        data = subprocess.run(['zstd', '-dc', chunk], check=True, capture_output=True).stdout
        eq(hashlib.sha256(data).hexdigest(), chunk.name)
    eq({stat.S_IMODE(p.stat().st_mode) for p in [r.path, *r.path.rglob('*')]}, {0o600, 0o700})


@test(timeout=1200)
def a_backup_costs_what_changed(t):
    d = t.daemon()
    fill(d.mnt, FILES, 1500, directories=1)
    large = random.Random(2).randbytes(6 << 20)
    (d.mnt / 'large').write_bytes(large)
    r = Repository(t.dir / 'repo', d)
    r.backup()
    at_most(len(r.chunks()), FILES // 40 + 120, 'chunks: small files share them')

    def replace(path, content):
        (d.mnt / 'new').write_bytes(content)
        os.rename(d.mnt / 'new', path)
    middle = d.mnt / f'd0/file-1-{FILES // 2}'
    changes = [(lambda: None, 200_000), (lambda: middle.write_bytes(b'edited'), 1 << 20),
               (lambda: replace(middle, b'replaced'), 1 << 20),
               ((d.mnt / 'd0/file-1-0').unlink, 1 << 20),
               (lambda: replace(d.mnt / 'large', b'shifted' + large), 1 << 20)]
    for change, bound in changes:
        before = r.size()
        change()
        told = r.json('backup')
        eq(told['bytes_added'], r.size() - before)
        at_most(told['bytes_added'], bound, 'bytes added')
        t.note(f'{told["bytes_added"]} bytes added')
    eq(r.restored('latest', t.dir / 'files'), contents(d.mnt))


@test
def chosen_paths_and_existing_files(t):
    d, r = small(t, 8, 100)
    (d.mnt / 'd1').chmod(0o750)
    os.link(d.mnt / 'd0/file-1-0', d.mnt / 'd1/link')
    r.backup()
    target = t.dir / 'files'
    r.run('restore', 'latest', '--to', target, 'd1/link', '/d2/')
    eq(sorted(str(p.relative_to(target)) for p in target.rglob('*')),
       ['d1', 'd1/link', 'd2', 'd2/file-1-2', 'd2/file-1-6'])
    eq(stat.S_IMODE((target / 'd1').stat().st_mode), 0o750)
    says(r.run('restore', 'latest', '--to', t.dir / 'no', 'd1/none', status=1), 'has no "d1/none"')
    eq((t.dir / 'no').exists(), False)

    (target / 'd1/link').write_text('mine')
    before = contents(target)
    says(r.run('restore', 'latest', '--to', target, status=1), '"/d1/link"', '--overwrite')
    (t.dir / 'outside').mkdir()
    (target / 'd0').symlink_to(t.dir / 'outside')
    says(r.run('restore', 'latest', '--to', target, '--overwrite', status=1), 'another file type')
    (target / 'd0').unlink()
    eq((contents(target), os.listdir(t.dir / 'outside')), (before, []))
    set_acl(target / 'd2', 'u:999:rwx', 'd:u:999:rwx')
    r.run('restore', 'latest', '--to', target, '--overwrite')
    eq([os.listxattr(target / name) for name in ('d2', 'd2/file-1-2')], [[], []])
    eq(contents(target), contents(d.mnt))
    eq((target / 'd1/link').stat().st_nlink, 2)


@test
def diff_names_each_kind_of_change(t):
    d, r = small(t, 5, 10)
    first = r.backup()
    says(r.run('diff', status=1), 'no backup before')
    (d.mnt / 'd0/file-1-0').write_text('other')
    (d.mnt / 'd1/file-1-1').chmod(0o600)
    (d.mnt / 'd2/file-1-2').unlink()
    (d.mnt / 'd3/file-1-3').unlink()
    (d.mnt / 'd3/file-1-3').mkdir()
    (d.mnt / os.fsdecode(b'new\n\xff')).write_text('')
    second = r.backup()
    eq([(c['change'], c['path']) for c in r.json('diff', first, second)['changes']],
       [('content', '/d0/file-1-0'), ('metadata', '/d1/file-1-1'), ('removed', '/d2/file-1-2'),
        ('type', '/d3/file-1-3'), ('added', r'/new\x0a\xff')])
    eq(r.json('diff'), r.json('diff', first, second))
    lines = r.run('diff', second, first).stdout.splitlines()
    eq((len(lines), lines[2]), (6, '+ /d2/file-1-2'))


@test(timeout=600)
def every_bad_chunk_is_named_and_rewritten(t):
    d, r = small(t, 24)
    both = [r.backup(), r.backup()]
    wanted = {'/' + str(p.relative_to(d.mnt)): p.read_bytes() for p in d.mnt.glob('*/*')}
    kinds = set()
    for i, chunk in enumerate(r.chunks()):
        fault = ['missing', 'damaged', 'damaged'][i % 3]
        [chunk.unlink, lambda: flip(chunk), lambda: chunk.write_bytes(b'')][i % 3]()
        damage, = r.json('verify', status=1)['damaged']
        eq((damage['chunk'], damage['fault'], damage['backups'][:2]), (chunk.name, fault, both))

        target = t.dir / f'files{i}'
        done = r.run('restore', 'latest', '--to', target, status=1 if damage['paths'] else 0)
        got = {'/' + str(p.relative_to(target)): p.read_bytes()
               for p in target.rglob('*') if p.is_file()}
        if (target / 'lost+found').exists():
            kinds.add('names')
            eq(sorted(got.values()), sorted(wanted.values()))
        else:
            kinds.add('files' if damage['paths'] else 'settings')
            eq(got, {path: data for path, data in wanted.items() if path not in damage['paths']})
        if damage['paths']:
            says(done, chunk.name, both[0][:8], *damage['paths'])
        says(r.run('restore', 'latest', '--db', t.dir / 'x.db', status=1), chunk.name, '--to')
        eq(list(t.dir.glob('x.db*')), [])

        told = r.json('backup')
        eq((told['chunks_added'], told['chunks_repaired']), (1, int(fault == 'damaged')))
        eq(r.json('verify')['damaged'], [])
    eq(kinds, {'names', 'files', 'settings'})


@test
def verify_reads_each_chunk_once_in_the_order_asked(t):
    d, r = small(t, 16, 1 << 20)
    r.backup()
    for chunk in r.chunks()[::2]:  # new inodes, so that the two orders differ
        shutil.copy(chunk, t.dir / 'copy')
        os.rename(t.dir / 'copy', chunk)
    read = {}
    for order in 'index', 'inode', 'auto':
        done = r.run('verify', '--order', order, '--verbose', '--json')
        told = json.loads(done.stdout)
        read[order] = [r.path / line for line in done.stderr.splitlines()]
        eq(sorted(read[order]), r.chunks())
        eq(told['sampled'] > 0, order == 'auto')
        at_most(told['sort_bytes'] / told['chunks'], 16, 'bytes per chunk for sorting')
    eq(read['inode'], sorted(r.chunks(), key=lambda chunk: chunk.stat().st_ino))
    eq(read['inode'] == read['index'], False)


def on_host(name):
    return ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name]


@test
def prune_keeps_each_hosts_backups_and_frees_the_rest(t):
    d, r = small(t, 4, 200_000)
    other = r.backup(prefix=on_host('other'))
    ids = []
    for seed in 2, 3, 4:
        shutil.rmtree(d.mnt / 'd0')
        fill(d.mnt, 1, 500_000, seed)
        ids.append(r.backup('--sync-level', 'none'))
    before = r.size()
    eq(r.json('prune', '--dry-run')['removed'], [])
    planned = r.json('prune', '--keep-last', '1', '--keep-monthly=1', '--dry-run')
    eq((r.size(), r.ids()), (before, [other, *ids]))
    told = r.json('prune', '--keep-last', '1', '--keep-monthly=1')
    eq({**planned, 'dry_run': False}, told)
    eq([(b['id'], b['rules']) for b in told['kept']],
       [(other, ['last', 'monthly']), (ids[2], ['last', 'monthly'])])
    eq(before - r.size(), told['bytes_freed'])
    at_least(told['bytes_freed'], 900_000, 'bytes freed')
    eq([b['synced'] for b in r.json('list')], [True, True])
    eq(r.json('verify')['chunks'], len(r.chunks()))
    eq(r.restored('latest', t.dir / 'files'), contents(d.mnt))


@test
def prune_and_backup_wait_for_each_other(t):
    d, r = small(t)
    r.backup()
    for held, waiter in (fcntl.LOCK_SH, 'prune'), (fcntl.LOCK_EX, 'backup'):
        with open(r.path / 'lock') as lock:
            fcntl.flock(lock, held)
            process = subprocess.Popen(r.argv(waiter), stderr=subprocess.PIPE, text=True,
                                       stdout=subprocess.DEVNULL)
            eq('waiting' in process.stderr.readline(), True)
        eq(process.wait(), 0)

    second = Repository(r.path, t.daemon('second'), init=False)
    for seed in range(2, 6):  # two nodes write the same chunks while old ones are removed
        for daemon in d, second.daemon:
            shutil.rmtree(daemon.mnt / 'd0', ignore_errors=True)
            fill(daemon.mnt, 1, 1 << 20, seed)
        running = [subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                   for argv in (r.argv('backup'), r.argv('prune', '--keep-last', '1'),
                                second.argv('backup'))]
        eq([process.wait() for process in running], [0, 0, 0])
        eq(r.json('verify')['damaged'], [])


@test
def prune_does_not_prefer_a_backup_that_lacks_a_chunk(t):
    d, r = small(t, 2, 1000)
    for level, spoil in ('filesystem', os.unlink), ('none', os.unlink), ('file', flip):
        good, before = r.backup(), set(r.chunks())
        fill(d.mnt, 2, 1000, seed=len(before))
        bad = r.backup('--sync-level', level)
        spoil((set(r.chunks()) - before).pop())
        eq([(b['id'], b['whole']) for b in r.json('prune', '--keep-last', '1')['kept']],
           [(good, True), (bad, False)])
        (d.mnt / level).write_text('')
    r.backup()
    eq(r.json('prune', '--keep-last', '100')['removed'], [])
    os.rename(r.path / 'backups', t.dir / 'elsewhere')
    for command in 'verify', 'prune':
        says(r.run(command, status=1), 'lacks its directory')


@test
def root_keeps_a_users_repository_readable(t):
    d, r = small(t, 2, 1000)
    subprocess.run(['chown', '-R', '1234', r.path], check=True)
    r.backup()
    eq({path.stat().st_uid for path in r.path.rglob('*')}, {1234})


@test
def a_damaged_index_stops_prune(t):
    d, r = small(t)
    first = r.backup()
    (d.mnt / 'd0/file-1-0').unlink()
    second = r.backup()
    r.run('export', t.dir / 'stream')
    flip(r.path / f'backups/{first}.index')
    before = r.size()
    for command in ['list'], ['verify'], ['prune', '--keep-last', '1'], ['diff', first, second]:
        says(r.run(*command, status=1), f'index of backup {first[:8]} is damaged')
    eq(r.size(), before)
    says(r.run('restore', 'latest', '--to', t.dir / 'files', status=1), 'may be the latest')
    eq(r.restored(second, t.dir / 'files'), contents(d.mnt))
    r.run('import', t.dir / 'stream')
    eq(r.ids(), [first, second])


def three_backups(t, last=200_000):
    d, r = small(t, 4, 150_000)
    ids, trees = [], []
    for seed in 2, 3, 4:
        fill(d.mnt, 2, last if seed == 4 else 200_000, seed)
        ids.append(r.backup())
        trees.append(contents(d.mnt))
    return r, ids, trees


@test
def export_and_import_through_a_pipe(t):
    r, ids, trees = three_backups(t)
    copy = Repository(t.dir / 'copy')
    for present in 0, 3:
        exporter = subprocess.Popen(r.argv('export', '-'), stdout=subprocess.PIPE)
        told = json.loads(subprocess.check_output(copy.argv('import', '-', '--json'),
                                                  stdin=exporter.stdout))
        eq((exporter.wait(), told['backups'], told['present']), (0, 3, present))
    eq(copy.json('list'), r.json('list'))
    eq(copy.restored(ids[1], t.dir / 'files'), trees[1])


@test(timeout=600)
def a_cut_stream_gives_every_complete_backup(t):
    r, ids, trees = three_backups(t)
    r.run('export', t.dir / 'stream')
    stream = (t.dir / 'stream').read_bytes()
    eq((len(stream) % BLOCK, stat.S_IMODE((t.dir / 'stream').stat().st_mode)), (0, 0o600))
    indexes = [(r.path / f'backups/{name}.index').read_bytes() for name in ids]
    ends = [stream.index(index[-20:], stream.index(index[:30])) + 20 for index in indexes]
    for n, cut in enumerate([100, BLOCK, *ends, *(end - 1 for end in ends)]):
        (t.dir / 'cut').write_bytes(stream[:cut])
        copy = Repository(t.dir / f'copy{n}')
        says(copy.run('import', t.dir / 'cut', status=1), 'is truncated')
        complete = sum(end <= cut for end in ends)
        eq(copy.ids(), ids[:complete], f'cut at {cut}')
        if complete:
            eq(copy.restored('latest', t.dir / f'files{n}'), trees[complete - 1])


@test
def a_damaged_block_costs_only_its_chunks(t):
    r, ids, trees = three_backups(t, last=350_000)  # so that its index is in a later block
    r.run('export', t.dir / 'stream')
    flip(t.dir / 'stream', 6 * BLOCK + 20)  # a header, among the last backup's chunks
    copy = Repository(t.dir / 'copy')
    says(copy.run('import', t.dir / 'stream', status=1), 'is damaged', '/d1/file-4-1')
    eq(copy.ids(), ids[:2])
    partial = copy.restored(ids[2], t.dir / 'files', status=1)
    at_least(len(partial), len(trees[2]) - 3, 'paths')
    eq({path: trees[2][path] for path in partial}, partial)


@test
def shifted_and_joined_streams_are_read(t):
    r, ids, _ = three_backups(t)
    r.run('export', t.dir / 'stream')
    stream = (t.dir / 'stream').read_bytes()
    other = Repository(t.dir / 'other', r.daemon)
    fourth = other.backup()
    other.run('export', t.dir / 'second')
    cases = [(stream + (t.dir / 'second').read_bytes(), 0, [*ids, fourth]),
             (stream[:1000] + stream[5096:], 1, ids),
             (bytes(2 * BLOCK) + stream[2 * BLOCK:], 1, ids)]
    for n, (data, status, wanted) in enumerate(cases):
        (t.dir / 'input').write_bytes(data)
        copy = Repository(t.dir / f'copy{n}')
        if status:  # it has the chunks that the stream has lost
            shutil.copytree(r.path / 'chunks', copy.path / 'chunks', dirs_exist_ok=True)
        done = copy.run('import', t.dir / 'input', status=status)
        eq((copy.ids(), 'is damaged' in done.stderr), (wanted, bool(status)))


@test
def a_stream_benchmark_reports_rates(t):
    done = run('bench', 'stream', t.dir / 'target', '--max-bytes', '40M', '--commit-bytes', '8M',
               '--interval', '1ms', '--json')
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    eq((lines[0]['kind'], lines[-1]['kind'], lines[-1]['commits']), ('interval', 'total', 6))
    eq(set(lines[0]), {'kind', 'seconds', 'bytes', 'mb_per_second', 'average_mb_per_second',
                       'commits'})
    eq((t.dir / 'target').exists(), False)
    stream = run('bench', 'stream', '-', '--max-bytes', '8M').stdout
    at_least(len(subprocess.check_output(['zstd', '-c'], input=stream)), 8 << 20, 'random bytes')


@test(needs_fuse=False)
def the_golden_repository_and_stream_are_read(t):
    with tarfile.open(DATA / 'repository-1.tar') as tar:
        tar.extractall(t.dir)
    (t.dir / 'stream').write_bytes(subprocess.check_output(['zstd', '-dc', DATA / 'stream-1.zst']))
    imported = Repository(t.dir / 'imported')
    imported.run('import', t.dir / 'stream')
    listed = json.loads((DATA / 'list-1.json').read_text())
    for n, r in enumerate([Repository(t.dir / 'repository', init=False), imported]):
        eq([{key: b[key] for key in listed[0]} for b in r.json('list')], listed)
        eq(r.json('verify')['damaged'], [])
        for backup in listed:
            database = t.dir / f'{n}-{backup["id"]}.db'
            r.run('restore', backup['id'], '--db', database)
            eq(json.loads(run('check', database, '--json').stdout)['digest'], backup['digest'])
        r.run('restore', 'latest', '--to', t.dir / f'files{n}')
        eq((t.dir / f'files{n}/app/app.conf').read_text(), 'port = 8080\n')


@test
def bad_input_gets_one_line_and_changes_nothing(t):
    d, r = small(t, 2, 10)
    says(r.run('restore', 'latest', '--to', t.dir / 'x', status=1), 'has no backup')
    r.backup()
    (t.dir / 'other').mkdir()
    (t.dir / 'other/file').write_text('x' * 100)
    other = Repository(t.dir / 'other', d, init=False)
    newer = Repository(t.dir / 'newer', d)
    (newer.path / 'coterie-repository').write_text('2\n')
    missing = Repository(t.dir / 'missing', d, init=False)
    cases = [
        (r, ['init'], 1, 'is already a repository'), (other, ['init'], 1, 'is not empty'),
        (other, ['backup'], 1, 'is not a Coterie repository'), (missing, ['list'], 1, 'is mounted'),
        (newer, ['backup'], 1, 'newer format 2'), (newer, ['prune'], 1, 'newer format 2'),
        (Repository(r.path, init=False), ['backup'], 3, '/nonexistent'),
        (r, ['restore', 'zz', '--to', t.dir / 'x'], 1, 'no backup "zz"'),
        (r, ['restore', 'latest'], 2, 'either --to or --db'), (r, ['restore'], 2, 'ID is missing'),
        (r, ['restore', 'latest', '--db', t.dir / 'x', 'd0'], 2, 'whole tree'),
        (r, ['prune', '--keep-last', '0'], 2, '1 or more'), (r, ['prune', '--keep'], 2, 'unknown'),
        (r, ['prune', '--keep-daily'], 2, 'needs a value'), (r, ['list', 'x'], 2, 'unexpected'),
        (r, ['prune', '--dry-run=no', '--keep-last=1'], 2, 'takes no value'),
        (r, ['backup', '--sync-level', 'all'], 2, 'none, filesystem, file'),
        (r, ['restore', 'latest', '--to', '--overwrite'], 2, '--to needs a value'),
        (Repository(d.mnt / 'a/b', init=False), ['init'], 1, 'inside a Coterie tree'),
        (r, ['verfy'], 2, 'did you mean "verify"'),
        (r, ['export', t.dir / 'other/file'], 1, 'already exists'),
        (r, ['export', '/dev/full'], 1, 'No space left'),
        (r, ['import', t.dir / 'other/file'], 1, 'is not a stream'),
    ]
    before = [contents(x.path) for x in (r, other, newer)]
    for repository, words, status, text in cases:
        done = repository.run(*words, status=status)
        says(done, text)
        eq((done.stdout, len(done.stderr.splitlines())), ('', 1), str(words))
    eq([contents(x.path) for x in (r, other, newer)], before)
    eq([p.exists() for p in (t.dir / 'x', missing.path)], [False, False])


@test
def json_keys_are_in_the_manual(t):
    d, r = small(t, 2, 10)
    r.backup()
    (d.mnt / 'new').write_text('')
    outputs = [r.json(*words) for words in (
        ['backup'], ['list'], ['diff'], ['restore', 'latest', '--to', t.dir / 'x'],
        ['restore', 'latest', '--db', t.dir / 'x.db'], ['prune'], ['export', t.dir / 's'],
        ['import', t.dir / 's'])]
    r.chunks()[0].unlink()
    outputs += [r.json('verify', status=1), Repository(t.dir / 'y', init=False).json('init')]
    page = (DATA.parents[2] / 'docs/man/coterie.1.in').read_text()
    section = page[page.index('.Sh JSON'):].split('.It Ic repo\n')[1].split('.It Ic')[0]
    eq(set(re.findall(r'"(\w+)":', json.dumps(outputs))) - set(re.findall(r'\w+', section)), set())


# Small changes cost little: a backup names slices of older chunks, within bounds.
STEP_FILES, STEP_SIZE = 1000, 2000


def first_backup(t):
    d = t.daemon()
    fill(d.mnt, STEP_FILES, STEP_SIZE)
    r = Repository(t.dir / 'repo', d)
    return d, r, r.json('backup')


def edit(paths, rng):
    """Inserts a line somewhere."""
    for path in paths:
        data = path.read_bytes()
        at = rng.randrange(len(data) + 1)
        path.write_bytes(data[:at] + b'option = %d\n' % rng.getrandbits(30) + data[at:])


def some(d, rng, count):
    return rng.sample(sorted(d.mnt.glob('*/*')), count)


def is_whole(t, r, made):
    """The database is checked against the digest of the whole state."""
    database = t.dir / f'{r.path.name}-{made["id"]}.db'
    r.run('restore', made['id'], '--db', database)
    eq(json.loads(run('check', database, '--json').stdout)['digest'], made['digest'])


@test
def scattered_edits_cost_their_files_and_need_no_other_backup(t):
    d, r, first = first_backup(t)
    rng = random.Random(1)
    edit(some(d, rng, 20), rng)
    made = r.json('backup', '--sync-level', 'file')
    at_most(made['bytes_added'], 250_000, 'bytes for 20 files; their chunks have over 1,000,000')
    eq(r.json('backup')['chunks_added'], 0)
    r.run('forget', first['id'])
    r.run('prune')
    r.run('export', t.dir / 'stream')
    copy = Repository(t.dir / 'copy')
    copy.run('import', t.dir / 'stream')
    for each in r, copy:
        eq(each.json('verify')['damaged'], [])
        eq(each.restored(made['id'], t.dir / f'{each.path.name}-files'), contents(d.mnt))
        is_whole(t, each, made)


@test
def unused_bytes_and_slices_stay_bounded(t):
    d, r, first = first_backup(t)
    rng = random.Random(2)
    fresh = r.size()
    for step in range(15):
        edit(some(d, rng, 40), rng)
        holes, gone, cut = some(d, rng, 3)
        with open(holes, 'r+b') as file:
            file.seek(100_000)
            file.write(b'behind a hole')
        gone.rename(gone.with_name(f'moved-{step}'))
        cut.write_bytes(cut.read_bytes()[:500])
        made = r.json('backup')
        r.run('prune', '--keep-last', 1)
        at_most(r.size(), 1.5 * first['bytes_added'] * made['bytes'] / first['bytes'], 'bytes')
        at_most((r.path / f'backups/{made["id"]}.index').stat().st_size, 12_000, 'index')
        if step % 5 == 4:
            is_whole(t, r, made)
    for i in range(STEP_FILES):  # long runs stay, so that slices would do
        if i % 50 >= 25:
            (d.mnt / f'd{i % 4}/file-1-{i}').unlink(missing_ok=True)
    made = r.json('backup')
    r.run('prune', '--keep-last', 1)
    at_most(r.size(), 1.5 * fresh * made['bytes'] / first['bytes'], 'bytes after deletions')
    eq(r.restored('latest', t.dir / 'files'), contents(d.mnt))


@test
def a_bad_chunk_is_named_and_never_reused(t):
    d, r, _ = first_backup(t)
    rng = random.Random(3)
    large = max(r.chunks(), key=lambda path: path.stat().st_size)
    before = set(r.chunks())
    edited = some(d, rng, 20)
    edit(edited, rng)
    r.backup()
    pack = max(set(r.chunks()) - before, key=lambda path: path.stat().st_size)
    flip(pack)
    done = r.run('restore', 'latest', '--to', t.dir / 'part', status=1)
    says(done, pack.name[:8])
    part, whole = contents(t.dir / 'part'), contents(d.mnt)
    at_least(len(whole) - len(part), 1, 'lost files')
    eq([path for path in part if part[path] != whole[path]], [])
    r.backup()
    eq(r.json('verify')['damaged'], [])

    flip(large)
    r.chunks()[0].unlink()
    edit(some(d, rng, 40), rng)
    is_whole(t, r, r.json('backup'))


@test(needs_fuse=False)
def the_golden_index_with_owners_and_slices_is_read(t):
    """Its machine had the user daemon as 4242, and the group bin as 4243."""
    with tarfile.open(DATA / 'repository-2-slices.tar') as tar:
        tar.extractall(t.dir)
    r = Repository(t.dir / 'repository', init=False)
    listed = json.loads((DATA / 'list-2-slices.json').read_text())
    eq([{key: b[key] for key in listed[0]} for b in r.json('list')], listed)
    eq(r.json('verify')['damaged'], [])
    is_whole(t, r, listed[0])
    for option, owner in ('--numeric-owner', (4242, 4243)), (
            '--owner-names', (pwd.getpwnam('daemon').pw_uid, grp.getgrnam('bin').gr_gid)):
        r.run('restore', 'latest', '--to', t.dir / option[2:], option)
        path = t.dir / option[2:] / 'f100'
        eq((path.read_text(), path.stat().st_uid, path.stat().st_gid), ('port = 8081\n', *owner))
        eq((path.parent / 'f101').read_text(), 'port = 101\n' * 10)

"""Import and export of pmxcfs databases. The samples are what a real pmxcfs made of an invented
cluster, and the manifest is what its mount showed."""
import contextlib
import gzip
import hashlib
import json
import os
import shutil
import sqlite3
import stat
import subprocess
import tarfile
import threading
from errno import EACCES, EEXIST, EPERM
from pathlib import Path

from daemon import BIN
from harness import eq, fails, group_options, test

group_options(__name__, labels=['asan-nightly'])

SAMPLES = Path(__file__).resolve().parents[2] / 'data/pmxcfs/databases.tar.xz'
WWW_DATA = 33
DIR, FILE = 4, 8
ODD_NAMES = [b"it's", b'a\nb', b'c\rd\n\\n', b'\xff\xfe', b'123', b'\x01x\ty', b'q"\\;--',
             b'__version__', b'x' * 255]


def samples(t):
    with tarfile.open(SAMPLES) as archive:
        archive.extractall(t.dir / 'samples')
    return t.dir / 'samples'


def coterie(*argv, **kw):
    return subprocess.run([BIN / 'coterie', *argv], capture_output=True, text=True, **kw)


def imported(t, source, name='d', *options):
    d = t.daemon(name, start=False)
    d.coterie('import', 'pmxcfs', source, '--db', d.db, *options)
    eq(d.check().returncode, 0)
    return d.start()


def listing(mount):
    """By path: mode, owner, group, mtime, and a file's hash."""
    top, found = os.fsencode(mount), {}
    for directory, dirs, files in os.walk(top):
        dirs[:] = [name for name in dirs if name != b'.coterie']
        for path in [directory] + [os.path.join(directory, name) for name in files]:
            s = os.lstat(path)
            eq((int(s.st_atime), int(s.st_ctime)), (int(s.st_mtime),) * 2, path)
            digest = None
            if stat.S_ISREG(s.st_mode):
                digest = hashlib.sha256(Path(os.fsdecode(path)).read_bytes()).hexdigest()
            found[path[len(top):] or b'/'] = (stat.S_IMODE(s.st_mode), s.st_uid, s.st_gid,
                                              s.st_mtime, digest)
    return found


def snapshot(directory):
    return {p: (p.stat().st_mtime_ns, p.stat().st_ctime_ns, p.is_file() and p.read_bytes())
            for p in [directory, *directory.rglob('*')]}


@contextlib.contextmanager
def opened(path):
    db = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    db.text_factory = bytes
    with contextlib.closing(db):
        yield db


def add_row(db, inode, parent, kind, name, data=None, mtime=1000):
    db.execute('INSERT INTO tree VALUES (?, ?, ?, 1, ?, ?, CAST(? AS TEXT), ?)',
               (inode, parent, inode, mtime, kind, name, data))


def by_path(path):
    """The rows of a pmxcfs database: type, mtime, data, and the writer of a lock."""
    with opened(path) as db:
        rows = {row[0]: row for row in db.execute('SELECT * FROM tree')}

    def path_of(inode):
        return path_of(rows[inode][1]) + b'/' + rows[inode][6] if inode else b''
    return {path_of(i): (r[5], r[4], r[7] or b'', path_of(r[1]) == b'/priv/lock' and r[3])
            for i, r in rows.items() if i}


def assert_refused(t, source, *causes):
    target = t.dir / 'target'
    target.mkdir(exist_ok=True)
    done = coterie('import', 'pmxcfs', source, '--db', target / 'tree.db', cwd=target)
    eq((done.returncode, done.stdout, os.listdir(target)), (1, '', []), done.stderr)
    for cause in causes:
        eq(cause in done.stderr, True, '%r in %r' % (cause, done.stderr))


@test
def every_form_gives_what_pmxcfs_showed(t):
    s = samples(t)
    wanted = {}
    for entry in map(json.loads, (s / 'manifest.jsonl').read_text().splitlines()):
        eq((entry['owner'], entry['group']), ('root', 'www-data'))
        if not entry['virtual']:
            wanted[entry['path'].encode()] = (int(entry['mode'], 8), 0, WWW_DATA, entry['mtime'],
                                              entry['sha256'])
    (s / 'plain.sql').write_bytes(gzip.decompress((s / 'config.sql.gz').read_bytes()))
    (s / 'link').symlink_to('wal/config.db')
    before = snapshot(s)
    for i, source in enumerate(('config.db', 'wal/config.db', 'link', 'config.sql.gz',
                                'plain.sql')):
        d = imported(t, s / source, 'd%d' % i)
        eq(listing(d.mnt), wanted, source)
        eq([name for name in os.listdir(d.db.parent) if not name.startswith('tree.db')], [])
    eq(snapshot(s), before, 'the sources and their directories')
    shutil.copy(s / 'wal/config.db', t.dir / 'no-wal.db')
    eq(listing(imported(t, t.dir / 'no-wal.db').mnt) != wanted, True, 'the log matters')


@test
def an_imported_tree_keeps_the_rules(t):
    s = samples(t)
    d = imported(t, s / 'config.db')
    os.chdir(d.mnt)
    for path, mode in (('priv/new', 0o600), ('nodes/birch/priv/new', 0o600), ('privx', 0o640),
                       ('notes/100.start', 0o740), ('priv/vps.premount', 0o700),
                       ('0.stop', 0o640), ('99999999999.umount', 0o740)):
        Path(path).touch(0o644)
        eq((path, os.stat(path).st_mode & 0o7777, os.stat(path).st_gid), (path, mode, WWW_DATA))
    os.chmod('notes/100.start', 0o640)
    fails(EPERM, os.chmod, 'privx', 0o644)
    fails(EPERM, os.symlink, 'a', 'b')
    fails(EEXIST, Path('nodes/birch/lxc/100.conf').touch)
    os.mkdir('nodes/birch/lxc/100.conf')  # no guest, and neither are these:
    for node in 'a_b', 'a-':
        os.makedirs('nodes/%s/lxc' % node)
        Path('nodes/%s/lxc/100.conf' % node).touch()
    os.rename('nodes/alder/qemu-server/100.conf', 'nodes/cedar/qemu-server/100.conf')
    later = (2 ** 32 - 1,) * 2
    os.utime('priv/lock/ha_agent_alder_lock', later)  # node 1 held it
    fails(EACCES, os.utime, 'priv/lock/ha_agent_birch_lock', later)
    fails(EACCES, os.utime, 'priv/lock/ha_agent_birch_lock', (0, 0))
    bare = imported(t, s / 'config.db', 'bare', '--no-rules')
    eq((bare.coterie('rule', 'list').stdout, (bare.mnt / 'priv').stat().st_mode & 0o777),
       ('', 0o700))


@test
def names_and_times_survive_both_ways(t):
    source = samples(t) / 'config.db'
    with opened(source) as db:
        for i, name in enumerate(ODD_NAMES):
            add_row(db, 2 ** 40 + i, 0, FILE, name, name + b'\0', mtime=(0, 2 ** 32 - 1)[i % 2])
        add_row(db, 5000, 339, FILE, b'in a lock', 'text, as after editing by hand', mtime=2 ** 31)
        db.execute('CREATE INDEX extra ON tree (parent)')
        db.execute('ANALYZE')
    dump = subprocess.run(['sqlite3', source, '.dump'], check=True, capture_output=True).stdout
    (t.dir / 'dump.sql.gz').write_bytes(gzip.compress(dump, 1))
    old = b"replace('a\\nb','\\n',char(10))"
    new = b"unistr('a\\u000ab')"  # as SQLite 3.50 writes it
    eq(old in dump or new in dump, True)
    (t.dir / 'new.sql').write_bytes(dump.replace(old, new))
    for i, form in enumerate((source, t.dir / 'dump.sql.gz', t.dir / 'new.sql')):
        d = imported(t, form, 'd%d' % i)
        found = listing(d.mnt)
        eq([found[b'/' + name][4] for name in ODD_NAMES],
           [hashlib.sha256(name + b'\0').hexdigest() for name in ODD_NAMES])
        d.coterie('export', 'pmxcfs', d.base / 'out.db')
        eq(by_path(d.base / 'out.db'), by_path(source))


@test(needs_fuse=False)
def a_database_that_is_being_written_is_read_at_one_moment(t):
    source = samples(t) / 'config.db'
    stop = threading.Event()

    def write(db):
        while not stop.wait(0.001):  # always exactly one of two files
            db.executescript("BEGIN; DELETE FROM tree WHERE inode >= 9000;"
                             "INSERT INTO tree VALUES (9000 + abs(random() % 9000), 0, 1, 1, 1, 8,"
                             " 'moving', zeroblob(5000)); COMMIT")
    with opened(source) as db:
        db.executescript('PRAGMA synchronous = OFF; PRAGMA wal_autocheckpoint = 300')
        add_row(db, 9000, 0, FILE, b'moving', bytes(5000))
        writer = threading.Thread(target=write, args=(db,))
        writer.start()
        try:
            runs = [coterie('import', 'pmxcfs', source, '--db', t.dir / ('%d.db' % i), '--json')
                    for i in range(5)]
        finally:
            stop.set()
            writer.join()
        runs.append(coterie('import', 'pmxcfs', source, '--db', t.dir / 'idle.db', '--json'))
    eq(runs[-1].returncode, 0, runs[-1].stderr)
    for done in runs:
        if 'it keeps changing' not in done.stderr:
            eq(done.stdout, runs[-1].stdout, done.stderr)
    eq(json.loads(runs[-1].stdout), {'files': 94, 'directories': 33, 'bytes': 1088842})


@test(needs_fuse=False)
def faulty_rows_are_named(t):
    source = samples(t) / 'config.db'
    shutil.copy(source, t.dir / 'guests.db')
    with opened(source) as db:
        for row in ((900, 777, FILE, b'lost'), (901, 2, FILE, b'under a file'),
                    (902, 903, DIR, b'loop'), (903, 902, DIR, b'pool'), (904, 904, DIR, b'self'),
                    (905, 0, DIR, b'user.cfg'), (906, 0, 10, b'link'), (907, 17, FILE, b'y' * 256),
                    (908, 0, FILE, b'a/b'), (909, 0, FILE, b''), (910, 0, DIR, b'.coterie'),
                    (911, 0, FILE, b'a\0b'), (912, 0, DIR, b'..')):
            add_row(db, *row)
    assert_refused(t, source, '14 problems',
                   '"lost" (inode 900, parent 777) is orphaned: its parent does not exist',
                   '(inode 901, parent 2) is orphaned: its parent is not a directory',
                   '"loop" (inode 902, parent 903) is orphaned', '"self" (inode 904',
                   '"/user.cfg" (inode 905, parent 0) is a duplicate', 'neither 4',
                   '"/nodes/yyy', 'more than 255 bytes', 'invalid name', 'Coterie reserves')
    with opened(t.dir / 'guests.db') as db:
        add_row(db, 900, 20, FILE, b'101.conf')
    assert_refused(t, t.dir / 'guests.db', '"/nodes/alder/lxc/101.conf" is a duplicate',
                   '"/nodes/birch/qemu-server/101.conf" is a duplicate')


@test(needs_fuse=False)
def other_files_and_cut_files_are_named(t):
    s = samples(t)
    packed = (s / 'config.sql.gz').read_bytes()
    text = gzip.decompress(packed)
    lines = text.splitlines(keepends=True)
    for content, cause in ((packed[:len(packed) // 2], 'truncated'), (packed[:-4], 'truncated'),
                           (packed[:-8] + bytes(8), 'it is damaged: incorrect data check'),
                           (gzip.compress(text[:5000]), 'truncated in the middle of a statement'),
                           (b''.join(lines[:-1]), 'does not end with COMMIT'),
                           (b''.join(lines[:1]), 'does not end with COMMIT'),
                           (b''.join(lines[:-1]) + b'ROLLBACK; -- due to errors\n', 'damaged'),
                           (b''.join(lines[:5] + lines[4:]), 'line 6: duplicate row'),
                           (b'BEGIN; CREATE TABLE t(a); COMMIT;', 'no table named tree'),
                           (b'', 'is empty'), (b'hello\n', 'must be'), (bytes(100), 'must be'),
                           ((s / 'config.db').read_bytes()[:50000], 'damaged or truncated')):
        (t.dir / 'bad').write_bytes(content)
        assert_refused(t, t.dir / 'bad', cause)
    for i, schema in enumerate(('TABLE users (name)', 'TABLE tree (species, height)',
                                'VIEW tree AS SELECT 1')):
        with opened(t.dir / str(i)) as db:
            db.execute('CREATE ' + schema)
        assert_refused(t, t.dir / str(i), 'not a pmxcfs database')
    assert_refused(t, t.dir / 'none', 'No such file')
    assert_refused(t, s, 'Is a directory')
    eq(coterie('import', 'pmxcfs', s / 'config.db', '--db', t.dir / 'own.db').returncode, 0)
    assert_refused(t, t.dir / 'own.db', 'not a pmxcfs database')
    before = snapshot(t.dir)
    for target in t.dir / 'own.db', s / 'config.db':
        done = coterie('import', 'pmxcfs', s / 'config.db', '--db', target)
        eq((done.returncode, '%s already exists' % target in done.stderr), (1, True))
    done = coterie('import', 'pmxcfs', s / 'config.sql.gz', '--db', t.dir / 'no/such.db')
    eq((done.returncode, snapshot(t.dir)), (1, before))


@test(needs_fuse=False)
def a_dump_can_touch_no_other_file(t):
    s = samples(t)
    head = b''.join(gzip.decompress((s / 'config.sql.gz').read_bytes()).splitlines(True)[:5])
    before = snapshot(s)
    for statement in ("ATTACH '{s}/new.db' AS x; CREATE TABLE x.t(a)",
                      "ATTACH '{s}/config.db' AS x; DELETE FROM x.tree", "VACUUM INTO '{s}/new.db'",
                      "PRAGMA temp_store_directory = '{s}'", "SELECT writefile('{s}/new', 'x')",
                      "INSERT INTO tree VALUES (9, 0, 1, 1, 1, 8, 'f', readfile('{s}/config.db'))",
                      "INSERT INTO tree VALUES (9, 0, 1, 1, 1, 8, 'f', load_extension('{s}/x'))",
                      "CREATE VIRTUAL TABLE v USING csv(filename='{s}/manifest.jsonl')",
                      'CREATE TRIGGER g AFTER INSERT ON tree BEGIN DELETE FROM tree; END',
                      'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT * FROM n',
                      "INSERT INTO tree SELECT 9, 0, 1, 1, 1, 8, 'f', NULL",
                      '\n.output {s}/new\n', '\n.shell touch {s}/new\n'):
        (t.dir / 'bad').write_bytes(head + b'COMMIT; %s; BEGIN; COMMIT;'
                                    % statement.format(s=s).encode())
        assert_refused(t, t.dir / 'bad', 'line ')
    eq(snapshot(s), before)


@test
def an_export_is_a_pmxcfs_database(t):
    s = samples(t)
    d = imported(t, s / 'config.db')
    os.mkdir(d.mnt / 'priv/lock/new')
    (d.mnt / 'nodes/birch/lxc/500.conf').write_text('new')
    d.coterie('backup', t.dir / 'backup')
    d.coterie('export', 'pmxcfs', t.dir / 'live.db')
    eq(coterie('export', 'pmxcfs', t.dir / 'saved.db', '--from', t.dir / 'backup').returncode, 0)
    rows = by_path(t.dir / 'live.db')
    eq(by_path(t.dir / 'saved.db'), rows)
    eq((rows[b'/nodes/birch/lxc/500.conf'][2], rows[b'/priv/lock/new'][3]), (b'new', 1))
    eq((t.dir / 'live.db').stat().st_mode & 0o777, 0o600)
    with opened(t.dir / 'live.db') as db, opened(s / 'config.db') as real:
        for query in ('PRAGMA table_info(tree)', 'PRAGMA integrity_check',
                      'SELECT parent, type, name, data FROM tree WHERE inode = 0',
                      'SELECT DISTINCT typeof(name) FROM tree',
                      'SELECT count(*) FROM tree WHERE version < inode OR version >'
                      ' (SELECT version FROM tree WHERE inode = 0)'):
            eq(db.execute(query).fetchall(), real.execute(query).fetchall(), query)
    (t.dir / 'stale.db-wal').touch()
    for name in 'live.db', 'stale.db':
        done = d.coterie('export', 'pmxcfs', t.dir / name, check=False)
        eq((done.returncode, 'was not overwritten' in done.stderr), (1, True))


@test
def what_pmxcfs_cannot_hold_is_listed(t):
    d = t.daemon()
    os.chdir(d.mnt)
    for name in 'nodes/a/lxc', 'nodes/b/qemu-server', 'local':
        os.makedirs(name)
    for name in 'nodes/a/lxc/100.conf', 'nodes/b/qemu-server/100.conf', 'one', 'xattr', 'old':
        Path(name).touch()
    Path('large').write_bytes(bytes(2 ** 20 + 1))
    os.symlink('one', 'symlink')
    os.link('one', 'two')
    os.mkfifo('fifo')
    os.setxattr('xattr', 'user.a', b'1')
    os.utime('old', (-1, -1))
    out = t.dir / 'out'
    out.mkdir()
    done = d.coterie('export', 'pmxcfs', out / 'config.db', '--reset-modes', check=False)
    eq((done.returncode, os.listdir(out)), (1, []))
    lines = done.stderr.splitlines()
    for line in ('"/local" has a name that pmxcfs reserves', '"/large" is larger than 1 MiB',
                 '"/old" has an mtime before 1970 or after 2106', '"/symlink" is a symbolic link',
                 '"/one" has several hard links', '"/two" has several hard links',
                 '"/fifo" is a special file', '"/xattr" has extended attributes',
                 '"/nodes/a/lxc/100.conf" has a name that is not unique',
                 '"/nodes/b/qemu-server/100.conf" has a name that is not unique'):
        eq(line in lines, True, '%s in %s' % (line, lines))
    subprocess.run('rm -r local large old symlink two fifo xattr nodes/b'.split(), check=True)
    os.chmod('one', 0o600)
    done = d.coterie('export', 'pmxcfs', out / 'config.db', check=False)
    eq((done.returncode, os.listdir(out), '--reset-modes' in done.stderr), (1, [], True))
    eq('"/one" is 0:0 0600, must be 0:33 0640' in done.stderr, True, done.stderr)
    d.coterie('export', 'pmxcfs', out / 'config.db', '--reset-modes')
    eq(sorted(by_path(out / 'config.db')),
       [b'/nodes', b'/nodes/a', b'/nodes/a/lxc', b'/nodes/a/lxc/100.conf', b'/one'])


@test
def a_database_that_pmxcfs_opened_by_mistake_is_explained(t):
    s = samples(t)
    d = imported(t, s / 'config.db')
    before = listing(d.mnt)
    d.stop()
    with opened(s / 'config.db') as db:
        table, = db.execute("SELECT sql FROM sqlite_master WHERE name = 'tree'").fetchone()
    with opened(d.db) as db:
        db.executescript('DROP VIEW tree; PRAGMA journal_mode = WAL;' + table.decode())
    stored = d.db.read_bytes()
    started = subprocess.run([BIN / 'coteried', '--standalone', '--foreground', '--db', d.db,
                              '--run-dir', t.dir / 'run', d.mnt], capture_output=True, text=True)
    for done in d.check(), started:
        said = done.stdout + done.stderr
        eq((done.returncode != 0, 'is in WAL mode' in said, "'pragma journal_mode=delete'" in said),
           (True, True, True), said)
    eq(d.db.read_bytes() == stored, True)
    assert_refused(t, d.db, "it is Coterie's")
    subprocess.run(['sqlite3', d.db, 'pragma journal_mode=delete'], check=True, capture_output=True)
    eq((d.check().returncode, listing(d.start().mnt)), (0, before))


@test(needs_fuse=False)
def a_damaged_log_needs_consent(t):
    source = samples(t) / 'wal/config.db'
    log = source.with_name('config.db-wal')
    whole = log.read_bytes()
    frame = 24 + int.from_bytes(whole[8:12], 'big')
    frames = [at for at in range(32, len(whole), frame) if whole[at + 8:at + 16] == whole[16:24]]
    unfinished = next(at for at in frames if whole[at + 4:at + 8] == bytes(4))
    stale = whole[32:40] + bytes(8) + whole[48:32 + frame]

    def flipped(at):
        return whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:]
    cases = [(whole, None), (b'', None), (whole[:32], None), (whole + stale, None),
             (flipped(5000), 'is damaged'), (flipped(frames[1] + 8), 'is damaged'),
             (flipped(frames[-1] + 100), 'is damaged'), (whole[:-1], 'ends within a frame'),
             (whole[:unfinished + frame], 'ends within a transaction'),
             (whole[:20], 'has a damaged header')]
    cases += [(flipped(at), 'has a damaged header') for at in range(0, 32, 4)]
    for i, (content, cause) in enumerate(cases):
        log.write_bytes(content)
        words = ['import', 'pmxcfs', source, '--db', t.dir / ('%d.db' % i)]
        if cause:
            done = coterie(*words)
            eq((done.returncode, cause in done.stderr, done.stderr.endswith(' --force\n')),
               (1, True, True), (i, done.stderr))
            eq(list(t.dir.glob('%d.db*' % i)), [])
            words.append('--force')
        done = coterie(*words)
        eq((done.returncode, 'warning' in done.stderr), (0, bool(cause)), (i, done.stderr))
        eq((cause or '') in done.stderr, True, (i, done.stderr))


@test(needs_fuse=False)
def one_problem_is_singular(t):
    source = samples(t) / 'config.db'
    with opened(source) as db:
        add_row(db, 900, 777, FILE, b'lost')
    assert_refused(t, source, '1 problem, see above', 'correct it in pmxcfs')

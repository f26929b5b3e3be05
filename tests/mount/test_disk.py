"""The disk under the database: full, damaged, of another version."""
import contextlib
import errno
import itertools
import os
import shutil
import sqlite3
import threading
import time

from daemon import wait_until
from filler import checkpoint_within
from harness import at_least, at_most, eq, fails, test
from machine import run, syncfs
from workload import difference, snapshot

NOISE = os.urandom(1 << 20)  # fills a filesystem that compresses, too


def fill(path, chunk=1 << 20):
    """Writes a file until the filesystem is full."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    try:
        while chunk >= 512:
            try:
                os.write(fd, NOISE[:chunk])
                os.fsync(fd)
            except OSError as e:
                if e.errno != errno.ENOSPC:
                    raise
                chunk //= 2
    finally:
        os.close(fd)


def write(path, data):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    try:
        os.write(fd, data)
        os.fsync(fd)
    except OSError:
        try:
            os.close(fd)
        except OSError as later:  # only the first call after a lost write returns the cause
            eq(later.errno in (errno.EIO, errno.ENOSPC), True, later)
        raise
    os.close(fd)


def goes_on(mnt, size=100000):
    try:
        write(mnt / 'goes on', os.urandom(size))
        return True
    except OSError as e:
        eq(e.errno, errno.ENOSPC)
        return False


class Filler(threading.Thread):
    def __init__(self, path, how):
        super().__init__(daemon=True)
        self.path, self.how, self.ending = path, how, False

    def fill(self):
        with open(self.path, 'wb', buffering=0) as f:
            chunk = 1 << 20
            while chunk >= 512 and not self.ending:
                try:
                    if self.how == 'fallocate':
                        os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, chunk)
                    else:
                        f.write(NOISE[:chunk])
                except OSError:
                    chunk //= 2

    def run(self):
        while not self.ending:
            for step in (self.fill, lambda: os.unlink(self.path)):
                try:
                    step()
                except OSError as e:  # where names need room as well
                    eq(e.errno in (errno.ENOSPC, errno.ENOENT), True, e)
                time.sleep(0.3)

    def stop(self):
        self.ending = True
        self.join()
        wait_until(self.gone, 100, 'room for the end of a file')

    def gone(self):
        try:
            os.unlink(self.path)
        except OSError as e:
            return e.errno == errno.ENOENT
        return True


@test(timeout=280)
def full_by_its_own_content(t, patience=0):
    t.on_coterie()
    image = t.image(size=96 << 20)
    d = t.daemon(db=image.directory + '/tree.db')
    count = 0
    try:
        for count in range(200):
            write(d.mnt / ('f%d' % count), os.urandom(1 << 20))
        raise AssertionError('200 MiB went into an image of 96 MiB')
    except OSError as e:
        eq(e.errno, errno.ENOSPC)
    at_least(count, 30, 'MiB written before ENOSPC')
    t.note('ENOSPC after %d MiB of 96' % count)
    held = snapshot(d.mnt)
    for name in [n for n in held if held[n]['size'] == 1 << 20][: count // 2]:
        os.unlink(d.mnt / name)
    checkpoint_within(d, patience)
    wait_until(lambda: goes_on(d.mnt, 1 << 20), patience, 'room for a write')
    wanted = snapshot(d.mnt)
    d.stop()
    eq(d.check().returncode, 0)
    d.start()
    eq(difference(snapshot(d.mnt), wanted), '')


@test(timeout=280)
def full_by_others(t, patience=0):
    t.on_coterie()
    image = t.image(size=128 << 20)
    d = t.daemon(db=image.directory + '/tree.db')
    for i in range(20):
        write(d.mnt / ('f%d' % i), os.urandom(100000))
    d.sync()
    fill(image.directory + '/filler')
    refused, accepted = 0, 0
    for i in range(400):
        try:
            write(d.mnt / ('new%d' % i), os.urandom(200000))
            accepted += 1
        except OSError as e:
            eq(e.errno, errno.ENOSPC)
            refused += 1
            if refused > 3:
                break
    at_least(refused, 1, 'writes refused on a full disk')
    wanted = snapshot(d.mnt)
    for i in range(20):
        os.unlink(d.mnt / ('f%d' % i))  # works on a full disk
        del wanted['f%d' % i]
    eq(difference(snapshot(d.mnt), wanted), '')
    os.unlink(image.directory + '/filler')
    wait_until(lambda: goes_on(d.mnt, 300000), patience, 'room for a write')
    checkpoint_within(d, patience)
    eq((d.mnt / 'goes on').stat().st_size, 300000)
    t.note('%d accepted, %d refused while full' % (accepted, refused))
    wanted = snapshot(d.mnt)
    d.kill()
    d.start()
    eq(difference(snapshot(d.mnt), wanted), '')
    d.stop()
    eq(d.check().returncode, 0)


FILLINGS = (('filesystem', 'buffered', 'ext4', 64), ('filesystem', 'fallocate', 'ext4', 64), ('file', 'buffered', 'ext4', 64),
            ('filesystem', 'buffered', 'btrfs', 128))


@test(timeout=560)
def filled_and_freed_by_others(t, cases=FILLINGS):
    """Another program fills the disk and frees it again, in several ways, while operations go on. Where the filesystem copies on write, even
    the log's place is no promise: an operation may wait for room then, but nothing turns read-only."""
    t.on_coterie()
    for level, how, fs, size in cases:
        image = t.image('disk-%s-%s-%s' % (level, how, fs), size=size << 20, fs=fs)
        d = t.daemon('%s-%s-%s' % (level, how, fs), db=image.directory + '/tree.db', level=level, options=['--commit-interval', '100ms'])
        filler = Filler(image.directory + '/filler', how)
        seen, content = {'done': 0, 'refused': 0}, {}
        end = time.monotonic() + 4
        for i in itertools.count():
            if i == 1:  # the loop needs a success, and on ZFS the filler can take all that it frees
                filler.start()
            # What there is room for was made in time, perhaps: then more than the disk has.
            name = 'more%d' % i if time.monotonic() > end else 'f%d' % (i % 20)
            data = os.urandom((10, 3000, 5000, 40000, 300000)[i % 5])
            try:
                write(d.mnt / 'tmp', data)
                os.rename(d.mnt / 'tmp', d.mnt / name)
                content[name] = data
                seen['done'] += 1
            except OSError as e:
                eq(e.errno, errno.ENOSPC)
                seen['refused'] += 1
            if time.monotonic() > end and min(seen.values()) > 0:
                break
        filler.stop()
        for name in [name for name in content if name.startswith('more')]:
            os.unlink(d.mnt / name)
            del content[name]
        syncfs(image.directory)  # btrfs keeps what is freed until its next commit
        wait_until(lambda: goes_on(d.mnt), 100, 'room for a write')
        for name, data in content.items():
            eq((d.mnt / name).read_bytes() == data, True, name)
        d.kill()
        d.start()
        for name, data in content.items():
            eq((d.mnt / name).read_bytes() == data, True, name + ' after a restart')
        d.stop()
        eq(d.check().returncode, 0)
        t.note('%s, %s, %s: %r' % (level, how, fs, seen))


@test
def kill_on_a_full_disk(t, patience=0):
    t.on_coterie()
    image = t.image(size=128 << 20)
    d = t.daemon(db=image.directory + '/tree.db')
    for i in range(50):
        write(d.mnt / ('f%d' % i), os.urandom(20000))
    fill(image.directory + '/filler')
    for i in range(10):
        os.unlink(d.mnt / ('f%d' % i))
    wanted = snapshot(d.mnt)
    d.kill()
    d.start()
    eq(difference(snapshot(d.mnt), wanted), '')
    os.unlink(image.directory + '/filler')
    wait_until(lambda: goes_on(d.mnt, 50000), patience, 'room for a write')


@test
def newer_schema_is_refused_untouched(t):
    t.on_coterie()
    d = t.daemon()
    write(d.mnt / 'f', b'content')
    d.stop()
    with sqlite3.connect(d.db) as db:
        version = db.execute('PRAGMA user_version').fetchone()[0]
        db.execute('PRAGMA user_version=%d' % (version + 1000))
    db.close()
    before = {p.name: p.read_bytes() for p in d.db.parent.iterdir()}
    done = d.try_start()
    eq((done.returncode, done.stderr.count('\n')), (1, 1), done.stderr)
    eq(str(version + 1000) in done.stderr, True, 'the version in %r' % done.stderr)
    eq({p.name: p.read_bytes() for p in d.db.parent.iterdir()} == before, True, 'the files are untouched')
    eq(os.path.ismount(d.mnt), False)


@test
def alone_is_another_cluster_each_time(t):
    """A member's database that was used alone is no member's any more: a start adopts an epoch. The id goes up, since the lower one stays the
    cluster where two have equal votes. A mere look leaves no trace."""
    t.on_coterie()
    d = t.daemon(start=False)

    def files():
        return {f: (d.db.parent / f).read_bytes() for f in os.listdir(d.db.parent) if 'ballast' not in f}

    def start(*options):
        before = files()
        d.start(*options)
        if options:
            eq(os.listdir(d.mnt), ['kept'])
            fails(errno.EROFS, os.mkdir, d.mnt / 'new')
        else:
            (d.mnt / 'kept').write_text('kept')
        d.stop()
        eq(files() == before, bool(options), 'the database is as it was')
        with contextlib.closing(sqlite3.connect(d.db)) as home:
            return home.execute('SELECT cluster_id, adopted FROM meta').fetchone()

    ids, adopted = zip(*[start(*options) for options in ((), (), ('--read-only',), ('--read-only',), ())])
    eq(adopted, (1, 2, 2, 2, 3))
    first = int.from_bytes(ids[0][:8], 'big')
    eq([int.from_bytes(i[:8], 'big') - first for i in ids], [0, 1, 1, 1, 2])


@test
def not_a_database(t):
    t.on_coterie()
    d = t.daemon(start=False)
    d.db.write_bytes(b'this is no database, but somebody\'s file\n' * 500)
    before = d.db.read_bytes()
    done = d.try_start()
    if done.returncode == 0:
        eq(os.access(d.mnt, os.W_OK), False, 'a file that is no database was mounted writable')
    else:
        eq((done.returncode, done.stderr.count('\n')), (1, 1), done.stderr)
    eq(d.db.read_bytes() == before, True, 'the file is untouched')


@test(timeout=280)
def damaged_database_mounts_read_only(t):
    """One page of rows is overwritten: the rest can be read, nothing can be written, and the log says what is wrong in one line."""
    t.on_coterie()
    d = t.daemon()
    for i in range(400):
        (d.mnt / ('file-%03d' % i)).write_text('content %d\n' % i * 20)
    d.stop()
    size = d.db.stat().st_size
    backup = d.db.read_bytes()
    mounted, refused, served = 0, 0, 0
    for at in range(8, 15):
        data = bytearray(backup)
        place = size * at // 16 // 4096 * 4096
        data[place:place + 4096] = os.urandom(4096)
        d.db.write_bytes(data)
        d.log.write_text('')
        done = d.try_start()
        if done.returncode != 0:
            refused += 1
            eq(done.stderr.count('\n'), 1, done.stderr)
            continue
        mounted += 1
        status = d.status()
        if 'read' in str(status.get('mode')):
            fails(errno.EROFS, os.open, d.mnt / 'new', os.O_CREAT | os.O_WRONLY)
            eq('read-only' in d.log_tail(), True, 'the log does not say why: %r' % d.log_tail())
        for name in os.listdir(d.mnt):  # what is served is true
            if name.startswith('file-'):
                try:
                    eq((d.mnt / name).read_text(), 'content %d\n' % int(name[5:]) * 20, name)
                    served += 1
                except OSError as e:
                    eq(e.errno, errno.EIO)
        d.stop()
    t.note('%d mounted, %d refused, %d files served' % (mounted, refused, served))
    at_least(mounted, 1, 'damaged databases that could be mounted for rescue')
    at_least(served, 100 * mounted, 'files that one damaged page left readable, of 400 each')


@test(timeout=280)
def rescue_serves_what_is_sound(t):
    """Damage of what is not the tree itself hides no file: the position, the header of the content file, a log of another size."""
    t.on_coterie()
    d = t.daemon()
    contents = {'small': b'content', 'large': os.urandom(70000)}
    for name, data in contents.items():
        write(d.mnt / name, data)
    d.sync(checkpoint=True)
    os.mkdir(d.mnt / 'in the log')
    d.sync()
    d.kill()
    d.detach()
    files = {path: path.read_bytes() for path in d.db.parent.iterdir()}
    content, log = (d.db.with_name(d.db.name + suffix) for suffix in ('-content', '-oplog'))

    def header():
        content.write_bytes(b'junk' + files[content][4:])

    def rows(statement):
        with contextlib.closing(sqlite3.connect(d.db)) as home:
            home.executescript(statement)
            home.commit()

    endless = ('DROP TABLE settings; CREATE VIEW settings(name, value, crc) AS '
               "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT 'name', 'value', x FROM n")
    for fault, damage, names in (
            ('the meta row is missing', lambda: rows('DELETE FROM meta'), ['large', 'small']),
            ('the meta row is missing', lambda: rows('UPDATE meta SET digest = zeroblob(16)'), ['large', 'small']),
            ('its header is damaged', header, ['in the log', 'large', 'small']),
            ('shorter than the database', lambda: os.truncate(log, len(files[log]) - 4096), ['in the log', 'large', 'small']),
            ('longer than the database', lambda: os.truncate(log, len(files[log]) + 1), ['in the log', 'large', 'small']),
            ('it is a view', lambda: rows(endless), ['large', 'small']),
            ('inode 2 ("/small"): it is lost', lambda: rows('DELETE FROM inodes WHERE ino = 2'), ['large'])):
        for path, data in files.items():
            path.write_bytes(data)
        damage()
        checked = d.check()
        eq((checked.returncode, fault in checked.stdout), (1, True), checked.stdout)
        d.log.write_text('')
        d.start()
        eq(sorted(os.listdir(d.mnt)), names, fault)
        for name in contents.keys() & names:
            eq((d.mnt / name).read_bytes() == contents[name], True, '%s: %s' % (fault, name))
        fails(errno.EROFS, os.mkdir, d.mnt / 'new')
        backup = d.coterie('backup', d.base / 'backup', check=False)
        eq((backup.returncode, 'copy out what can be read' in backup.stderr), (1, True), backup.stderr)
        d.stop()
        eq('closed properly' in d.log_tail(), False, d.log_tail())


@test
def log_size_is_whole_pages(t):
    t.on_coterie()
    d = t.daemon(start=False, options=('--log-size', '1500000'))
    d.start()
    eq(os.stat(str(d.db) + '-oplog').st_size, 4096 + 1500000 // 8192 * 8192)


def spoil(d, suffix, data):
    """Changes two bytes of `data` where it lies in a file of the database."""
    path = d.db.with_name(d.db.name + suffix)
    whole = bytearray(path.read_bytes())
    at = whole.index(data[:64]) + 3
    whole[at:at + 2] = bytes(b ^ 0xff for b in whole[at:at + 2])
    path.write_bytes(whole)


def killed_after_four_syncs(t, name, size):
    d = t.daemon(name)
    contents = [os.urandom(size) for _ in range(4)]
    for i, data in enumerate(contents):
        write(d.mnt / ('f%d' % i), data)
    d.kill()
    d.detach()
    return d, contents


@test(timeout=280)
def damage_to_synced_data_is_not_cut(t):
    t.on_coterie()
    for suffix, size, index, readable in (('-oplog', 200, 2, [0, 1]), ('-content', 70000, 0, [1, 2, 3])):
        d, contents = killed_after_four_syncs(t, 'd' + suffix, size)
        spoil(d, suffix, contents[index])
        before = {p.name: p.read_bytes() for p in d.db.parent.iterdir()}
        checked = d.check()
        eq((checked.returncode, checked.stdout.count('synced data is damaged')), (1, 1), checked.stdout)
        d.start()
        for words in ('read-only for rescue', 'synced data is damaged', 'Damaged database'):
            eq(words in d.log_tail(), True, d.log_tail())
        fails(errno.EROFS, os.mkdir, d.mnt / 'new')
        for i in readable:
            eq((d.mnt / ('f%d' % i)).read_bytes() == contents[i], True, 'f%d' % i)
        if suffix == '-content':
            fails(errno.EIO, (d.mnt / 'f0').read_bytes)
        d.stop()
        eq({p.name: p.read_bytes() for p in d.db.parent.iterdir()} == before, True, 'the files are untouched')


@test(timeout=280)
def damaged_log_tail_is_cut_and_saved(t):
    """Nothing was written after the last sync, so damage to it looks like a power cut during it."""
    t.on_coterie()
    for suffix, size in (('-oplog', 200), ('-content', 70000)):
        d, contents = killed_after_four_syncs(t, 'd' + suffix, size)
        spoil(d, suffix, contents[3])
        d.start()
        eq('the truncated part of the log is saved in' in d.log_tail(), True, d.log_tail())
        for i in range(3):
            eq((d.mnt / ('f%d' % i)).read_bytes() == contents[i], True, 'f%d' % i)
        write(d.mnt / 'goes on', os.urandom(size))
        d.stop()
        eq(contents[3][5:] in d.db.with_name(d.db.name + '-cut' + suffix).read_bytes(), True, 'the rest is in the copy')
        eq(d.check().returncode, 0)


@test
def a_foreign_log_is_refused(t):
    t.on_coterie()
    one, two = t.daemon('one'), t.daemon('two')
    write(one.mnt / 'f', b'1')
    write(two.mnt / 'f', b'2')
    one.kill()
    two.kill()
    shutil.copy(two.db.with_name('tree.db-oplog'), one.db.with_name('tree.db-oplog'))
    done = one.try_start()
    eq((done.returncode, done.stderr.count('\n')), (1, 1), done.stderr)
    eq('log' in done.stderr, True, done.stderr)


@test
def the_log_starts_outside_the_page_cache(t):
    """Filling it, or reading ahead in it, would leave large folios. They slow small writes down."""
    t.on_coterie()
    d = t.daemon(db=t.image().directory + '/tree.db')
    log = '%s-oplog' % d.db
    at_least(os.path.getsize(log), 4 << 20, 'bytes of the log')
    cached = int(run('fincore', '--bytes', '--noheadings', '--output=RES', log).stdout)
    at_most(cached, 64 << 10, 'bytes of the log in the page cache')

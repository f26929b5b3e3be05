"""The daemon verifies its own files, and writes them again from memory."""
import errno
import fcntl
import json
import os
import random
import shutil
import subprocess
import threading
from pathlib import Path

from daemon import BIN, Meter, wait_until
from harness import at_least, eq, fails, group_options, test, volume
from history_queries import now, shown
from workload import difference, snapshot

group_options(__name__, labels=['asan-nightly'], long=True)

ROUNDS = volume(5, 30, soak=300)
LONG = volume(False, True)
SMALL_LOG = ['--log-size', '1M']
DATA = Path(__file__).resolve().parents[2] / 'data'


def write(path, data):
    with open(path, 'wb', buffering=0) as f:
        f.write(data)
        os.fsync(f.fileno())


def flip(path, part=None, at=0):
    with open(path, 'r+b') as f:
        data = f.read()
        at += data.index(part[:32]) if part else 0
        f.seek(at)
        f.write(bytes([data[at] ^ 1]))


def scrub(d, result):
    done = d.coterie('scrub', '--json', check=False)
    report = json.loads(done.stdout)
    eq((report['result'], done.returncode), (result, int(result == 'failed')), report)
    return report


def repairs(d):
    return d.status()['scrub']['repairs_total']


class Scene:
    """A daemon with contents in each place: rows, extents, the log, and the history."""

    def __init__(self, t, name='d', options=(), start=None, **kw):
        self.random = random.Random(1)
        self.d = d = t.daemon(name, start=False, options=[*SMALL_LOG, *options], **kw)
        d.start(**(start or {}))
        self.old = {}
        self.fill()
        d.sync(checkpoint=True)

    def file(self, suffix=''):
        return Path(str(self.d.db) + suffix)

    def put(self, name, size):
        data = self.random.randbytes(size)
        write(self.d.mnt / name, data)
        return data

    def fill(self):
        """Leaves one old version stored, one pending, and operations in the log."""
        self.version('stored')
        self.row, self.extent = self.put('row', 300), self.put('extent', 60000)
        self.d.sync(checkpoint=True)

    def version(self, name):
        data = self.put(name, 20000)
        self.old[name] = (data, now(self.d))
        self.put(name, 9000)

    def leave_in_log(self):
        self.version('pending')
        self.logged = self.put('logged', 300)
        self.put('last', 10)

    def forget(self):
        self.d.coterie('history', 'forget', self.d.mnt, '--all')
        self.d.sync(checkpoint=True)
        self.old.clear()

    def verify(self, history=True):
        """A kill loses nothing, and the files are sound."""
        d = self.d
        self.put('afterwards', 5000)
        wanted = snapshot(d.mnt)
        d.kill()
        done = d.check()
        eq(done.returncode, 0, done.stdout)
        d.start()
        eq(difference(snapshot(d.mnt), wanted), '')
        for name, (data, at) in self.old.items() if history else ():
            eq(shown(d, d.mnt / name, at) == data, True, 'the old version of ' + name)
        eq([p.name for p in d.db.parent.iterdir()
            if p.name.endswith(('-damaged', '-repair', '-repaired')) or '-repair-' in p.name], [])


def exchange(path):
    shutil.copy(path, str(path) + '.copy')
    os.rename(str(path) + '.copy', path)


FLIPS = {
    'a row': lambda s: flip(s.file(), s.row),
    'an extent': lambda s: flip(s.file('-content'), s.extent),
    'a record': lambda s: flip(s.file('-oplog'), s.logged),
    'the header of the database': lambda s: flip(s.file()),
    'the header of the log': lambda s: flip(s.file('-oplog')),
    'the header of the content file': lambda s: flip(s.file('-content')),
}
LOSSES = {
    'directory removed': lambda s: shutil.rmtree(s.d.db.parent),
    'directory renamed': lambda s: os.rename(s.d.db.parent, s.d.base / ('moved%d' % repairs(s.d))),
    'journal removed': lambda s: os.unlink(s.file('-journal')),
    'log truncated': lambda s: os.truncate(s.file('-oplog'), 4096),
}
for _suffix in ('', '-oplog', '-content'):
    LOSSES['tree.db%s removed' % _suffix] = lambda s, x=_suffix: os.unlink(s.file(x))
    LOSSES['tree.db%s exchanged' % _suffix] = lambda s, x=_suffix: exchange(s.file(x))


@test
def each_kind_of_damage_is_repaired(t):
    s = Scene(t)
    for count, (kind, damage) in enumerate({**FLIPS, **LOSSES}.items(), 1):
        s.fill()
        s.leave_in_log()
        damage(s)
        report = scrub(s.d, 'repaired')
        eq((str(s.d.db) in report['damage'], report['lost_versions']), (True, 0), kind)
        scrub(s.d, 'sound')
        eq(repairs(s.d), count, kind)
        if LONG:
            s.verify()
    s.verify()


@test
def fsync_never_succeeds_into_a_lost_file(t):
    for level in ('filesystem', 'file', 'none'):
        s = Scene(t, level, level=level)
        for count, (kind, damage) in enumerate(LOSSES.items(), 1):
            damage(s)
            s.put('synced', 100)
            if level == 'none':
                s.d.sync(checkpoint=True)
            eq(repairs(s.d), count, kind)
        s.verify()
    s = Scene(t, 'direct', level='file')
    os.unlink(s.file('-oplog'))
    s.put('synced', 100)
    os.unlink(s.file())
    s.d.sync()
    eq(repairs(s.d), 2, 'also when there is nothing to flush')
    s.verify()


@test
def files_overwritten_in_place_are_noticed_by_fsync(t):
    s = Scene(t)
    for count, suffix in enumerate(('-oplog', '-content', '', '', '-content'), 1):
        copy = s.file(suffix).read_bytes()
        s.fill()
        s.leave_in_log()
        if count <= 3:
            s.file(suffix).write_bytes(copy)
        else:
            os.truncate(s.file(suffix), 4096)
        s.put('synced', 100)
        eq(repairs(s.d), count, suffix)
    at_least(s.d.status()['scrub']['repairs'][2]['lost_versions'], 1, 'versions of an old copy')
    at_least(scrub(s.d, 'sound')['damaged_versions'], 1, 'versions that were cut off')
    s.forget()
    s.version('since')
    open(s.file(), 'r+b').close()
    s.verify()
    eq(repairs(s.d), 5, 'a writer that changes nothing causes no repair')


@test
def restart_and_stop_keep_the_good_copy(t):
    s = Scene(t)
    d = s.d
    FLIPS['an extent'](s)
    d.coterie('restart')
    status = d.status()['scrub']
    eq((status['last']['result'], status['repairs_total']), ('repaired', 1))
    for damage in (FLIPS['a row'], LOSSES['directory removed']):
        damage(s)
        wanted = snapshot(d.mnt)
        d.stop()
        eq(d.check().returncode, 0)
        d.start()
        eq(difference(snapshot(d.mnt), wanted), '')
    eq(repairs(d), 3)
    s.verify()


@test
def the_device_is_read_and_nothing_is_written(t):
    image = t.image(size=64 << 20, mount_options='strictatime')
    s = Scene(t, db=image.directory + '/tree.db')
    s.leave_in_log()
    image.settle()
    before = image.counters()
    with Meter(s.d) as m:
        at_least(scrub(s.d, 'sound')['bytes'], len(s.extent), 'bytes read')
    image.settle()
    eq(((image.counters() - before).written, m['home_bytes'], m['log_bytes']), (0, 0, 0))
    flip(image.path, s.extent)
    eq(s.extent in s.file('-content').read_bytes(), True, 'the page cache hides the damage')
    scrub(s.d, 'repaired')
    s.verify()


@test
def a_failed_repair_refuses_writes_until_a_scrub_succeeds(t):
    image = t.image(size=16 << 20)
    s = Scene(t, db=image.directory + '/tree.db')
    d = s.d
    s.put('large', 2 << 20)
    filler = Path(image.directory) / 'filler'
    subprocess.run(['dd', 'if=/dev/zero', 'of=%s' % filler, 'bs=64K'], capture_output=True)
    FLIPS['an extent'](s)
    wanted = snapshot(d.mnt)
    eq(scrub(d, 'failed')['failure'], os.strerror(errno.ENOSPC))
    fails(errno.EROFS, os.mkdir, d.mnt / 'refused')
    eq(difference(snapshot(d.mnt), wanted), '')
    status = d.status()
    eq((status['writable'], status['store']['unrepaired'], 'No space' in status['reason']),
       (False, True, True), status['reason'])
    for command in ('restart', 'sync', 'doctor'):
        done = d.coterie(command, check=False)
        eq((done.returncode, 'cannot repair' in done.stdout + done.stderr), (1, True), done)
    eq(d.coterie('set', 'sync_level=file', check=False).returncode, 1)
    eq('coterie_scrub_failed 1\n' in d.ask('metrics'), True)
    d.coterie('backup', d.base / 'backup')
    filler.unlink()
    scrub(d, 'repaired')
    s.verify()


@test
def a_stop_that_cannot_repair_says_so(t):
    image = t.image(size=16 << 20)
    s = Scene(t, db=image.directory + '/tree.db')
    s.put('large', 2 << 20)
    subprocess.run(['dd', 'if=/dev/zero', 'of=%s/filler' % image.directory, 'bs=64K'],
                   capture_output=True)
    FLIPS['an extent'](s)
    s.d.expect_alive = False
    done = s.d.coterie('stop', check=False)
    eq((done.returncode, done.stdout, 'could not be closed properly' in done.stderr),
       (1, '', True), done)


@test
def fsync_fails_if_the_repair_does(t):
    s = Scene(t)
    d = s.d
    holder = open(d.mnt / 'row')
    fcntl.flock(holder, fcntl.LOCK_EX)
    os.rename(d.db.parent, d.base / 'moved')
    other = t.daemon('other', db=d.db, options=SMALL_LOG)
    write(other.mnt / 'theirs', b'theirs')
    try:
        s.put('unknown', 100)
        raise AssertionError('fsync succeeded')
    except OSError as e:
        eq(e.errno in (errno.EIO, errno.EROFS), True, e)
    eq('another process' in scrub(d, 'failed')['failure'], True)
    scrub(other, 'sound')
    other.stop()
    holder.close()
    if LONG:
        wait_until(lambda: d.status()['writable'], 100, 'a repair without a command')
    else:
        scrub(d, 'repaired')
    with open(d.mnt / 'row') as successor:
        fcntl.flock(successor, fcntl.LOCK_EX)
    s.verify()


STEPS = range(1, 8)


@test
def a_repair_can_fail_at_each_step(t):
    for step in STEPS:
        env = {**os.environ, 'COTERIE_FAILPOINTS': 'store.repair.step=EIO@%d' % step}
        s = Scene(t, 'd%d' % step, start={'env': env})
        s.leave_in_log()
        FLIPS['an extent'](s)
        scrub(s.d, 'failed')
        scrub(s.d, 'repaired')
        s.verify()


@test
def a_kill_leaves_the_old_files_or_the_new_ones(t):
    for step in STEPS:
        env = {**os.environ, 'COTERIE_FAILPOINTS': 'store.repair.kill=EIO@%d' % step}
        s = Scene(t, 'd%d' % step, start={'env': env})
        d = s.d
        s.leave_in_log()
        wanted = snapshot(d.mnt)
        if step < 6:
            exchange(s.file('-oplog'))
        else:
            FLIPS['an extent'](s)
        eq(d.coterie('scrub', check=False).returncode != 0, True)
        d.wait_gone()
        eq((s.file('-damaged').exists(), d.check().returncode), (True, 0), step)
        d.start()
        eq(difference(snapshot(d.mnt), wanted), '')
        s.verify()


@test
def a_damaged_old_version_is_reported_and_left_alone(t):
    s = Scene(t)
    d = s.d
    s.version('sound')
    d.sync(checkpoint=True)
    data, at = s.old['stored']
    flip(s.file('-content'), data)
    eq(scrub(d, 'sound')['damaged_versions'], 1)
    eq('1 old version' in d.coterie('scrub').stdout, True)
    d.coterie('restart')
    FLIPS['a row'](s)
    eq(scrub(d, 'repaired')['damaged_versions'], 1)
    eq((scrub(d, 'sound')['damaged_versions'], repairs(d)), (1, 1))
    eq('damaged' in d.coterie('show', d.mnt / 'stored', '--at', at, check=False).stderr, True)
    eq(shown(d, d.mnt / 'sound', s.old['sound'][1]) == s.old['sound'][0], True)


@test
def a_damaged_page_costs_only_the_versions_in_it(t):
    s = Scene(t)
    d = s.d
    small = {'small%d' % i: s.random.randbytes(400) for i in range(100)}
    for name, data in small.items():
        (d.mnt / name).write_bytes(data)
    at = now(d)
    for name in small:
        (d.mnt / name).write_bytes(b'new')
    d.sync(checkpoint=True)
    with open(s.file(), 'r+b') as f:
        f.seek(f.read().index(small['small50'][:16]) // 2048 * 2048)
        f.write(bytes(2048))
    eq(0 < scrub(d, 'repaired')['lost_versions'] <= 20, True, 'at most one block')
    scrub(d, 'sound')
    for name in ('small0', 'small99'):
        eq(shown(d, d.mnt / name, at) == small[name], True, name)
    s.verify()


@test(timeout=1800)
def flipped_bits_never_reach_the_next_start(t):
    s = Scene(t)
    d = s.d
    for _ in range(ROUNDS):
        s.fill()
        s.leave_in_log()
        path = s.file(s.random.choice(('', '', '-oplog', '-content')))
        flip(path, at=s.random.randrange(len(path.read_bytes().rstrip(b'\0'))))
        report = json.loads(d.coterie('scrub', '--json').stdout)
        if report['damaged_versions'] > 0:
            s.forget()
        s.verify(history=False)
    t.note('%d repairs after %d flips' % (repairs(d), ROUNDS))


@test(timeout=1800)
def scrubs_and_repairs_beside_writers(t):
    for level in ('filesystem', 'file') if LONG else ('filesystem',):
        s = Scene(t, level, level=level)
        done, errors = threading.Event(), []

        def work(name):
            r = random.Random(name)
            try:
                while not done.is_set():
                    write(s.d.mnt / name, r.randbytes(r.choice((100, 3000, 20000))))
            except OSError as e:
                errors.append(e)
        writers = [threading.Thread(target=work, args=(name,)) for name in 'ab']
        for writer in writers:
            writer.start()
        try:
            for count in range(max(ROUNDS // 5, 2)):
                for _ in range(3):
                    eq(json.loads(s.d.ask('scrub'))['result'], 'sound', s.d.log_tail())
                os.unlink(s.file('-content'))
                s.d.ask('scrub')
                eq(repairs(s.d), count + 1)
        finally:
            done.set()
            for writer in writers:
                writer.join()
        eq(errors, [])
        s.verify()


@test
def the_background_scrub_repairs_and_is_shown(t):
    d = t.daemon(start=False)
    shutil.copy(DATA / 'db' / 'repairs-1.json', str(d.db) + '-repairs')
    s = Scene(t, options=['--scrub-interval', '1s'])
    d = s.d
    FLIPS['an extent'](s)
    wait_until(lambda: repairs(d) == 4 and d.status()['scrub']['last'], 100, 'a repair')
    first, second = d.status()['scrub']['repairs']
    stored, = json.loads((DATA / 'db' / 'repairs-1.json').read_text())['repairs']
    eq(first, {**stored, 'source': 'memory'})
    eq('extent' in second['damage'], False, 'all users can read the status')
    for command in ('status', 'doctor'):
        text = d.coterie(command, check=False).stdout
        eq([word in text for word in ('scrub', first['time'], second['time'])], [True] * 3, text)
    eq('coterie_repairs_total 4\n' in d.ask('metrics'), True)
    s.verify()


@test
def an_interrupted_command_changes_nothing(t):
    s = Scene(t)
    d = s.d
    FLIPS['an extent'](s)
    with subprocess.Popen([BIN / 'coterie', '--run-dir', d.run_dir, 'scrub'],
                          stdout=subprocess.DEVNULL) as client:
        while client.poll() is None and not s.file('-damaged').exists():
            pass
        client.kill()
    wait_until(lambda: repairs(d) == 1, 100, 'the repair')
    s.verify()


@test
def a_read_only_database_is_not_scrubbed(t):
    d = t.daemon(options=SMALL_LOG)
    d.stop()
    d.start('--read-only')
    done = d.coterie('scrub', check=False)
    eq((done.returncode, ' check` verifies' in done.stderr), (1, True), done.stderr)

"""What bounds the history, and what it survives."""
import hashlib
import json
import os
import random
import shutil
import signal
import sqlite3
import subprocess
from pathlib import Path

from daemon import wait_until
from filler import leave_free
from harness import at_least, at_most, eq, test
from history_queries import history, now, replace, shown
from machine import Image, need_plain_build
from versions import changes, listing, refused, state
from workload import Generator, carry_out, difference

KIB, MIB = 1 << 10, 1 << 20
GOLDEN = Path(__file__).resolve().parents[2] / 'data/history'


def count(d, path):
    return len(changes(history(d, path)))


def on_disk(d):
    return sum(os.stat(str(d.db) + suffix).st_blocks * 512 for suffix in ('', '-content'))


@test
def defaults(t):
    d = t.daemon()
    settings = {s['name']: s['value'] for s in listing(d.coterie('get', '--json'))}
    eq({name: value for name, value in settings.items() if name.startswith('history')},
       {'history': 1, 'history_age_max': 30 * 86400, 'history_versions_max': 64,
        'history_bytes_max': 256 * MIB, 'history_exclude': ''})


@test
def versions_per_path(t):
    """And a revert across pruned versions is refused, or says that it is partial."""
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')  # too low for gaps; see test_history_gaps
    hot, calm = d.mnt / 'hot', d.mnt / 'calm'
    hot.write_text('first')
    calm.write_text('good')
    good, positions = now(d), []
    calm.write_text('bad')
    for i in range(150):
        replace(hot, b'%d' % i)
        positions.append(now(d))
        if i == 40:
            d.sync(checkpoint=True)
    for _ in ('partly in memory', 'on disk'):
        eq((count(d, hot), count(d, calm), count(d, d.mnt)), (4, 2, 6))
        eq([(p['path'], p['position']) for p in listing(history(d))['pruned']],
           [('/hot', positions[145])])
        eq('were pruned or forgotten' in d.coterie('history', hot).stdout, True)
        eq(shown(d, hot, positions[145]), b'145')
        refused(d.coterie('show', hot, '--at', positions[144], check=False), 1, 'pruned')
        refused(d.coterie('diff', hot, '--from', good, check=False), 1, 'pruned')
        for extra in ([], ['--dry-run']):
            refused(d.coterie('revert', d.mnt, '--to', good, *extra, check=False), 1,
                    'nothing was changed', 'pruned', str(hot))
        d.sync(checkpoint=True)
    eq(now(d), positions[-1])
    done = d.coterie('revert', d.mnt, '--to', good, '--partial', check=False)
    eq((done.returncode, 'INCOMPLETE' in done.stderr), (1, True), done.stderr)
    eq(done.stderr.count(str(hot)), 1, done.stderr)
    eq((calm.read_text(), hot.read_text()), ('good', '149'))
    d.coterie('set', 'history_versions_max=2', '--yes')
    d.sync(checkpoint=True)
    d.coterie('set', 'history_versions_max=')
    eq((count(d, hot), count(d, calm)), (2, 2))


@test
def bytes_go_from_a_busy_path_and_then_from_the_largest_queue(t):
    d = t.daemon(options=['--log-size', '1M'])
    d.coterie('set', 'history_bytes_max=2M')
    r = random.Random(1)
    calm, gone, lost = d.mnt / 'calm', d.mnt / 'gone', r.randbytes(600 * KIB)
    gone.write_bytes(lost)
    for i in range(30):
        calm.write_bytes(r.randbytes(2000))
    before = now(d)
    gone.unlink()
    for i in range(200):
        replace(d.mnt / 'hot', r.randbytes(200 * KIB))
        if i % 10 == 9:
            d.sync(checkpoint=True)
    eq(count(d, calm), 30)
    hot = listing(history(d, d.mnt / 'hot'))['versions']
    at_most(sum(v['change'] == 'replaced' for v in hot), 7, 'contents of the busy file')
    at_most(on_disk(d), 12 * MIB, 'bytes on disk after 40 MB of versions')
    eq(shown(d, gone, before) == lost, True)

    d.coterie('set', 'history_bytes_max=1100K', '--yes')  # room for two contents of the busy file
    d.sync(checkpoint=True)
    eq((count(d, calm), shown(d, gone, before) == lost), (30, True))
    d.coterie('set', 'history_bytes_max=690K', '--yes')
    d.sync(checkpoint=True)
    eq((count(d, calm), count(d, gone)), (30, 0))
    d.coterie('set', 'history_bytes_max=64K', '--yes')
    d.sync(checkpoint=True)
    refused(d.coterie('show', gone, '--at', before, check=False), 1, 'pruned')
    eq(shown(d, calm, before) == calm.read_bytes(), True)


@test
def contents_under_other_names_go_before_deleted_files(t):
    """vim's way to save leaves each old content with the backup's name."""
    for name, exclude in ('a', '*.lock'), ('b', '*~'):
        d = t.daemon(name, options=['--log-size', '1M'])
        d.coterie('set', 'history_bytes_max=2M', 'history_exclude=' + exclude)
        r = random.Random(1)
        files = {d.mnt / n: r.randbytes(size * KIB)
                 for n, size in (('gone', 600), ('moved', 300), ('hot', 100))}
        gone, moved, hot = files
        for path, data in files.items():
            path.write_bytes(data)
        before = now(d)
        gone.unlink()
        moved.rename(d.mnt / 'moved~').unlink()
        for i in range(40):
            previous, at = hot.read_bytes(), now(d)
            backup = hot.rename(d.mnt / 'hot~')
            hot.write_bytes(r.randbytes(100 * KIB))
            backup.unlink()
            if i % 5 == 4:
                d.sync(checkpoint=True)
        eq([shown(d, path, before) == files[path] for path in (gone, moved)], [True, True])
        eq(shown(d, hot, at) == previous, True)
        whole = [v for v in listing(history(d, hot))['versions'] if 'after_pruned' not in v]
        at_most(len(whole), 12, 'versions of the busy file')


@test
def age(t):
    d = t.daemon()
    conf = d.mnt / 'conf'
    conf.write_text('old')
    old = now(d)
    conf.write_text('new')
    d.sync(checkpoint=True)
    d.coterie('set', 'history_age_max=1s', '--yes')
    wait_until(lambda: count(d, conf) == 0, 60, 'the versions expire')
    refused(d.coterie('show', conf, '--at', old, check=False), 1, "before this node's history")

    def removed():
        d.coterie('log', '--append', 'something to checkpoint')
        d.stop()
        with sqlite3.connect(d.db) as db:
            rows = [db.execute('SELECT count(*) FROM history_' + table).fetchone()[0]
                    for table in ('versions', 'paths')]
        db.close()
        d.start()
        return rows == [0, 1]  # the meta row
    wait_until(removed, 60, 'they leave the database')


@test
def excluded_paths(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.log,/run')
    begin = now(d)
    for name in ('run/pid', 'app/conf', 'app/a.log', 'app/run'):
        (d.mnt / name).parent.mkdir(exist_ok=True)
        (d.mnt / name).write_text('x')
    eq({p for p, _ in changes(history(d))}, {'/app', '/app/conf', '/app/run'})
    refused(d.coterie('show', d.mnt / 'run/pid', '--at', begin, check=False), 1, 'history_exclude')
    eq('stay as they are' in d.coterie('revert', d.mnt, '--to', begin).stderr, True)
    eq(sorted(state(d.mnt)), ['', 'app', 'app/a.log', 'run', 'run/pid'])
    d.coterie('set', 'history_exclude=')
    refused(d.coterie('revert', d.mnt, '--to', begin, check=False), 1, 'was not recorded')
    eq([g['excluded'] for g in listing(history(d))['gaps']], ['*.log,/run'])


@test
def off_drops_everything(t):
    d = t.daemon()
    conf = d.mnt / 'conf'
    conf.write_text('one')
    one = now(d)
    conf.write_text('two')
    d.sync(checkpoint=True)
    d.coterie('set', 'history=off', '--yes')
    conf.write_text('three')
    refused(d.coterie('history', check=False), 1, 'history is off')
    d.stop()
    eq(b'history_versions' in b''.join(sqlite3.connect(d.db).execute(
        'SELECT CAST(group_concat(name) AS BLOB) FROM sqlite_master').fetchone()), False)
    d.start()
    d.coterie('set', 'history=on')
    conf.write_text('four')
    eq(count(d, conf), 1)
    refused(d.coterie('show', conf, '--at', one, check=False), 1, "before this node's history")


@test
def forget(t):
    d = t.daemon()
    (d.mnt / 'keys').mkdir()
    secret, other = d.mnt / 'keys/secret', d.mnt / 'keys.txt'
    secret.write_text('leaked')
    other.write_text('kept')
    at = now(d)
    d.sync(checkpoint=True)
    secret.write_text('changed')
    other.unlink()
    d.coterie('history', 'forget', d.mnt / 'keys', '--all')
    d.kill()
    d.start()
    eq(count(d, d.mnt / 'keys'), 0)
    refused(d.coterie('show', secret, '--at', at, check=False), 1, 'pruned')
    eq((shown(d, other, at), secret.read_text()), (b'kept', 'changed'))


@test
def forget_erases_its_rows_and_says_what_remains(t):
    d = t.daemon()
    secrets = [random.Random(i).randbytes(200) for i in range(20)]
    (d.mnt / 'keys').mkdir()
    for i, secret in enumerate(secrets):
        (d.mnt / 'keys' / str(i)).write_bytes(secret)
        (d.mnt / 'keys' / str(i)).unlink()
    d.sync(checkpoint=True)

    def found():
        stored = d.db.read_bytes()
        return sum(secret[50:70] in stored for secret in secrets)
    eq(found() > 10, True)
    said = d.coterie('history', 'forget', d.mnt / 'keys', '--all').stdout
    eq(found(), 0)
    for words in ('copies of the file', 'backups'):
        eq(words in said, True, words)


@test
def paths_that_are_too_long_make_a_revert_incomplete(t):
    d = t.daemon()
    fd = os.open(d.mnt, os.O_RDONLY)
    for depth in range(18):
        at = now(d)
        os.mkdir('x' * 250, dir_fd=fd)
        fd, parent = os.open('x' * 250, os.O_RDONLY, dir_fd=fd), fd
        os.close(parent)
    os.close(fd)
    refused(d.coterie('revert', d.mnt, '--to', at, check=False), 1, 'not recorded')


@test(timeout=280)
def a_full_disk_prunes_before_it_refuses(t):
    for size, rounds in ((MIB, 12), (900, 200)):
        image = t.image('disk%d' % size, size=48 * MIB, mkfs_options=('-m', '0'))
        d = t.daemon('d%d' % size, db=image.directory + '/tree.db', options=['--log-size', '1M'])
        d.coterie('set', 'history_versions_max=1024')
        files = [d.mnt / str(i) for i in range(1 if size == MIB else 16)]
        for _ in range(rounds):
            for path in files:
                path.write_bytes(os.urandom(size))
        d.sync(checkpoint=True)
        at_least(count(d, files[0]), rounds, 'versions')
        leave_free(image.directory)
        pieces = 40 if size == MIB else 12
        wanted = [os.urandom(256 * KIB) for _ in range(pieces)]
        for i, data in enumerate(wanted):
            (d.mnt / ('new%d' % i)).write_bytes(data)
        at_most(count(d, files[0]), rounds - 1, 'versions')
        d.sync(checkpoint=True)
        d.kill()
        d.start()
        eq([(d.mnt / ('new%d' % i)).read_bytes() for i in range(len(wanted))] == wanted, True)
        d.stop()
        eq(d.check().returncode, 0)


@test(timeout=280)
def a_full_disk_takes_only_the_room_that_is_needed(t):
    image = t.image(size=48 * MIB, mkfs_options=('-m', '0'))
    d = t.daemon(db=image.directory + '/tree.db', options=['--log-size', '1M'])
    old = {d.mnt / str(i): os.urandom(100 * KIB if i else 100) for i in range(200)}
    for path, data in old.items():
        path.write_bytes(data)
    at = now(d)
    for path in old:
        path.unlink()
    d.sync(checkpoint=True)
    leave_free(image.directory)
    written = 0
    while d.counters()['history_pruned_by_size'] == 0:
        written += 1
        (d.mnt / ('new%d' % written)).write_bytes(os.urandom(256 * KIB))
    at_most(len(listing(history(d))['pruned']), 6, 'files of 100 KiB that went for 256 KiB')
    eq(shown(d, d.mnt / '0', at), old[d.mnt / '0'])


@test(timeout=280)
def versions_that_outgrow_a_small_disk_refuse_no_write(t):
    image = t.image(size=48 * MIB, mkfs_options=('-m', '0'))
    d = t.daemon(db=image.directory + '/tree.db', options=['--log-size', '1M'])
    for i in range(150):
        (d.mnt / ('f%d' % (i % 5))).write_bytes(os.urandom(512 * KIB))
        d.sync()  # a barrier, not a checkpoint
    at_least(count(d, d.mnt), 30, 'versions')


@test
def the_golden_database(t):
    """Written in the year 2200, so that its versions do not expire. Never regenerate it."""
    d = t.daemon(start=False)
    subprocess.run(['tar', '-xf', GOLDEN / 'v1.tar.zst', '-C', d.db.parent], check=True)
    d.start()
    found = listing(history(d))
    del found['position']
    eq(found, json.loads((GOLDEN / 'v1.json').read_text()))
    for path, at, digest in json.loads((GOLDEN / 'v1.contents.json').read_text()):
        eq(hashlib.sha256(shown(d, d.mnt / path, at)).hexdigest(), digest, (path, at))


@test(timeout=600)
def power_cuts(t):
    """What the device has is copied while the daemon is frozen, at times during a checkpoint."""
    image = t.image(size=128 * MIB)
    d = t.daemon(db=image.directory + '/tree.db', options=['--log-size', '1M'])
    d.coterie('set', 'history_versions_max=1024')
    r, generator, recorded = random.Random(3), Generator(3), []
    for cut in range(3):
        for _ in range(4):
            for _ in range(40):
                carry_out(d.mnt, generator.next())
            recorded.append((now(d), state(d.mnt)))
        d.sync()
        for _ in range(r.randrange(100)):
            carry_out(d.mnt, generator.next())
        d.freeze()
        image.snapshot(str(t.dir / 'cut.img'))
        d.signal(signal.SIGCONT)
        with Image(t.dir / ('after%d' % cut), 0, path=str(t.dir / 'cut.img')) as after:
            e = t.daemon('e%d' % cut, db=after.directory + '/tree.db')
            for at, wanted in r.sample(recorded, 4):
                e.coterie('revert', e.mnt, '--to', at, '--yes')
                eq(difference(state(e.mnt), wanted), '', 'cut %d, to %s' % (cut, at))
            e.stop()


@test
def a_damaged_history_does_not_harm_the_tree(t):
    for i, damage in enumerate(("UPDATE history_paths SET data = x'00' WHERE path = x''",
                                "UPDATE history_extents SET data = x'0102'",
                                "UPDATE history_paths SET data = x'00' WHERE path > x''")):
        d = t.daemon('d%d' % i)
        conf = d.mnt / 'conf'
        conf.write_bytes(os.urandom(50000))
        conf.write_text('one')
        d.stop()
        with sqlite3.connect(d.db) as db:
            db.execute(damage)
        db.close()
        d.start()
        conf.write_text('two')
        d.sync(checkpoint=True)
        at = now(d)
        conf.write_text('three')
        eq(shown(d, conf, at), b'two', damage)
        d.stop()
        eq(d.check().returncode, 0)


@test(timeout=400)
def versions_do_not_stay_in_memory(t):
    peaks = {}
    for setting in ('off', 'on'):
        d = t.daemon(setting)
        need_plain_build(d, 'memory is measured')
        d.coterie('set', 'history=' + setting)
        (d.mnt / 'a').mkdir()
        for i in range(500):
            (d.mnt / 'a' / str(i)).write_bytes(b'%d' % i)
        for i in range(100):  # 200,000 versions
            (d.mnt / 'a').rename(d.mnt / ('b%d' % (i % 10)))
            (d.mnt / ('b%d' % (i % 10))).rename(d.mnt / 'a')
        shutil.rmtree(d.mnt / 'a')
        d.sync(checkpoint=True)
        if setting == 'on':
            history(d, d.mnt / 'a/0')  # the first reader checks all tables
        with open('/proc/%d/status' % d.pid) as f:
            peaks[setting] = next(int(line.split()[1]) for line in f if line.startswith('VmHWM'))
    t.note('peak memory in KiB: %s' % peaks)
    at_most((peaks['on'] - peaks['off']) * KIB, 10**7, 'bytes of memory for the history')


def memory(d, field):
    lines = Path('/proc/%d/status' % d.pid).read_text().splitlines()
    return next(int(line.split()[1]) * KIB for line in lines if line.startswith(field + ':'))


def growth(d, action):
    """Of a new daemon's memory at its peak, up to the end of the next checkpoint."""
    d.stop()
    d.start()
    Path('/proc/%d/clear_refs' % d.pid).write_text('5')  # resets VmHWM
    before = memory(d, 'VmRSS')
    action()
    d.sync(checkpoint=True)
    return memory(d, 'VmHWM') - before


def many_files(t, d, top):
    """10 times 10 directories of 1,000 files, without versions."""
    source = t.dir / 'source'
    for i in range(10):
        (source / str(i)).mkdir(parents=True)
        for j in range(1000):
            (source / str(i) / ('guest-%d.conf' % j)).touch()
    d.coterie('set', 'history=off')
    top.mkdir()
    for i in range(10):
        d.coterie('apply', source, '--to', top / str(i))
    d.coterie('set', 'history=on')


@test(timeout=400)
def renaming_a_large_directory_takes_little_memory(t):
    """The bound is on all that the rename takes, with or without a history."""
    d = t.daemon()
    need_plain_build(d, 'memory is measured')
    many_files(t, d, d.mnt / 'old')
    grown = growth(d, lambda: (d.mnt / 'old').rename(d.mnt / 'new'))
    t.note('bytes of memory: %d' % grown)
    at_most(grown, 10**7, 'bytes of memory for a rename of 100,000 files')
    for top, change in (('old', 'renamed to'), ('new', 'renamed from')):
        eq([c for _, c in changes(history(d, d.mnt / top / '9/9'))], [change] * 1001)


@test
def a_removed_pattern_concerns_only_what_it_could_match(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.lock')
    for name in ('z/f', 'z/a.lock', 'y/a.lock'):
        (d.mnt / name).parent.mkdir(exist_ok=True)
        (d.mnt / name).write_text('1')
    at = now(d)
    for name in ('z/f', 'y/a.lock'):
        (d.mnt / name).unlink()
    (d.mnt / 'y').rmdir()
    (d.mnt / 'y').write_text('a file now')
    d.coterie('set', 'history_exclude=')
    d.coterie('diff', d.mnt / 'z/f', '--from', at)
    eq(d.coterie('revert', d.mnt / 'z/f', '--to', at).stderr, '')
    eq((d.mnt / 'z/f').read_text(), '1')
    for name in ('z', 'z/a.lock', 'y'):
        refused(d.coterie('revert', d.mnt / name, '--to', at, check=False), 1, 'not recorded')

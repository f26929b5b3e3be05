"""Damage in the history is reported, costs only what it hits, and leaves the tree alone."""
import os
import random
import shutil
import sqlite3
import subprocess

from daemon import BIN
from harness import at_least, eq, group_options, test, volume
from history_queries import history, now, shown
from versions import listing, refused

group_options(__name__, labels=['asan-nightly'], long=True)

FLIPS = volume(4, 50, soak=500)
PAGE = 2048


class Scene:
    """A stopped daemon whose files had the contents `old` at the position `at`."""

    def __init__(self, t, small=3, name='d'):
        r = random.Random(1)
        self.d = d = t.daemon(name)
        self.old = {'large': r.randbytes(60000), 'large2': r.randbytes(9000)}
        self.old.update(('small%d' % i, r.randbytes(200)) for i in range(small))
        (d.mnt / 'app').mkdir()
        for name, data in self.old.items():
            self.path(name).write_bytes(data)
        self.at = now(d)
        for name in self.old:
            self.path(name).write_text('new')
        d.stop()

    def path(self, name):
        return self.d.mnt / 'app' / name

    def sql(self, statement, *values):
        with sqlite3.connect(self.d.db) as db:
            rows = db.execute(statement, values).fetchall()
        db.close()
        return rows

    def show(self, name):
        return subprocess.run([BIN / 'coterie', '--run-dir', self.d.run_dir, 'show',
                               self.path(name), '--at', self.at], capture_output=True)

    def damaged(self):
        """The names whose old content is refused. None may be wrong, or be called pruned."""
        found = set()
        for name, data in self.old.items():
            done = self.show(name)
            if done.returncode == 0:
                eq(done.stdout == data, True, name)
            else:
                eq((done.stdout, b'damaged' in done.stderr), (b'', True), done.stderr)
                found.add(name)
        return found

    def check_fails(self, *words):
        done = self.d.check()
        eq((done.returncode, all(word in done.stdout for word in words)), (1, True), done.stdout)

    def goes_on(self):
        """Writing, checkpoints and pruning work, and leave a sound database."""
        d = self.d
        d.coterie('set', 'history_versions_max=1', '--yes')
        for text in ('two', 'three'):
            at = now(d)
            for name in self.old:
                self.path(name).write_text(text)
            d.sync(checkpoint=True)
        eq(shown(d, self.path('large'), at), b'two')
        d.stop()
        done = d.check()
        eq(done.returncode, 0, done.stdout + d.log_tail())


def spoil(path, part, mask=b'\x01'):
    """XORs the place where the file has these bytes."""
    data = bytearray(open(path, 'rb').read())
    at = data.index(part)
    for i, bits in enumerate(mask):
        data[at + i] ^= bits
    with open(path, 'r+b') as f:
        f.write(data)


@test
def a_damaged_content_is_called_damaged(t):
    s = Scene(t)
    d = s.d
    spoil('%s-content' % d.db, s.old['large'][100:132])
    s.check_fails('/app/large"', 'damaged')
    d.start()
    eq(s.damaged(), {'large'})
    eq([(x['path'], x['part']) for x in listing(history(d))['damaged']],
       [('/app/large', 'content')])
    eq('is damaged' in d.coterie('history', s.path('large')).stdout, True)
    refused(d.coterie('diff', s.path('large'), check=False), 1, 'damaged')
    refused(d.coterie('revert', d.mnt / 'app', '--to', s.at, check=False), 1, 'damaged', 'large')
    done = d.coterie('revert', d.mnt / 'app', '--to', s.at, '--partial', check=False)
    eq((done.returncode, 'damaged' in done.stderr), (1, True), done.stderr)
    eq({name: s.path(name).read_bytes() for name in s.old}, {**s.old, 'large': b'new'})
    s.goes_on()


@test
def only_what_depends_on_the_bytes_is_lost(t):
    """Appends and patches rest on the content that is damaged, but not on all of it."""
    r = random.Random(2)
    d = t.daemon()
    file, versions = d.mnt / 'file', []
    first, second = r.randbytes(30000), r.randbytes(30000)
    file.write_bytes(first)
    versions.append((now(d), first))
    with open(file, 'ab') as f:
        f.write(second)
    both = now(d)
    file.write_text('new')
    versions.append((now(d), b'new'))
    file.unlink()
    d.stop()
    data = open('%s-content' % d.db, 'rb').read()
    for _ in range(data.count(second[100:132])):
        spoil('%s-content' % d.db, second[100:132])
    d.start()
    refused(d.coterie('show', file, '--at', both, check=False), 1, 'damaged')
    for at, content in versions:
        eq(shown(d, file, at) == content, True, at)


@test
def a_flipped_bit_in_a_row_costs_nothing(t):
    s = Scene(t)
    spoil(s.d.db, s.old['small1'][100:132])
    spoil(s.d.db, b'/app/small2', b'\0\0\0\0\0\x10')
    s.sql('UPDATE history_contents SET ino = ino + 64')
    s.check_fails('block', 'small2', 'index')
    s.d.start()
    eq(s.damaged(), set())
    s.goes_on()


@test
def a_damaged_small_content_spares_its_block(t):
    s = Scene(t)
    spoil(s.d.db, s.old['small1'][100:132], b'\xff' * 16)
    s.check_fails('/app/small1"')
    for _ in range(2):
        s.d.start()
        eq(s.damaged(), {'small1'})
        eq([x['path'] for x in listing(history(s.d))['damaged']], ['/app/small1'])
        s.d.stop()
    s.d.start()
    s.goes_on()


@test
def a_lost_block_spares_the_others(t):
    s = Scene(t, small=60)
    s.sql("UPDATE history_versions SET data = x'00' WHERE id = "
          '(SELECT max(id) FROM history_versions)')
    s.check_fails('a version up to')
    s.d.start()
    lost = s.damaged()
    eq(0 < len(lost) < 40, True, lost)
    eq({x['path'] for x in listing(history(s.d))['damaged']}, {'/app/' + name for name in lost})
    refused(s.d.coterie('revert', s.d.mnt / 'app', '--to', s.at, check=False), 1, 'damaged')
    s.goes_on()


@test
def a_path_without_its_row_does_not_seem_unchanged(t):
    s = Scene(t)
    s.sql('DELETE FROM history_paths WHERE path = ?', b'/app/small1')
    s.check_fails('path is lost')
    d = s.d.start()
    for _ in range(2):
        eq(s.damaged(), {'small1'})
        for path in (s.path('small1'), d.mnt / 'app'):
            refused(d.coterie('revert', path, '--to', s.at, check=False), 1, 'damaged')
        s.path('small1').write_text('a new row')
        d.sync(checkpoint=True)
    eq('damaged_until' in listing(history(d)), True)
    s.goes_on()


def pages_of(s, table):
    return [n for n, in s.sql('SELECT pageno FROM dbstat WHERE name = ? ORDER BY path', table)]


@test
def damaged_pages_stop_no_checkpoint(t):
    """Nobody reads the history before the checkpoint meets the damage."""
    for table in ('paths', 'versions', 'contents', 'extents'):
        s = Scene(t, name=table)
        page, = s.sql('SELECT rootpage FROM sqlite_master WHERE name = ?', 'history_' + table)[0]
        with open(s.d.db, 'r+b') as f:
            os.pwrite(f.fileno(), b'\xff' * PAGE, (page - 1) * PAGE)
        s.check_fails('history')
        s.d.start()
        s.goes_on()


@test(timeout=150 + 3 * FLIPS)
def random_damage_gives_no_wrong_answer(t):
    seed = int(os.environ.get('COTERIE_SEED', '1'))
    r = random.Random(seed)
    s = Scene(t, small=50)
    d, sound = s.d, t.dir / 'sound'
    pages = [n for table in ('paths', 'versions', 'contents', 'extents')
             for n in pages_of(s, 'history_' + table)]
    shutil.copytree(d.db.parent, sound)
    every, noticed = s.old, 0
    for i in range(FLIPS):
        shutil.copytree(sound, d.db.parent, dirs_exist_ok=True)
        at = (r.choice(pages) - 1) * PAGE + r.choice((r.randrange(24), r.randrange(PAGE - 8)))
        mask = r.choice((bytes([1 << r.randrange(8)]), r.randbytes(8)))
        with open(d.db, 'r+b') as f:
            was = os.pread(f.fileno(), len(mask), at)
            os.pwrite(f.fileno(), bytes(a ^ b for a, b in zip(was, mask)), at)
        try:
            faulty = d.check().returncode != 0
            noticed += faulty
            d.log.write_text('')
            d.start()
            done = d.coterie('revert', d.mnt / 'app', '--to', s.at, '--partial', check=False)
            now_has = {name: s.path(name).read_bytes() for name in every}
            eq([name for name in every if now_has[name] not in (every[name], b'new')], [])
            if done.returncode == 0:
                eq(now_has == every, True, 'a revert that reports success')
            else:
                told = 'damaged' in done.stderr or 'starts anew' in d.log_tail()
                eq((faulty, told), (True, True), done.stderr)
            s.goes_on()
        except AssertionError as e:
            raise AssertionError('seed %d, round %d, %s at %d: %s' % (seed, i, mask.hex(), at, e))
    at_least(noticed, 1, 'rounds with damage that matters')

"""Shared writable mappings: one node at a time, and an error on the others."""
import json
from contextlib import ExitStack

from cluster import Layout, on
from harness import at_least, eq, test, volume
from open_files import Python, log_of
from watching import fresh

INSERT = 'db.execute("insert into t values (1)").rowcount'
COUNT = 'db.execute("select count(*) from t").fetchone()[0]'


def connect(path):
    return f'db = sqlite3.connect("{path}", isolation_level=None, timeout=600)'


def mapped_file(c, name):
    directory, d = fresh(c, name)
    (d / 'f').write_bytes(b'.' * 8192)
    return f'{directory}/f', f'fd = os.open("/mnt/{directory}/f", os.O_RDWR)'


def eventually(c, process, line, answer='None'):
    c.wait(lambda: process(line) == answer, 30, line)


@test(timeout=60)
def one_node_maps_at_a_time(c):
    name, open_it = mapped_file(c, 'maps')
    with Python(c, 1) as a, Python(c, 1) as beside, Python(c, 2) as b:
        a.do(open_it, 'm = mmap.mmap(fd, 0)')
        beside.do(open_it, 'm = mmap.mmap(fd, 0)')
        b.do(open_it, 'mmap.mmap(fd, 0, flags=mmap.MAP_PRIVATE).close()')
        eq(b('mmap.mmap(fd, 0)'), 'ENODEV')
        assert f'{name}" is open for reading and writing on node 1' in log_of(c, 2)
        eq(json.loads(c.coterie(2, 'locks', '--json').stdout), [])

        a.do('m[0:1] = b"a"', 'm.flush()')
        eq(beside('m[0:2]'), "b'a.'")
        eq(b('os.pread(fd, 2, 0)'), "b'a.'")
        for line, error in [('os.pwrite(fd, b"b", 1)', 'EBUSY'), ('os.ftruncate(fd, 0)', 'EBUSY'),
                            (f'open("/mnt/{name}", "w")', 'EBUSY'), (open_it, 'EBUSY'),
                            ('fcntl.lockf(fd, fcntl.LOCK_SH)', 'ENOLCK')]:
            eq(b(line), error, line)
        assert f'{name}" has a shared writable mapping on node 1' in log_of(c, 2)
        b.do('os.close(fd)', f'fd = os.open("/mnt/{name}", os.O_RDONLY)')
        eq(b('mmap.mmap(fd, 0, prot=mmap.PROT_READ)[0:2]'), "b'a.'")

        a.do('m.close()', 'os.close(fd)')
        eq(b(open_it), 'EBUSY')
        beside.do('os.close(fd)', 'm[1:2] = b"c"', 'm.close()')
        eventually(c, b, open_it + '; m = mmap.mmap(fd, 0)')
        b.do('m[2:3] = b"b"', 'm.flush()')
        eq(c.read(3, name)[:4], 'acb.')


@test(timeout=60)
def a_dirty_page_does_not_undo_a_write(c):
    name, open_it = mapped_file(c, 'dirty')
    with Python(c, 1) as a, Python(c, 2) as b:
        a.do(open_it, 'm = mmap.mmap(fd, 0)', 'm[0:1] = b"a"', 'm[4096:4097] = b"a"')
        answer = b(f'f = open("/mnt/{name}", "r+b", 0); f.seek(1); f.write(b"b"); '
                   'f.seek(4097); f.write(b"b"); f.close()')
        a.do('m.flush()')
        content = c.read(3, name)
        # EBUSY: the kernel had written the pages back by itself.
        eq(content[0:2] + content[4096:4098], {'None': 'abab', 'EBUSY': 'a.a.'}[answer])
        eq(a('m[:].decode()'), content)
        c.notes.append(f'the write returned {answer}')


@test(timeout=60)
def reads_and_writes_go_on_beside_a_claim(c):
    """The second node's handle bypasses its page cache, which its other handles still use."""
    name, open_it = mapped_file(c, 'direct')
    with Python(c, 1) as a, Python(c, 2) as b:
        a.do(open_it)
        b.do(open_it, f'ro = os.open("/mnt/{name}", os.O_RDONLY)',
             'm = mmap.mmap(ro, 0, prot=mmap.PROT_READ)')
        for i in range(50):
            for writer, text in (a, b'a%03d' % i), (b, b'b%03d' % i):
                writer.do('fcntl.lockf(fd, fcntl.LOCK_EX)', f'os.pwrite(fd, {text}, 0)')
                eq(writer('os.pread(fd, 4, 0)'), repr(text))
                if writer is b:
                    eq(b('os.pread(ro, 4, 0) + m[:4]'), repr(text * 2))
                writer.do('fcntl.lockf(fd, fcntl.LOCK_UN)')
                eq((a('os.pread(fd, 4, 0)'), b('os.pread(fd, 4, 0)')), (repr(text),) * 2)


@test(timeout=120)
def sqlite_rollback_journal_works_on_all_nodes(c):
    path = f'/mnt/{fresh(c, "rollback")[0]}/db'
    with Python(c, 1) as a, Python(c, 2) as b, Python(c, 3) as d:
        a.do(connect(path), 'db.execute("create table t(a)")')
        b.do(connect(path), 'db.execute("pragma mmap_size=1000000").fetchall()')
        d.do(connect(path))
        for p in a, b, d:
            p.say(f'sum({INSERT} for _ in range(10))')
        eq([p.hear() for p in (a, b, d)], ['10'] * 3)
        eq([p(COUNT) for p in (a, b, d)], ['30'] * 3)
        eq(b('db.execute("pragma integrity_check").fetchone()[0]'), 'ok')


def wal_database(c, name, process):
    path = f'/mnt/{fresh(c, name)[0]}/db'
    process.do(connect(path), 'db.execute("pragma journal_mode=wal").fetchall()',
               'db.execute("create table t(a)")')
    return path


@test(timeout=90)
def sqlite_wal_is_refused_on_a_second_node(c):
    with Python(c, 1) as a, Python(c, 1) as beside, Python(c, 2) as b:
        path = wal_database(c, 'wal', a)
        beside.do(connect(path))
        for _ in range(5):
            b.do(connect(path))
            eq((a(INSERT), beside(INSERT), b(INSERT)), ('1', '1', 'sqlite: disk I/O error'))
            b.do('db.close()')
        assert path[len('/mnt'):] + '-shm" ' in log_of(c, 2)
        a.do('db.close()')
        beside.do('db.close()')
        b.do(connect(path))
        eq((b(INSERT), b(COUNT)), ('1', '11'))


@test(timeout=90)
def a_refused_lock_does_not_vouch_for_a_dead_node(c):
    """It would make the next process trust memory whose last stores are lost."""
    name, open_it = mapped_file(c, 'vouch')
    with Python(c, 3) as a, Python(c, 2) as refused, Python(c, 1) as b:
        a.do(open_it, 'm = mmap.mmap(fd, 0)')
        refused.do(open_it, 'fcntl.lockf(fd, fcntl.LOCK_SH)')
        a.do('m[0:1] = b"a"', 'm.flush()', 'm[1:2] = b"a"')
        c.script('kill', 3, 'daemon')
        c.wait(lambda: refused(open_it) == 'EBUSY' and 'on a node that has left' in log_of(c, 2),
               30, 'node 2 blocks the file')
        c.coterie(2, 'sync')
        eq(b(open_it), 'EBUSY')
        refused.do('os.close(fd)')
        eventually(c, b, open_it + '; m = mmap.mmap(fd, 0)')
        eq(b('m[0:2]'), "b'a.'")
    c.script('start', 3, 'daemon')


@test(timeout=180)
@on(Layout(3, token_ms=3000))
def sqlite_wal_is_taken_over_after_a_partition(c):
    """The old holder comes back when the new one has already removed the WAL."""
    with Python(c, 3) as a, Python(c, 2) as b:
        path = wal_database(c, 'takeover', a)
        eventually(c, b, f'open("{path}-shm", "a").close()', 'EBUSY')
        eq([a(INSERT) for _ in range(5)], ['1'] * 5)
        b.do(connect(path))
        eq(b(INSERT), 'sqlite: disk I/O error')
        c.script('partition', '3', '1,2')
        eventually(c, b, INSERT, '1')
        b.do('db.close()')
        c.script('heal')
        c.wait_primary((1, 2, 3), 60, synced=3)
        eq(a(INSERT), 'sqlite: locking protocol')
        assert 'has lost its claim' in log_of(c, 3)
        a.do('db.close()', connect(path))
        eq((a(INSERT), a(COUNT)), ('1', '7'))


@test(timeout=600)
@on(Layout(3, token_ms=3000))
def sqlite_wal_races_lose_nothing(c):
    """Two processes on each node connect, insert and disconnect, all at the same time."""
    with ExitStack() as stack:
        processes = [stack.enter_context(Python(c, n)) for n in (1, 2, 3, 1, 2, 3)]
        path = wal_database(c, 'races', processes[0])
        processes[0].do('db.close()')
        committed = 0
        rounds = volume(20, 100)
        for _ in range(rounds):
            for p in processes:
                for line in connect(path), INSERT, INSERT, 'db.close()':
                    p.say(line)
            committed += [p.hear() for p in processes for _ in range(4)].count('1')
        c.notes.append(f'{committed} of {12 * rounds} inserts were committed')
        at_least(committed, rounds, 'commits')
        for p in processes[:3]:
            eventually(c, p, f'{connect(path)}; rows = {COUNT}')
            eq(p('rows'), str(committed))
            eq(p('db.execute("pragma integrity_check").fetchone()[0]'), 'ok')
            p.do('db.close()')

"""Nobody pushes out the others' history."""
import os
import random
import shutil

from clocked import Clocked
from harness import at_least, at_most, eq, test
from history_queries import history, now, shown
from versions import listing, refused, undo_last

KIB = 1 << 10
USER = 4321


def setup(t, limit, old=b'good\n', name='d'):
    """Root has overwritten one file and deleted another. Returns the position before that."""
    d = t.daemon(name)
    d.coterie('set', 'history_bytes_max=' + limit)
    (d.mnt / 'scratch').mkdir()
    os.chown(d.mnt / 'scratch', USER, USER)
    for path in (d.mnt / 'conf', d.mnt / 'gone'):
        path.write_bytes(old)
    before = now(d)
    (d.mnt / 'conf').write_text('bad')
    (d.mnt / 'gone').unlink()
    return d, before


def scratch(d, uid, names, size, remove=True, checkpoint=True):
    r, top = random.Random(1), os.open(d.mnt / 'scratch', os.O_RDONLY)
    os.seteuid(uid)
    try:
        for name in names:
            if '/' in name:
                os.mkdir(os.path.dirname(name), dir_fd=top)
            fd = os.open(name, os.O_WRONLY | os.O_CREAT, dir_fd=top)
            os.write(fd, r.randbytes(size))
            os.close(fd)
            if remove:
                os.unlink(name, dir_fd=top)
            if remove and '/' in name:
                os.rmdir(os.path.dirname(name), dir_fd=top)
    finally:
        os.seteuid(0)
        os.close(top)
    d.sync(checkpoint=checkpoint)


def kept(d, before):
    return [shown(d, d.mnt / name, before) for name in ('conf', 'gone')]


@test
def a_user_loses_only_their_own_versions(t):
    """Although each of root's is larger than any of theirs."""
    old = random.Random(2).randbytes(150 * KIB)
    d, before = setup(t, '1M', old)
    eq(d.counters()['history_pruned_by_size'], 0)
    scratch(d, USER, ['t%d' % i for i in range(100)], 20 * KIB)
    eq(kept(d, before) == [old, old], True)
    pruned = {p['path'] for p in listing(history(d))['pruned']}
    eq(('/scratch/t0' in pruned, '/scratch/t99' in pruned), (True, False), 'the oldest go first')
    at_least(d.counters()['history_pruned_by_size'], 50, 'pruned versions')
    eq('history_bytes_max' in d.log_tail() and 'user %d lost most' % USER in d.log_tail(), True)


@test
def large_versions_go_before_small_ones_of_the_same_user(t):
    d, before = setup(t, '1M')
    scratch(d, 0, ['t%d' % i for i in range(24)], 100 * KIB)
    eq(kept(d, before), [b'good\n'] * 2)


@test
def many_names_push_out_nothing_and_count_as_pruned(t):
    kinds = [('%d/f', True), ('%d', True), ('%d', False)]
    for i, (form, remove) in enumerate(kinds):
        d, before = setup(t, '64K', name='d%d' % i)
        names = ['x' * 200 + form % k for k in range(300)]
        scratch(d, USER, names[:1], 10, remove=False, checkpoint=False)  # one of the many
        existed, first = now(d), d.mnt / 'scratch' / names[0]
        first.unlink() if remove else first.chmod(0o600)
        scratch(d, USER, names[1:], 10, remove)
        eq(kept(d, before), [b'good\n'] * 2)
        at_most(len(listing(history(d))['pruned']), 100, 'rows of pruned paths')
        first.write_text('again')
        for words in (['show', first, '--at'], ['revert', first, '--to'],
                      ['revert', d.mnt, '--to']):
            refused(d.coterie(*words, existed, check=False), 1, 'pruned')
        d.coterie('revert', d.mnt / 'conf', '--to', before)
        d.stop()
        eq(d.check().returncode, 0)


def names_of(prefix, count):
    return ['%s.%d' % (prefix, i) for i in range(count)]


@test
def what_was_just_deleted_comes_back(t):
    """It takes a fifth of the limit, and all four queues are full."""
    for size in (3 * KIB, 20 * KIB, 100 * KIB):
        d, _ = setup(t, '1M', name='d%d' % size)
        (d.mnt / 'certs').mkdir()
        wanted = {d.mnt / 'certs' / str(i): os.urandom(size) for i in range(204 * KIB // size)}
        for path, data in wanted.items():
            path.write_bytes(data)
        scratch(d, 0, names_of('kept', 100), 3 * KIB, remove=False)
        for prefix, each in ('kept', 3), ('temporary', 3), ('medium', 10), ('large', 70):
            scratch(d, 0, names_of(prefix, 300 // each), each * KIB)
        at_least(d.counters()['history_pruned_by_size'], 1, 'pruned versions')
        before = now(d)
        shutil.rmtree(d.mnt / 'certs')
        d.sync(checkpoint=True)
        d.coterie('revert', d.mnt / 'certs', '--to', before)
        eq({path: path.read_bytes() for path in wanted} == wanted, True, size)


@test
def health_checks_push_out_no_edit(t):
    """Not even one that is as small as their files, or whose backup was soon removed."""
    d, _ = setup(t, '128K')
    conf, states = d.mnt / 'conf', {}
    for i in range(12):
        states[now(d)] = conf.read_bytes()
        backup = conf.rename(d.mnt / ('backup%d' % i))
        conf.write_text(str(i))
        backup.unlink()
        scratch(d, 0, names_of(i, 150), 3)
    at_least(d.counters()['history_pruned_by_size'], 2000, 'pruned versions')
    eq({at: shown(d, conf, at) for at in states}, states)


def check_by_rename(top, i):
    (top / f'{i}.tmp').write_text('ok')
    (top / f'{i}.tmp').rename(top / str(i)).unlink()


def check_with_an_old_time(top, i):
    (top / str(i)).write_text('ok')
    os.utime(top / str(i), (1, 1))
    (top / str(i)).unlink()


def check_and_remove_later(top, i):
    (top / str(i)).write_text('ok')
    if i >= 100:
        (top / str(i - 100)).unlink()


def check_under_names_that_return(top, i):
    path = top / str(i % 40)
    path.mkdir()
    path.rmdir()


@test
def no_kind_of_health_check_pushes_out_an_edit(t):
    """Nor the creation of a file that stays, or the deletion of one that was a day old."""
    for check in (check_by_rename, check_with_an_old_time, check_and_remove_later,
                  check_under_names_that_return):
        clocked = Clocked(t, check.__name__)
        d = clocked.d
        clocked.start()
        d.coterie('set', 'history_bytes_max=128K')
        (d.mnt / 'scratch').mkdir()
        for name in ('conf', 'gone', 'with backup'):
            (d.mnt / name).write_text('good')
        clocked.set(86400)
        (d.mnt / 'conf').write_text('bad')
        (d.mnt / 'gone').unlink()
        (d.mnt / 'new').write_text('bad')
        backup = (d.mnt / 'with backup').rename(d.mnt / 'with backup~')
        (d.mnt / 'with backup').write_text('bad')
        backup.unlink()
        if os.fork() == 0:  # a job of its own
            try:
                os.setsid()
                for i in range(2000):
                    check(d.mnt / 'scratch', i)
                    if i % 100 == 99:
                        d.sync(checkpoint=True)
            finally:
                os._exit(0)
        os.wait()
        at_least(d.counters()['history_pruned_by_size'], 1000, 'pruned versions')
        for name in ('conf', 'gone', 'new', 'with backup'):
            undo_last(d.coterie, d.mnt / name)
        eq({path.name: path.read_text() for path in d.mnt.iterdir() if path.is_file()},
           dict.fromkeys(('conf', 'gone', 'with backup'), 'good'), check.__name__)
        d.stop()
        eq(d.check().returncode, 0)


@test
def a_spool_pushes_out_no_edit(t):
    """Its files stay for minutes."""
    for minutes in (2, 5, 50):
        clocked = Clocked(t, f'd{minutes}')
        d = clocked.d
        clocked.start()
        d.coterie('set', 'history_bytes_max=1M')
        (d.mnt / 'scratch').mkdir()
        old = {d.mnt / str(i): os.urandom(700) for i in range(30)}
        for path, data in old.items():
            path.write_bytes(data)
        before = now(d)
        for path in old:
            path.write_text('edited')
        for batch in range(1, 6):
            scratch(d, 0, names_of(batch, 150), 3 * KIB, remove=False)
            clocked.set(batch * minutes * 60)
            for path in (d.mnt / 'scratch').iterdir():
                path.unlink()
        d.sync(checkpoint=True)
        at_least(d.counters()['history_pruned_by_size'], 300, 'pruned versions')
        eq({path: shown(d, path, before) for path in old} == old, True, minutes)


@test
def a_directory_that_is_renamed_back_and_forth_pushes_out_no_edit(t):
    """Not even one in that directory."""
    clocked = Clocked(t)
    d = clocked.d
    clocked.start()
    d.coterie('set', 'history_bytes_max=256K')
    top, other = d.mnt / 'blue', d.mnt / 'green'
    top.mkdir()
    for path in [d.mnt / 'conf'] + [top / str(i) for i in range(100)]:
        path.write_text('good')
    clocked.set(86400)
    before = now(d)
    for path in (d.mnt / 'conf', top / '7'):
        path.write_text('bad')
    for i in range(50):
        top.rename(other).rename(top)
        d.sync(checkpoint=i % 5 == 4)
    at_least(d.counters()['history_pruned_by_size'], 10000, 'pruned versions')
    eq([shown(d, path, before) for path in (d.mnt / 'conf', top / '7')], [b'good'] * 2)
    d.coterie('revert', top, '--to', before)
    eq({path.read_text() for path in top.iterdir()}, {'good'})
    d.stop()
    eq(d.check().returncode, 0)


@test
def busy_extended_attributes_push_out_no_small_version(t):
    """As the steps of one save, and as versions of their own after an old content."""
    for size, is_new in (50 * KIB, True), (50 * KIB, False), (3 * KIB, False):
        d, before = setup(t, '128K', name=f'd{size}{is_new}')
        busy = d.mnt / 'busy'
        busy.write_text('first')
        if not is_new:
            busy.write_text('second')
        for _ in range(60):
            os.setxattr(busy, 'user.x', os.urandom(size))
        d.sync(checkpoint=True)
        eq(kept(d, before), [b'good\n'] * 2)


@test
def a_busy_path_pushes_out_no_version_of_its_size(t):
    """Also when the history becomes full only later, after a restart."""
    old = random.Random(2).randbytes(3 * KIB)
    d, before = setup(t, '192K', old)
    for _ in range(55):
        (d.mnt / 'busy').write_bytes(os.urandom(3 * KIB))
    d.stop()
    d.start()
    scratch(d, 0, names_of('later', 20), 3 * KIB)
    at_least(d.counters()['history_pruned_by_size'], 10, 'pruned versions')
    eq(kept(d, before) == [old, old], True)


@test
def rows_that_are_merged_far_up_still_refuse_a_revert(t):
    """No directory has enough pruned names for a row of its own."""
    d, _ = setup(t, '64K')
    directories = [d.mnt / 'scratch' / str(i) for i in range(20)]
    files = [top / name for top in directories for name in names_of('x' * 100, 5)]
    for path in files:
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(os.urandom(5 * KIB))
    before = now(d)
    for path in files:
        path.unlink()
    d.sync(checkpoint=True)
    at_most(len(listing(history(d))['pruned']), 30, 'rows of pruned paths')
    refused(d.coterie('revert', directories[0], '--to', before, check=False), 1, 'pruned')
    eq(len(shown(d, files[-1], before)), 5 * KIB)


@test
def the_limit_per_path_is_reported(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=2')
    (d.mnt / 'dir').mkdir()
    for mode in range(0o700, 0o705):
        (d.mnt / 'dir').chmod(mode)
    d.sync(checkpoint=True)
    eq('coterie_history_pruned_by_count_total 4\n' in d.coterie('metrics').stdout, True)
    eq('history_versions_max: 4' in d.log_tail(), True)

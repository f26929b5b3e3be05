"""Nobody pushes out the others' history."""
import os
import random

from harness import at_least, at_most, eq, test
from history_queries import history, now, shown
from versions import listing, refused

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


def scratch(d, uid, names, size, remove=True):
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
    d.sync(checkpoint=True)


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
        scratch(d, USER, names[:1], 10, remove=False)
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

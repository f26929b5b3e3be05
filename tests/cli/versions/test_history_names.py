"""A flood of unique names: what it writes, and that each of its versions is still found."""
import random

from floods import BATCH, check_health, flooded, format_of, sql
from harness import at_least, at_most, eq, test
from history_queries import history, shown
from versions import listing, refused


def bytes_per_check(d):
    def written():
        counters = d.counters()
        return sum(counters[name] for name in ('log_bytes', 'content_bytes', 'home_bytes'))
    d.sync(checkpoint=True)
    before = written()
    check_health(d, BATCH)
    return (written() - before) / BATCH


@test
def a_full_history_writes_at_most_twice_the_first_bytes(t):
    d = t.daemon()
    d.coterie('set', 'history_bytes_max=3M')
    (d.mnt / 'health').mkdir()
    first = bytes_per_check(d)
    oldest, its_position = check_health(d, 2 * BATCH)
    while d.counters()['history_pruned_by_size'] < 10 * BATCH:
        check_health(d, 3 * BATCH)
    for _ in range(3):
        at_most(bytes_per_check(d), 2 * first, 'bytes per name')
    eq(shown(d, *check_health(d, BATCH)), b'ok\n')
    refused(d.coterie('show', oldest, '--at', its_position, check=False), 1)
    refused(d.coterie('diff', d.mnt / 'health', '--from', its_position, check=False), 1, 'pruned')
    d.stop()
    eq(d.check().returncode, 0)


@test
def each_name_is_found_also_when_it_is_used_again(t):
    d, checks = flooded(t)
    versions = listing(history(d, d.mnt / 'health'))['versions']
    eq(len({v['path'] for v in versions}), 4 * BATCH + 1)
    d.stop()
    eq(format_of(d), 3)
    d.start()
    eq(listing(history(d, d.mnt / 'health'))['versions'], versions)
    for path, at in checks:
        path.write_bytes(b'again')
        d.sync(checkpoint=True)
        eq(shown(d, path, at), b'ok\n')
        eq([v['change'] for v in listing(history(d, path))['versions']],
           ['created', 'deleted', 'created'])
    d.stop()
    eq(d.check().returncode, 0)


@test
def they_can_be_forgotten(t):
    d, checks = flooded(t)
    d.coterie('history', 'forget', checks[-1][0])
    eq(listing(history(d, checks[-1][0]))['versions'], [])
    eq(shown(d, *checks[-2]), b'ok\n')
    d.coterie('history', 'forget', d.mnt / 'health', '--all')
    found = listing(history(d, d.mnt / 'health'))
    eq(found['versions'], [])
    at_least(len(found['pruned']), 4 * BATCH, 'forgotten paths')
    d.stop()
    eq(d.check().returncode, 0)


@test
def a_scrub_repairs_their_rows(t):
    d, checks = flooded(t)
    d.stop()
    (key, data), = sql(d, 'SELECT * FROM history_segments WHERE CAST(key AS TEXT) LIKE ?',
                       '%' + checks[-1][0].name)
    sql(d, 'UPDATE history_segments SET data = ? WHERE key = ?',
        data[:-1] + bytes([data[-1] ^ 1]), key)
    eq('can be corrected' in d.check().stdout, True)
    d.start()
    d.coterie('scrub')
    for path, at in checks:
        eq(shown(d, path, at), b'ok\n')
    d.stop()
    eq(d.check().returncode, 0)


@test
def ordinary_use_makes_no_segments(t):
    d = t.daemon()
    for release in range(3):
        (d.mnt / str(release)).mkdir()
        for number in range(BATCH):
            temporary = d.mnt / f'{release}/tmp.{random.getrandbits(48):012x}'
            temporary.write_bytes(b'text')
            temporary.rename(temporary.with_name(str(number)))
        d.sync(checkpoint=True)
    d.stop()
    eq(format_of(d), 2)

"""A reader on a standalone node sees all of a transaction or nothing."""
import os

from daemon import Meter, wait_until
from harness import at_most, group_options, test, volume
from whole_transactions import PROBES, USUAL, check

group_options(__name__, long=True)

ROUNDS = volume(15, 400)


def read_beside_apply(t, kinds, name='d', options=(), **crowd):
    d = t.daemon(name, options=list(options))
    tree = d.mnt / 'conf'
    check(lambda source, *more: d.coterie('apply', source, '--to', tree, *more),
          t.dir / 'source', tree, kinds, ROUNDS, **crowd)
    t.note('%s: %d pauses' % (name, d.counters()['lookup_pauses']))


@test(timeout=volume(200, 900))
def each_kind_of_change(t):
    for kind in PROBES:
        read_beside_apply(t, [kind], kind)


@test(timeout=volume(100, 600))
def all_kinds_together(t):
    read_beside_apply(t, USUAL)


@test(timeout=volume(100, 600))
def on_a_kernel_that_cannot_expire_names(t):
    read_beside_apply(t, USUAL, options=['--expire=no'])


@test(timeout=volume(200, 900))
def beside_calls_that_lock_the_directories(t):
    read_beside_apply(t, USUAL, writers=2)


@test(timeout=volume(200, 900))
def with_new_permissions_of_directories(t):
    read_beside_apply(t, PROBES, writers=1)


@test(timeout=volume(100, 600))
def beside_a_stopped_reader(t):
    read_beside_apply(t, USUAL, stopping=True)


@test
def the_new_files_are_cached_afterwards(t):
    d = t.daemon()
    tree = d.mnt / 'conf'
    check(lambda source, *more: d.coterie('apply', source, '--to', tree, *more),
          t.dir / 'source', tree, USUAL, 3)
    wait_until(lambda: d.status()['notify']['queued'] == 0, 60, 'the herald has finished')
    with Meter(d) as m:
        for _ in range(1000):
            os.stat(tree / 'sub/a.replaced')
            os.path.exists(tree / 'a.renamed.2')
    at_most(m['fuse_requests'], 50, 'requests for 2,000 calls')

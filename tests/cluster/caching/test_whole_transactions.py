"""A reader on another node sees all of a transaction or nothing."""
from harness import group_options, test, volume
from whole_transactions import PROBES, USUAL, check

group_options(__name__, long=True)

TOKEN_MS = 10000
OPTIONS = ('--ack-timeout=60s',)
ROUNDS = volume(6, 300)


def read_beside_apply(c, kinds, name, **crowd):
    c.wait_primary((1, 2, 3), 60, synced=3)
    check(lambda source, *more: c.coterie(1, 'apply', source, '--to', f'/mnt/{name}', *more),
          c.dir / 'source', c.mnt(2) / name, kinds, ROUNDS, **crowd)


@test(timeout=volume(300, 1500))
def each_kind_of_change(c):
    for kind in PROBES:
        read_beside_apply(c, [kind], kind)


@test(timeout=volume(150, 900))
def all_kinds_together(c):
    read_beside_apply(c, USUAL, 'all')


@test(timeout=volume(200, 900))
def beside_calls_that_lock_the_directories(c):
    read_beside_apply(c, USUAL, 'locked', writers=2)


@test(timeout=volume(200, 900))
def with_new_permissions_of_directories(c):
    read_beside_apply(c, PROBES, 'permissions', writers=1)


@test(timeout=volume(150, 900))
def beside_a_stopped_reader(c):
    read_beside_apply(c, USUAL, 'stopped', stopping=True)

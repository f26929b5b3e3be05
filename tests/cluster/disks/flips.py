"""A campaign of flipped bits on one of three nodes. The seed decides the writes and the flips."""
import collections
import contextlib
import os
import random

from damage import (conflicts, file_of, flip, kill, run_dir, start, start_ok, status, wait_reported,
                    wait_whole)
from harness import eq

SUFFIXES = {'': 10, '-oplog': 5, '-content': 4, '-note': 1, '-journal': 1}  # with their weights
MOMENTS = ('stopped', 'killed', 'running, then stopped', 'running, then killed')
SIZES = (10, 200, 1500, 6000, 30000)
NAMES = ['flips/%d' % i for i in range(24)]
HEADER = 100
COMMANDS = (  # each gives the file $1 the content of `input`
    'coterie put /mnt/$1 <input',
    'VISUAL="cp $PWD/input" coterie edit /mnt/$1',
    'rm -rf flips; mkdir flips; cp input $1; coterie apply flips --to /mnt/flips --expose',
    'coterie rule add flips --replace --fix mode /$1 file=0600; coterie put /mnt/$1 <input')


def write_some(c, rng, expected, nodes):
    for _ in range(rng.randint(1, 4)):
        name, data = rng.choice(NAMES), rng.randbytes(rng.choice(SIZES))
        node, script = rng.choice(nodes), rng.choice(COMMANDS + (None,) * 4)
        if script and name in expected:
            (run_dir(c, node) / 'input').write_bytes(data)
            c.inside(node, 'sh', '-ec', 'PATH=$0:$PATH; cd /run/coterie; ' + script, c.bin, name)
        else:
            (c.mnt(node) / name).write_bytes(data)
        expected.setdefault(name, [b'']).append(data)


def check_served(c, node, expected):
    """Until it has healed, a node may fail or be behind, but it makes nothing up."""
    for name, versions in expected.items():
        with contextlib.suppress(OSError):
            eq((c.mnt(node) / name).read_bytes() in versions, True, name)


def pick_offset(rng, data):
    """Mostly a byte that is not zero, since unused space is."""
    kind = rng.random()
    if kind < 0.1:
        return rng.randrange(min(HEADER, len(data)))
    for _ in range(100000 if kind < 0.9 else 1):
        offset = rng.randrange(len(data))
        if data[offset]:
            break
    return offset


def flip_one(c, node, rng):
    sizes = {s: file_of(c, node, s).stat().st_size for s in SUFFIXES}
    suffix, = rng.choices(list(SUFFIXES), [w if sizes[s] else 0 for s, w in SUFFIXES.items()])
    path = file_of(c, node, suffix)
    # From a generator of its own: how many numbers it takes depends on the bytes.
    offset = pick_offset(random.Random(rng.random()), path.read_bytes())
    bit = rng.randrange(8)
    flip(path, offset, bit)
    return 'bit %d of byte %d of %s' % (bit, offset, path.name)


def attempts(c, node):
    path = file_of(c, node, '-aside/attempts')
    return path.stat().st_mtime_ns if path.exists() else 0


def one_round(c, node, rng, expected):
    """Returns whether the node healed."""
    others = [n for n in (1, 2, 3) if n != node]
    moment, before = rng.choice(MOMENTS), attempts(c, node)
    write_some(c, rng, expected, (1, 2, 3))
    if rng.random() < 0.5:
        c.coterie(node, 'sync')
    if moment.startswith('running'):
        c.notes[-1] += ', ' + flip_one(c, node, rng)
        write_some(c, rng, expected, others)
    if moment.endswith('killed'):
        kill(c, node)
    else:
        c.coterie(node, 'stop', check=False)  # its last checkpoint may meet the damage
    if not moment.startswith('running'):
        c.notes[-1] += ', ' + flip_one(c, node, rng)
    c.notes[-1] += ', ' + moment
    write_some(c, rng, expected, others)
    # A healing would end the rescue mount at once. A reader refuses some damage altogether.
    if start(c, node, '--standalone', '--read-only')[0] == 0:
        check_served(c, node, expected)
        c.coterie(node, 'stop')
    start_ok(c, node)
    wait_whole(c)
    write_some(c, rng, expected, [node])
    for name, versions in expected.items():
        eq((c.mnt(node) / name).read_bytes() == versions[-1], True, name)
    eq(conflicts(c, node), [], 'conflict records, although the others have all changes')
    healed = attempts(c, node) not in (0, before)  # a sound stop removes the file
    if healed:
        wait_reported(c, node)
    return healed


def campaign(c, count, seed, node=2):
    rng, expected, outcomes = random.Random(seed), {}, collections.Counter()
    wait_whole(c)
    os.makedirs(c.mnt(1) / 'flips', exist_ok=True)
    for _ in NAMES:
        write_some(c, rng, expected, (1,))
    for number in range(1, count + 1):
        c.notes[:] = ['seed %d, flip %d' % (seed, number)]
        outcomes[one_round(c, node, rng, expected)] += 1
    wait_whole(c)
    eq(status(c, node)['store']['failed'], False)
    aside = file_of(c, node, '-aside')
    eq(set(os.listdir(aside) if aside.exists() else ()) - {'attempts', 'latest', 'oldest'}, set())
    c.notes[:] = ['seed %d: %d flips, %d healings' % (seed, count, outcomes[True])]

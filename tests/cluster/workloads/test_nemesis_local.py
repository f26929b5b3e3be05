"""Random faults in a cluster with both values of `acknowledge`, and a member of the last release.

Node 1 has `local`: each write that it answered is in the tree or in its conflict records, and what
an fsync confirmed is in the tree. The other nodes keep all their promises."""
import contextlib
import errno
import json
import re

import releases
from harness import eq, group_options, test
from test_acknowledge_local import error_of, fsync, lose
from test_conflict_records import wait_alarm
from test_faults import Writer
from test_nemesis import ALL, Keepers, Register, draw_seed, run_faults
from upgrades import released

group_options(__name__, seconds=70, long=True, serial_if_soak=True, release=True)

TOKEN_MS = 1000


def mix(c):
    """From now on, node 1 starts with `local`, and node 3 as the last release."""
    script = c.script

    def by_node(*argv, **options):
        node = argv[1] if argv[0] == 'start' else None
        if node:
            (c.dir / 'daemon.options').write_text('--acknowledge=local\n' * (node == 1))
        with released(c) if node == 3 else contextlib.nullcontext():
            return script(*argv, **options)
    c.script = by_node
    for n in (1, 3):
        c.coterie(n, 'stop')
        c.script('start', n, 'daemon')
        c.wait_primary(ALL, 60, synced=3)
    eq([c.coterie(n, 'get', 'acknowledge').stdout for n in ALL], ['local\n', 'all\n', 'all\n'])
    eq(c.status(3)['version'], releases.LAST)


def listed_records(c, node):
    """One row can stand for the records of several operations."""
    rows = json.loads(c.coterie(node, 'conflicts', '--json').stdout)
    folded = re.findall(r'\((\d+) operations\)', c.coterie(node, 'conflicts').stdout)
    c.notes.append(f'node {node} lists {len(rows)} rows, {len(folded)} of several operations')
    return len(rows) + sum(int(n) - 1 for n in folded)


@test(timeout=600)
def anything(c):
    seed = draw_seed(c)
    mix(c)
    c.coterie(1, 'set', 'ack_timeout=300s')
    lose(c, lambda: c.write(1, 'lost', 'text'), crash=False)
    eq(error_of(fsync, c.mnt(1)), errno.EIO)
    c.coterie(1, 'set', 'ack_timeout=5s')

    early = Writer(c, 1, 'early')
    safe = [Writer(c, 1, 'synced', 'synced'), Writer(c, 2, 'any2'), Writer(c, 3, 'any3'),
            Register(c, 2, 'reg2')]
    keepers = Keepers(c, seed)
    run_faults(c, seed, [early, *safe], keepers)
    for w in safe:
        w.check()
    keepers.check(early=1)

    lost = {f'/early-{i}': str(i) for i in early.acknowledged if not early.holds(2, i)}
    c.notes.append(f'{len(lost)} of {len(early.acknowledged)} early answers were lost')
    for path, text in {**lost, '/lost': 'text'}.items():
        eq(c.coterie(1, 'conflicts', 'show', '--content', path).stdout, text, path)
    wait_alarm(c, ALL, sum(listed_records(c, n) for n in ALL))

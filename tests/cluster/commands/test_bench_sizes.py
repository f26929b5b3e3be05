"""`coterie bench sizes` in a cluster."""
import json
import os
import random

from harness import eq, group_options, test

group_options(__name__, tier='nightly')

TOKEN_MS = 1000
OPTIONS = ['--ack-timeout=60s']
ALL = (1, 2, 3)


@test(timeout=280)
def no_node_loses_a_version(c):
    c.wait_primary(ALL, 60, 3)
    c.coterie(1, 'set', 'history_bytes_max=256K')
    for number in range(3):
        (c.mnt(2) / 'real').write_bytes(random.Random(number).randbytes(20000))

    def facts(node):
        c.coterie(node, 'sync', '--checkpoint')
        return (os.listdir(c.mnt(node)),
                json.loads(c.coterie(node, 'history', '--json').stdout)['versions'])
    before = [facts(node) for node in ALL]
    done = c.coterie(1, 'bench', 'sizes', '/mnt', '--sizes', '64K', '--content', 'random',
                     '--edits', 3, timeout=240)
    assert 'other nodes' in done.stderr, done.stderr
    eq([facts(node) for node in ALL], before)


@test(timeout=280)
def it_needs_a_quorum(c):
    c.wait_primary(ALL, 60, 3)
    c.shutdown(2, 3)
    c.wait_not_primary(1, 60)
    done = c.coterie(1, 'bench', 'sizes', '/mnt', check=False)
    eq((done.returncode, 'read-only: no quorum' in done.stderr), (4, True), done.stderr)
    c.boot(2, 3)

"""`history forget` erases a secret from the files of all nodes."""
import os
import shutil

from erasure import found, leak, new_secrets
from harness import eq, test
from upgrades import ALL, DB, released, restart, settle

TOKEN_MS = 1000
OPTIONS = ['--ack-timeout=60s', '--log-size=1M']


def found_on(c, node, secrets):
    return found(secrets, c.mnt(node).parent / os.path.dirname(DB[1:]))


def leak_everywhere(c, name):
    secrets = new_secrets()
    c.wait_primary(ALL, 60, 3)
    leak(c.mnt(1) / name, secrets)
    eq([found_on(c, n, secrets) != [] for n in ALL], [True] * 3)
    return secrets


@test(timeout=240)
def the_command_waits_for_all_nodes(c):
    secrets = leak_everywhere(c, 'keys')
    shutil.rmtree(c.mnt(2) / 'keys')
    epoch = c.status(1)['epoch']
    said = c.coterie(3, 'history', 'forget', '/mnt/keys', '--all').stdout
    eq(([found_on(c, n, secrets) for n in ALL], said.count('Not reached')), ([[]] * 3, 1), said)
    c.write(2, 'after', 'written')
    eq((c.read(1, 'after'), c.status(1)['epoch']), ('written', epoch))


@test(timeout=240)
def a_node_that_was_off_erases_when_it_returns(c):
    secrets = leak_everywhere(c, 'missed')
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 60, 2)
    shutil.rmtree(c.mnt(1) / 'missed')
    said = c.coterie(1, 'history', 'forget', '/mnt/missed', '--all').stdout
    eq('Not reached: node 3, which is not synced' in said, True, said)
    eq([found_on(c, n, secrets) != [] for n in ALL], [False, False, True])
    c.boot(3)
    c.wait_primary(ALL, 60, 3)
    c.wait(lambda: found_on(c, 3, secrets) == [], 60, 'node 3 has erased')
    c.coterie(3, 'history', 'forget', '/mnt/missed', '--all')


@test(timeout=300)
def a_member_of_the_last_release_erases_too(c):
    with released(c):
        restart(c, 2)
    settle(c)
    secrets = leak_everywhere(c, 'old')
    shutil.rmtree(c.mnt(1) / 'old')
    c.coterie(1, 'history', 'forget', '/mnt/old', '--all')
    eq([found_on(c, n, secrets) for n in ALL], [[]] * 3)
    restart(c, 2)
    settle(c)
    with released(c):  # it opens erased files
        restart(c, 1)
    settle(c)
    eq(c.status(1)['scrub']['repairs_total'], 0)
    restart(c, 1)

"""`history forget` erases a secret from the files of all nodes."""
import os
import re
import shutil

from erasure import found, leak, new_secrets
from harness import eq, test
from open_files import log_of
from upgrades import ALL, DB, released, restart, settle
from versions import position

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


def while_3_is_off(c, change):
    """Node 3 catches up by difference. Returns whether it has kept the version of another file."""
    c.write(1, 'other', 'old')
    c.coterie(1, 'sync')
    at = position(c.status(1))
    c.write(1, 'other', 'new')
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 60, 2)
    c.write(1, 'other', 'newest')
    change()
    c.boot(3)
    c.wait_primary(ALL, 60, 3)
    c.wait_equal()
    return c.coterie(3, 'show', '/mnt/other', '--at', at, check=False).stdout == 'old'


def wait_erased(c, secrets):
    c.wait(lambda: not any(found_on(c, n, secrets) for n in ALL), 60, 'all nodes have erased')


def forget_after_rename(c, node, name):
    """No inode connects the secrets with the forgotten name."""
    for path in list((c.mnt(1) / name).iterdir()):
        path.unlink()
        path.write_text('none')
    (c.mnt(1) / name).rename(c.mnt(1) / 'renamed')
    shutil.rmtree(c.mnt(1) / 'renamed')
    return c.coterie(node, 'history', 'forget', '/mnt/renamed', '--all').stdout


@test(timeout=240)
def a_node_that_was_off_erases_only_what_was_forgotten(c):
    secrets = leak_everywhere(c, 'missed') + leak_everywhere(c, 'moved')

    def forget_both():
        shutil.rmtree(c.mnt(1) / 'missed')
        said = c.coterie(1, 'history', 'forget', '/mnt/missed', '--all').stdout
        eq('Not reached: node 3, which is not synced' in said, True, said)
        forget_after_rename(c, 2, 'moved')
        eq([found_on(c, n, secrets) != [] for n in ALL], [False, False, True])
    eq(while_3_is_off(c, forget_both), True)
    wait_erased(c, secrets)
    log = c.read(3, '.coterie/log')  # which every user can read
    eq(('history forget' in log, re.findall('renamed|[0-9a-f]{32}', log)), (True, []))
    c.coterie(3, 'history', 'forget', '/mnt/missed', '--all')


@test(timeout=240)
def it_drops_everything_if_the_log_has_lost_a_request(c):
    secrets = leak_everywhere(c, 'lost')

    def forget_and_flood():
        shutil.rmtree(c.mnt(1) / 'lost')
        c.coterie(1, 'history', 'forget', '/mnt/lost', '--all')
        c.coterie(1, 'set', 'log_entries_max=16')
        (c.mnt(1) / '.coterie/log').write_text(''.join(f'line {i}\n' for i in range(16)))
        c.coterie(1, 'set', 'log_entries_max=2000')
        c.coterie(1, 'history', 'forget', '/mnt/lost', '--all')
    eq(while_3_is_off(c, forget_and_flood), False)
    eq('cannot tell what was forgotten' in log_of(c, 3), True)
    wait_erased(c, secrets)


@test(timeout=240)
def a_node_that_has_missed_a_hard_link_erases_too(c):
    secrets = leak_everywhere(c, 'linked')

    def relink_and_forget():
        (c.mnt(1) / 'links').mkdir()
        for path in list((c.mnt(1) / 'linked').iterdir()):
            os.link(path, c.mnt(1) / 'links' / path.name)
            path.unlink()
        said = forget_after_rename(c, 1, 'links')
        eq('the hard link /mnt/linked/0,' in said, True, said)
    while_3_is_off(c, relink_and_forget)
    wait_erased(c, secrets)


@test(timeout=300)
def a_member_of_the_last_release_erases_too(c):
    with released(c):
        restart(c, 2)
    settle(c)
    secrets = leak_everywhere(c, 'old')
    forget_after_rename(c, 1, 'old')
    eq([found_on(c, n, secrets) for n in ALL], [[]] * 3)
    secrets = leak_everywhere(c, 'by-old')

    def forget_on_both_releases():
        shutil.rmtree(c.mnt(1) / 'by-old')
        for node, path in (2, '/mnt/by-old'), (1, '/mnt/renamed'):
            c.coterie(node, 'history', 'forget', path, '--all')
    eq(while_3_is_off(c, forget_on_both_releases), False)
    wait_erased(c, secrets)
    restart(c, 2)
    settle(c)
    with released(c):  # it opens erased files
        restart(c, 1)
    settle(c)
    eq(c.status(1)['scrub']['repairs_total'], 0)
    restart(c, 1)

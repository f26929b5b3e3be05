"""Takes a cluster to a released version and back, with its history and a repository."""
import json

from harness import eq
from logins import LOGIN, LOGIN_UID
from upgrades import (ALL, DB, build_release, fall_behind, released, restart, settle,
                      start_at_level_of, writing)

REPOSITORY = '/var/lib/coterie/repo'


class Saved:
    """The versions of one file, each of them in every node's history and in node 1's repository."""

    def __init__(self, c):
        self.c, self.versions = c, []
        c.coterie(1, 'repo', 'init', REPOSITORY)

    def add(self):
        c, text = self.c, f'version {len(self.versions)}\n' * 2000
        c.write(1, 'saved', text)
        position = '{epoch}.{sequence}'.format(**c.status(1))
        backup = json.loads(c.coterie(1, 'repo', 'backup', REPOSITORY, '--json').stdout)['id']
        self.versions.append((text, position, backup))

    def verify(self):
        c = self.c
        c.coterie(1, 'repo', 'verify', REPOSITORY)
        for text, position, backup in self.versions:
            for node in ALL:
                shown = c.coterie(node, 'show', '/mnt/saved', '--at', position).stdout
                assert shown == text, (node, position, shown[:20])
            c.coterie(1, 'repo', 'restore', REPOSITORY, backup, '--to', '/run/restored')
            assert c.inside(1, 'cat', '/run/restored/saved').stdout == text, backup
            c.inside(1, 'rm', '-r', '/run/restored')
        text, position, _ = self.versions[0]
        c.coterie(2, 'revert', '/mnt/saved', '--to', position)
        assert c.read(3, 'saved') == text


def roll(c, saved):
    """Moves each node to the programs in c.bin while another writes. Node 2 gets no clean stop."""
    for node in ALL:
        with writing(c, node % 3 + 1):
            if node == 2:
                c.coterie(node, 'sync')
                c.script('powercut', node)
                c.boot(node)
            else:
                restart(c, node)
            c.wait_primary(ALL, 60, 3)
        saved.add()
    version = c.coterie(1, '--version').stdout.split()[1]
    eq([c.status(n)['version'] for n in ALL], [version] * 3)
    saved.verify()


def go_back(c, version):
    old = start_at_level_of(c, version)
    saved = Saved(c)
    saved.add()
    with released(c, old):
        roll(c, saved)
        for node in ALL:
            c.coterie(node, 'stop')
            c.coterie(node, 'check', DB)


def go_back_after_the_step_to_level_4(c, version):
    """Today's programs raise the level of an older tree, and write what only that level has."""
    start_at_level_of(c, '0.5.0')
    saved = Saved(c)
    saved.add()
    c.coterie(1, 'cluster', 'upgrade')
    c.coterie(1, 'rule', 'add', 'team', 'mode', '/team', 'file=0664', 'quiet=yes')
    c.inside(1, 'sh', '-ec', f'{LOGIN}; mkdir /mnt/team; echo text >/mnt/team/file')
    with released(c, build_release(c, version)):
        roll(c, saved)
        for node in ALL:
            eq(c.status(node)['feature_level'], 4)
            history = json.loads(c.coterie(node, 'history', '/mnt/team', '--json').stdout)
            eq({v.get('login_uid') for v in history['versions']}, {LOGIN_UID})
        (c.mnt(2) / 'team/file').chmod(0o600)
        eq([(c.mnt(node) / 'team/file').stat().st_mode & 0o777 for node in ALL], [0o664] * 3)


def go_forward_back_and_forward(c, version):
    old = build_release(c, version)
    with released(c, old):
        c.down()
        c.up()
        saved = Saved(c)
        saved.add()
    roll(c, saved)
    with released(c, old):
        roll(c, saved)
    roll(c, saved)
    with released(c, old):
        fall_behind(c, 3, 1)  # the old version catches up from the new
    restart(c, 3)
    settle(c)
    c.coterie(1, 'cluster', 'upgrade')
    saved.add()
    saved.verify()

"""The steps of docs/guide/upgrade.md, forward and back, while everyday programs write."""
import contextlib
import json

import releases
from everyday_writers import LAZY_PATHS, Writers
from harness import eq, group_options, test
from rollout import Rollout
from upgrades import ALL, DB, build_release, install, released, settle

group_options(__name__, tier='nightly', seconds=120)

TOKEN_MS = 10000
REPOSITORY = '/var/lib/coterie/repo'
BACKUP = '/var/lib/coterie/backup'


class Site:
    """Three nodes of the last release, each with its own programs and a runner of services."""

    def __init__(self, c):
        self.c, self.old, self.new = c, build_release(c), c.bin
        self.programs = {node: c.dir.parent / f'installed{node}' for node in ALL}
        with released(c):
            c.down()
            # A restart that a loaded machine drags out must not count as a failure of the node.
            c.up('--ack-timeout', '60s', '--read-only-grace', '120s', '--lazy-paths', LAZY_PATHS)
        for node in ALL:
            install(self.old, self.programs[node])
            with released(c, self.programs[node]):
                c.coterie(node, 'stop')
                c.boot(node)
            settle(c)
        (c.mnt(1) / 'app').mkdir()
        c.write(1, 'app/conf', 'first')
        with released(c):
            self.rollout = Rollout(c)
        for node in ALL:
            self.rollout.define(node, 'app', 'path = /mnt/app\ntarget = /run/app\nsettle = 200ms\n'
                                             'reload = cp /run/app/conf /run/loaded\n')
        self.writers = Writers(c, self.programs)
        self.changes = 0

    def change_service(self):
        self.changes += 1
        self.c.write(self.changes % 3 + 1, 'app/conf', str(self.changes))

    def service_is_current(self):
        for node in ALL:
            with released(self.c, self.programs[node]):
                self.rollout.wait('app', 0, node)
            eq(self.c.inside(node, 'cat', '/run/loaded').stdout, str(self.changes))

    def switch(self, node, programs):
        c = self.c
        install(programs, self.programs[node])
        self.writers.wait_for_progress()  # with the commands of one release, and the other's daemon
        self.change_service()
        with released(c, self.programs[node]):
            c.coterie(node, 'restart', '--within', 120)
            eq(c.status(node)['version'], c.coterie(node, '--version').stdout.split()[1])
        self.rollout.kill(node, 'TERM')
        self.rollout.start(node, programs)
        c.wait_primary(ALL, 60, 3)
        self.writers.wait_for_progress()
        self.service_is_current()


def store(c, rollout):
    """What only this release can store. Returns the backup's id, and its position."""
    c.inside(1, 'sh', '-c', f'echo kept | {c.bin}/coterie put /mnt/explained -m "the reason"')
    position = '{epoch}.{sequence}'.format(**c.status(1))
    c.coterie(1, 'repo', 'init', REPOSITORY)
    made = rollout.coterie(1, 'repo', 'backup', REPOSITORY, '--name', 'upgraded', '--json')
    rollout.coterie(1, 'backup', BACKUP)
    c.inside(1, 'sh', '-c', f'echo later | {c.bin}/coterie put /mnt/explained -m "another one"')
    return json.loads(made.stdout)['id'], position


def use_stored(c, backup, position):
    for node in ALL:
        eq('explained' in c.coterie(node, 'changes', '/mnt').stdout, True)
    c.coterie(2, 'revert', '/mnt/explained', '--to', position)
    eq(c.read(3, 'explained'), 'kept\n')
    c.coterie(1, 'repo', 'verify', REPOSITORY)
    eq(c.coterie(1, 'repo', 'cat', REPOSITORY, backup, '/explained').stdout, 'kept\n')
    c.coterie(1, 'repo', 'restore', REPOSITORY, backup, '--db', '/run/from-repository.db')
    c.coterie(1, 'restore', BACKUP, '--db', '/run/from-file.db')
    for name in 'from-repository', 'from-file':
        c.coterie(1, 'check', f'/run/{name}.db')


@test(timeout=900, programs=['rsync', 'perl'])
def forward_and_back_under_everyday_writers(c):
    site = Site(c)
    with contextlib.ExitStack() as stack:
        stack.callback(c.down)
        with contextlib.ExitStack() as running:
            with released(c):
                running.enter_context(site.rollout)
            running.enter_context(site.writers.running())
            for node in ALL:
                site.switch(node, site.new)
            stored = store(c, site.rollout)
            for node in ALL:
                site.switch(node, site.old)
        settle(c)
        eq([c.status(node)['version'] for node in ALL], [releases.LAST] * 3)
        for node in ALL:
            site.writers.verify(node)
        c.notes.append(f'{sum(site.writers.steps.values())} steps of writers')
        with released(c):
            use_stored(c, *stored)
            for node in ALL:
                c.coterie(node, 'stop')
                c.coterie(node, 'check', DB)

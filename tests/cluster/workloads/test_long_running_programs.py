"""An ordinary week does no harm to the programs that run through it.

Each node in turn has its corosync restarted, its disk frozen for a snapshot, and its daemon
restarted. The programs on the other nodes work meanwhile. Those on the node itself are idle, and
must work at the first attempt once it is back. The daemons have their default options.
"""
import collections
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from cluster import Running
from harness import eq, group_options, test

group_options(__name__, seconds=100)

ALL = (1, 2, 3)
HERE = Path(__file__).resolve().parent
DISK = '/var/lib/coterie'
FREEZE_SECONDS = 10
# By name, the kind in long_program.py and the file. A file without {} is shared by all nodes.
PROGRAMS = {
    'service': ('service', 'state{}'),
    'retrying': ('service', 'retried{}'),  # it also tries to save while its node is read-only
    'log': ('log', 'all.log'),
    'journal': ('journal', 'all.db'),
    'journal-reader': ('journal-reader', 'read{}.db'),
    'wal': ('wal-normal', 'wal{}.db'),
    'wal-reader': ('wal-reader', 'wal{}.db'),
    'wal-recent': ('wal', 'recent{}.db'),  # it writes just before each absence
}


def others(node):
    return [n for n in ALL if n != node]


def end(process):
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)  # nsenter and its command
        process.wait()


class Week:
    def __init__(self, c, stack):
        self.c, self.stack = c, stack
        self.scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=c.dir.parent)))
        self.programs, self.watchers = {}, {}
        self.stored = collections.defaultdict(list)  # by file, what was acknowledged
        self.created = []  # in the watched directory
        self.steps = 0

    def start(self, node, *argv, stdout=subprocess.PIPE):
        process = subprocess.Popen(
            ['nsenter', '-t', str(self.c.init_pid(node)), '-m', '-n', '-u', '-p', '--',
             *map(str, argv)], stdin=subprocess.PIPE, stdout=stdout, text=True, process_group=0)
        self.stack.callback(end, process)
        return process

    # --- programs
    def start_programs(self, node):
        for name, (kind, file) in PROGRAMS.items():
            process = self.start(node, sys.executable, HERE / 'long_program.py', kind,
                                 '/mnt/' + file.format(node))
            eq(process.stdout.readline(), 'ok\n', f'{name} starts on node {node}')
            self.programs[node, name] = process

    def attempt(self, node, name):
        self.steps += 1
        process, value = self.programs[node, name], f'{node}-{name}-{self.steps}'
        print(value, file=process.stdin, flush=True)
        result = process.stdout.readline().strip()
        if result == 'ok':
            self.stored[PROGRAMS[name][1].format(node)].append(value)
        return result

    def work(self, nodes, when):
        results = {(node, name): self.attempt(node, name) for node in nodes for name in PROGRAMS}
        eq({who: result for who, result in results.items() if result != 'ok'}, {}, when)
        for node in nodes:
            self.created.append(f'{node}-{self.steps}')
            self.c.write(node, 'watched/' + self.created[-1], 'new')

    def end_programs(self):
        for who, process in self.programs.items():
            process.stdin.close()
            eq(self.c.wait_ended(process, f'{who} ends'), 0, who)

    # --- watchers
    def start_watchers(self, node):
        since = '{epoch}.{sequence}'.format(**self.c.status(node))
        commands = {
            'inotify': (sys.executable, HERE.parent / 'watcher.py', '/mnt/watched'),
            'watch': (self.c.bin / 'coterie', 'watch', '/watched', '--json', '--since', since)}
        for name, argv in commands.items():
            with (self.scratch / f'{name}{node}').open('w') as out:
                self.watchers[node, name] = self.start(node, *argv, stdout=out)

        def is_watching():  # the daemon takes a moment to find a new watch
            self.c.write(others(node)[0], 'watched/probe', str(len(self.events(node, 'watch'))))
            return len(self.events(node, 'inotify')) > 1
        self.c.wait(is_watching, 20, f'the watcher on node {node} gets events')

    def events(self, node, name):
        lines = (self.scratch / f'{name}{node}').read_text().split('\n')[:-1]
        return [json.loads(line) for line in lines]

    def check_watchers(self, node, when):
        def inotify():
            return [e[2] for e in self.events(node, 'inotify')[1:] if 'CREATE' in e[1]]

        def watch():
            return [Path(e['path']).name for e in self.events(node, 'watch')
                    if e['kind'] == 'create']

        for seen in (inotify, watch):
            what = f'{when}: {seen.__name__} on node {node}'
            self.c.wait(lambda: set(self.created) <= set(seen()), 10,
                        lambda: f'{what} lacks {sorted(set(self.created) - set(seen()))}')
            eq(sorted(name for name in seen() if name != 'probe'), sorted(self.created), what)
        eq([e for e in self.events(node, 'watch') if e['kind'] == 'gap'], [], when)

    # --- checks
    def check_node(self, node, when):
        status = self.c.status(node)
        eq((status['fenced_processes'], status['incomplete_files'], status['conflicts']['records']),
           ([], [], 0), when)
        for file in (f'state{node}', f'retried{node}'):
            rival = self.c.inside(others(node)[0], 'flock', '-n', '-E', 9, f'/mnt/{file}.lock',
                                  'true', check=False)
            eq(rival.returncode, 9, f'{when}: {file}.lock keeps a second instance out')
        self.check_watchers(node, when)

    def check_files(self, node):
        for file, values in self.stored.items():
            if file.endswith('.db'):
                eq(self.read_database(node, file), ([('ok',)], values), f'{file} on node {node}')
            else:
                eq(self.c.read(node, file).split(), values if file == 'all.log' else values[-1:],
                   f'{file} on node {node}')

    def read_database(self, node, file):
        """From a copy, because only one node at a time can open it in WAL mode."""
        copy = self.scratch / f'copy{node}'
        copy.mkdir(exist_ok=True)
        for path in self.c.mnt(node).glob(file + '*'):
            shutil.copyfile(path, copy / path.name)
        with closing(sqlite3.connect(copy / file)) as db:
            return (db.execute('PRAGMA integrity_check').fetchall(),
                    [value for value, in db.execute('SELECT value FROM t ORDER BY rowid')])


# --- absences; the body of each `with` runs while the node is away

@contextmanager
def corosync_restart(week, node):
    c = week.c
    c.inside(node, 'sh', '-c',
             'p=$(cat /run/corosync.pid); kill $p; tail --pid $p -s 0.1 -f /dev/null')
    c.wait_primary(others(node), 30, synced=2)
    c.wait_not_primary(node, 30)
    assert 'Read-only' in week.attempt(node, 'retrying')
    yield
    c.script('start', node, 'corosync')


@contextmanager
def snapshot(week, node):
    c, clock = week.c, Running()
    c.inside(node, 'fsfreeze', '--freeze', DISK)
    try:
        week.work(others(node), f'as the disk of node {node} freezes')
        c.wait_primary(others(node), 30, synced=2)
        yield
        clock.sleep(FREEZE_SECONDS - clock.now())
    finally:
        c.inside(node, 'fsfreeze', '--unfreeze', DISK)


@contextmanager
def daemon_restart(week, node):
    restart = week.start(node, week.c.bin / 'coterie', 'restart')
    yield
    eq(week.c.wait_ended(restart, 'the restart'), 0)


def written(c, node):
    return c.status(node)['counters']['fuse_write_bytes']


def start_sync(week, node, before):
    """Returns once the kernel has handed the daemon a changed page, which it may do by itself."""
    sync = week.start(node, 'sync', '--file-system', '/mnt')
    week.c.wait(lambda: written(week.c, node) > before, 10, 'a page is written back')
    return sync


def live_through(week, absence, node, write_back):
    """write_back: the kernel writes the changed pages of SQLite's mapping back meanwhile."""
    c, what = week.c, f'{absence.__name__} on node {node}'
    c.inside(node, 'sync', '--file-system', '/mnt')
    eq(week.attempt(node, 'wal-recent'), 'ok', 'before ' + what)
    before = written(c, node)
    with absence(week, node):
        sync = start_sync(week, node, before) if write_back else None
        week.work(others(node), 'during ' + what)
    c.wait_primary(ALL, 30, synced=3)
    if sync:
        c.wait_ended(sync, 'sync')  # it may fail, because the node was away
    week.work(ALL, 'after ' + what)
    for n in ALL:
        week.check_node(n, 'after ' + what)


@test(timeout=300)
def programs_live_through_it(c):
    c.wait_primary(ALL, 30, synced=3)
    (c.mnt(1) / 'watched').mkdir()
    with ExitStack() as stack:
        week = Week(c, stack)
        for node in ALL:
            week.start_watchers(node)
            week.start_programs(node)
        week.work(ALL, 'at the start')
        for absence in (corosync_restart, snapshot, daemon_restart):
            for node in ALL:
                # On node 1, the changed pages outlast the absence.
                live_through(week, absence, node, node != 1 and absence is not daemon_restart)
        week.end_programs()
        c.wait_equal()
        for node in ALL:
            week.check_files(node)

"""Watches a node's mount with inotify, and finds the herald that raises the events."""
import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from cluster import FACTOR
from daemon import process_state
from harness import eq

ALL = (1, 2, 3)
HERE = Path(__file__).parents[1]  # where watcher.py is
# What there is to hear of others. That a file was opened or read on another node is not told.
TOLD = {'MODIFY', 'ATTRIB', 'CLOSE_WRITE', 'MOVED_FROM', 'MOVED_TO', 'CREATE', 'DELETE',
        'DELETE_SELF', 'MOVE_SELF', 'IGNORED'}


class Watcher:
    """A process on the node that watches; paths are of its /mnt, or absolute."""

    def __init__(self, c, node, *paths, mask=0xfff):
        all_told(c, node)  # what was before is not for this one
        self.process = subprocess.Popen([*enter(c, node), sys.executable, str(HERE / 'watcher.py'),
                                         '--mask=%d' % mask,
                                         *[os.path.join('/mnt', p) for p in paths]],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        eq(self.process.stdout.readline(), b'"ready"\n')
        os.set_blocking(self.process.stdout.fileno(), False)
        self.rest, self.events = b'', []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()

    def look(self):
        data = self.process.stdout.read() or b''
        *lines, self.rest = (self.rest + data).split(b'\n')
        self.events += [(os.path.relpath(path, '/mnt') if path.startswith('/mnt/')
                         else os.path.basename(path), flags, name, cookie)
                        for path, flags, name, cookie in map(json.loads, lines)]
        return self.events

    def wait_for(self, flag, name, seconds=10):
        """What has been heard up to and including that."""
        seconds *= FACTOR
        end = time.monotonic() + seconds
        while not any(flag in e[1] and e[2] == name for e in self.look()):
            if time.monotonic() > end:
                raise AssertionError('no %s of %r within %g s; heard: %s'
                                     % (flag, name, seconds, told(self.events)[-20:]))
            time.sleep(0.005)
        return self.events

    def silence(self, seconds=0.3):
        time.sleep(seconds)
        return told(self.look())

    def take(self):
        self.look()
        taken, self.events = self.events, []
        return taken


def enter(c, node):
    return ['nsenter', '-t', str(c.init_pid(node)), '-m', '-n', '-u', '-p', '--']


def told(events, where=None):
    """Without what is not told and without cookies."""
    return [(e[0], '|'.join(f for f in e[1]), e[2]) for e in events
            if set(e[1]) & TOLD and (where is None or e[0] == where)]


def counters(c, node):
    return {name.removeprefix('notify_'): n
            for name, n in c.status(node)['counters'].items() if name.startswith('notify_')}


def herald_of(c, node):
    """(in the node's namespace, seen from here), once it runs"""
    found = []

    def runs():
        found[:] = find_herald(c, node)
        return found[1]
    c.wait(runs, 20, 'the herald runs')
    return found


def find_herald(c, node):
    inner = c.status(node)['notify']['herald']
    for pid in filter(str.isdigit, os.listdir('/proc')) if inner else ():
        try:
            status = Path('/proc/%s/status' % pid).read_text()
            same = (os.readlink('/proc/%s/ns/pid' % pid)
                    == os.readlink('/proc/%d/ns/pid' % c.init_pid(node)))
        except OSError:
            continue
        if same and re.search(r'^NSpid:.*\s%d$' % inner, status, re.M) and 'mount-herald' in status:
            return inner, int(pid)
    return inner, 0


def all_told(c, node):
    """Nothing waits there any more to be told."""
    c.wait(lambda: c.status(node)['notify']['queued'] == 0, 20,
           'everything is told on node %d' % node)


def stop_herald(c, node):
    """Its number there, and from here."""
    inner, outer = herald_of(c, node)
    os.kill(outer, signal.SIGSTOP)
    c.wait(lambda: process_state(outer) == 'T', 20, 'it has stopped')
    return inner, outer


def fresh(c, name):
    c.wait_primary(ALL, 30, synced=3)
    directory = '%s-%d' % (name, time.monotonic_ns())
    os.mkdir(c.mnt(1) / directory)
    return directory, c.mnt(1) / directory


# Prints what a process sees that sits in a directory and has a file open, whenever it changes.
SITTER = """
import os, sys, time
os.chdir(sys.argv[1])
f = open('held')
seen = None
def look():
    try: where = os.getcwd()
    except OSError as e: where = e.strerror
    return (where, os.readlink('/proc/self/fd/%d' % f.fileno()), os.stat('.').st_nlink,
            os.fstat(f.fileno()).st_nlink, os.fstat(f.fileno()).st_size)
import select
ends = False
while True:
    now = look()
    if now != seen: print(now, flush=True)
    seen = now
    if ends: break
    ends = select.select([0], [], [], 0)[0]  # then once more: what is there at last is seen
"""


class Sitter:
    def __init__(self, c, node, path):
        self.process = subprocess.Popen([*enter(c, node), sys.executable, '-c', SITTER, path],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.first = self.process.stdout.readline()

    def leave(self):
        out = self.first + self.process.communicate()[0]
        return [eval(line) for line in out.splitlines()]


def mounts_in(c, node, directory):
    lines = c.inside(node, 'cat', '/proc/self/mountinfo').stdout.splitlines()
    return [line.split()[4] for line in lines if '/mnt/' + directory in line]

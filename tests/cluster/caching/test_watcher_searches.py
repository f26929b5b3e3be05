"""Heartbeats cost no search for watchers, whose price grows with the number of processes."""
import os
import shutil
import time

from harness import at_most, test
from watching import Watcher, all_told, counters, fresh

OPTIONS = ['--ack-timeout=60s']
PAUSE = 0.6  # at least PAUSE_MIN_MS
SEARCH_PAUSE = 11  # more than SCAN_MAX_MS


def beat(c, directory):
    time.sleep(PAUSE)
    (c.mnt(1) / directory / 'status').write_text(str(time.monotonic()))
    (c.mnt(2) / directory / 'status').read_text()
    all_told(c, 2)


@test(timeout=180)
def heartbeats_need_no_search(c):
    directory, d = fresh(c, 'beats')
    while counters(c, 2)['events'] < 2:
        beat(c, directory)
    before = counters(c, 2)
    for _ in range(3):
        beat(c, directory)
    with Watcher(c, 2, directory) as watcher:
        beat(c, directory)
        watcher.wait_for('CLOSE_WRITE', 'status')
        # The watch must be gone before the next search, and a kill would end only nsenter.
        watcher.process.stdin.close()
        watcher.process.wait()
    after = counters(c, 2)
    replaced = after['callers'] - before['callers']  # a stalled herald's successor searches once
    at_most(after['scans'] - before['scans'], replaced, 'searches')

    # An unwatched program can be run while it is rewritten just as regularly.
    shutil.copy('/bin/true', d / 'program')
    with open(d / 'program', 'ab', buffering=0) as program:
        for _ in range(7):
            time.sleep(PAUSE)
            program.write(b'\0')
            os.fsync(program.fileno())
            all_told(c, 2)
            c.inside(2, f'/mnt/{directory}/program')


@test(timeout=180)
def a_program_can_be_run_once_its_watcher_has_ended(c):
    directory, d = fresh(c, 'ended')
    with Watcher(c, 2, directory) as watcher:
        shutil.copy('/bin/true', d / 'program')
        watcher.wait_for('CLOSE_WRITE', 'program')
        all_told(c, 2)
        watcher.process.stdin.close()
        watcher.process.wait()
    time.sleep(SEARCH_PAUSE)
    with open(d / 'program', 'ab', buffering=0) as program:
        for _ in range(3):
            program.write(b'\0')
            os.fsync(program.fileno())
            time.sleep(PAUSE)
            c.inside(2, f'/mnt/{directory}/program')

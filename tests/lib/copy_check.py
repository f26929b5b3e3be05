"""The shared check of the pmxcfs profile: a copy of config.db that is due restores the tree, or
`coterie check` refuses it. Once the fault has ended, a new copy is good.

A copy is due after an orderly stop, after a checkpoint, and after a period of the refresh timer.
Nothing waits for the real period of 50 s. If a test has shortened it with the failpoint
profile.hurry, the timer alone must bring the file up to date. Otherwise the check asks for a
checkpoint.
"""
import contextlib
import fnmatch
import json
import os
import shutil
import sqlite3
import tempfile
import time
from pathlib import Path

from daemon import pause
from observation import (FACTOR, Unanswered, Unavailable, position_of, position_text, read_file,
                         run)

STALE = 'a stale copy of config.db passes coterie check'
REFUSED = 'a copy of config.db is refused although the fault has ended'
DATABASE = '/var/lib/pve-cluster/config.db'
HURRY = 'profile.hurry'
DUE_SECONDS = 3 * FACTOR  # at least 30 short periods
ROOM_BYTES = 8 << 20  # beside the size of the tree; a disk with less counts as full
PATIENCE = 100


class Copy:
    """A host's file as it is now, and what `coterie check` says about it."""

    def __init__(self, node, directory, source):
        self.node, self.path = node, Path(directory, 'copy.db')
        try:
            self.path.write_bytes(read_file(node.root + source))
        except OSError:
            raise Unavailable('config.db cannot be read') from None
        done = run([node.program, 'check', self.path, '--json'], PATIENCE)
        self.passes = done.returncode == 0
        self.result = json.loads(done.stdout or '{}')
        self.refusal = '; '.join(self.result.get('lines', ())) or done.stderr

    def files(self):
        exported = self.path.with_name('exported.db')
        done = run([self.node.program, 'export', 'pmxcfs', exported, '--from', self.path,
                    '--reset-modes'], PATIENCE)
        if 'it has no tree yet' in done.stderr:
            return {}
        return take_export(done, exported, exported.parent)


def take_export(done, path, directory):
    """The content of each path in the database that `coterie export` has made. Removes it."""
    if done.returncode != 0:
        raise Unanswered(done.stderr)
    path = Path(shutil.move(path, directory / 'taken.db'))  # SQLite opens nothing below /proc/PID
    with contextlib.closing(sqlite3.connect(f'file:{path}?immutable=1', uri=True)) as db:
        rows = {inode: rest for inode, *rest in
                db.execute('SELECT inode, parent, name, data FROM tree WHERE inode != 0')}
    path.unlink()

    def path_of(inode):
        return f'{path_of(rows[inode][0])}/{rows[inode][1]}' if inode else ''
    return {path_of(inode): data for inode, (_, _, data) in rows.items()}


def may_lag(path, probe):
    patterns = probe.settings['lazy_paths']['value'].split(',')
    return os.path.dirname(path) == '/priv/lock' or any(
        fnmatch.fnmatchcase(path if pattern.startswith('/') else os.path.basename(path), pattern)
        for pattern in patterns)


def staleness_problem(copy, probe):
    if copy.result['digest'] == probe.ask('status')['digest']:
        return None
    exported = '/run/exported-for-the-check.db'
    live = take_export(probe.coterie('export', 'pmxcfs', exported, '--reset-modes'),
                       probe.path(exported), copy.path.parent)
    differing = {path for path, _ in live.items() ^ copy.files().items()}
    stale = sorted(path for path in differing if not may_lag(path, probe))
    return f'{STALE}: it differs in {len(stale)} paths, such as {stale[-1]}' if stale else None


def need_working_disk(node, status):
    """Otherwise the daemon can neither refresh the file nor mark it as stale."""
    disk = os.statvfs(node.root + os.path.dirname(DATABASE))
    if disk.f_flag & os.ST_RDONLY or status['store']['failed'] or status['store']['damaged']:
        raise Unavailable('the database cannot be written, so no copy is due')


def is_disk_full(node, status):
    disk = os.statvfs(node.root + os.path.dirname(DATABASE))
    return disk.f_bavail * disk.f_frsize < ROOM_BYTES + status['usage']['bytes']


def refusal_problem(copy, status):
    return None if is_disk_full(copy.node, status) else f'{REFUSED}: {copy.refusal}'


def present_problem(probe):
    """What would be wrong if a copy were due now."""
    with tempfile.TemporaryDirectory() as directory:
        copy = Copy(probe.node, directory, DATABASE)
        if not copy.passes:
            return refusal_problem(copy, probe.ask('status'))
        return staleness_problem(copy, probe)


def problem_of_file(probe, path):
    """Of a copy that a test has made in its own way. A refusal is right for any such copy."""
    with tempfile.TemporaryDirectory() as directory:
        copy = Copy(probe.node, directory, path)
        return staleness_problem(copy, probe) if copy.passes else None


def problem_while_running(probe):
    if not probe.status['has_tree']:
        raise Unavailable('the host has no tree')
    began, is_hurried = time.monotonic(), HURRY in probe.failpoints
    while True:
        need_working_disk(probe.node, probe.ask('status'))
        is_due = time.monotonic() - began > DUE_SECONDS
        problem = present_problem(probe)
        if problem and is_due and probe.has_moved():
            raise Unavailable('the tree is still changing, so no copy is due')
        if is_due or not problem:
            return problem
        # Again each time, because the tree of a member may still be changing.
        if not is_hurried and probe.coterie('sync', '--checkpoint').returncode != 0:
            raise Unavailable('no checkpoint is possible, so no copy is due')
        pause(time.monotonic() - began, 0.02)


def problem_after_stop(node, status):
    """`status` is from just before the stop."""
    need_working_disk(node, status)
    with tempfile.TemporaryDirectory() as directory:
        copy = Copy(node, directory, DATABASE)
    if not copy.passes:
        return refusal_problem(copy, status)
    copied, stopped = position_of(copy.result), position_of(status)
    if copied <= stopped and copy.result['digest'] != status['digest']:
        return (f'{STALE}: it is at {position_text(copied)}, but the daemon was stopped at '
                f'{position_text(stopped)}')
    return None

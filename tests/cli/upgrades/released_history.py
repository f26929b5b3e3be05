"""Checks of the full histories that releases have stored since 0.8.0, for test_released.py."""
import json
import os
import subprocess
from datetime import datetime

from daemon import BIN
from harness import eq
from released_files import (agree, ask, checked_daemon, compare, same_as_archived, stop_and_check,
                            unpack)

SPARED = 'edits/a', 'edits/b', 'theirs/medium'  # root's edits, and another user's


def cksum(content):
    return subprocess.check_output(['cksum'], input=content).decode().strip()


def versions_in(listing):
    """Each line has a path, a position, and the output of cksum(1) or `refused`."""
    return [os.fsdecode(line).split(' ', 2) for line in listing.read_bytes().splitlines()]


def same_versions(d, versions):
    assert versions
    for path, position, wanted in versions:
        done = subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'show', d.mnt / path,
                               '--at', position], capture_output=True)
        got = cksum(done.stdout) if done.returncode == 0 else 'refused'
        eq(got, wanted, (path, position, done.stderr))


def edits_outlast_temporary_names(d, versions):
    """Fills the history again, as a health check would. That makes 8,000 versions."""
    d.coterie('set', 'history_bytes_max=1M', '--yes')
    for i in range(4000):
        probe = d.mnt / f'health/later.{i}'
        probe.write_text(os.urandom(100).hex())
        probe.unlink()
    d.sync(checkpoint=True)
    same_versions(d, [version for version in versions if version[0] in SPARED])
    kept = len(ask(d, 'history')['versions'])
    assert kept < 8000, kept
    scrub = ask(d, 'scrub')
    eq((scrub['result'], scrub['damaged_versions']), ('sound', 0))


def a_full_history_keeps_its_spared_edits(t, version):
    expected = unpack(t.dir, version)
    d, versions = checked_daemon(t, 'db'), versions_in(expected / 'shown')
    compare(d, (expected / 'manifest').read_text())
    same_versions(d, versions)
    got, wanted = ask(d, 'history'), json.loads((expected / 'history.json').read_text())
    eq(got.get('damaged', []), wanted.get('damaged', []))
    agree(got['pruned'], wanted['pruned'], 'path', 'position')
    agree(got['versions'], wanted['versions'],
          'position', 'before', 'path', 'change', 'uid', 'program')
    edits_outlast_temporary_names(d, versions)
    path, oldest, checksum = next(v for v in versions if v[0] == 'edits/a')
    d.coterie('revert', d.mnt / path, '--to', oldest)
    eq(cksum((d.mnt / path).read_bytes()), checksum)
    stop_and_check(d)


def is_counted_again(t, version, name):
    expected = unpack(t.dir, version)
    d, versions = checked_daemon(t, name), versions_in(expected / 'shown-returned')
    same_as_archived(d.mnt, expected / 'returned')
    same_versions(d, versions)
    edits_outlast_temporary_names(d, versions)
    stop_and_check(d)


def a_history_that_0_7_0_has_continued_is_counted_again(t, version):
    is_counted_again(t, version, 'returned')


def an_interrupted_count_of_the_history_is_finished(t, version):
    is_counted_again(t, version, 'counting')


def a_skew_after_the_last_checkpoint_is_kept(t, version):
    expected = unpack(t.dir, version)
    d = t.daemon(db=t.dir / 'skewed/tree.db')
    got = ask(d, 'history')['versions']
    wanted = json.loads((expected / 'skewed.json').read_text())['versions']
    agree(got, wanted, 'position', 'node')
    for ours, theirs in zip(got, wanted):
        for key in 'time', 'writer_time':
            a, b = (datetime.fromisoformat(v.get(key, v['time'])) for v in (ours, theirs))
            assert abs((a - b).total_seconds()) < 10, (ours, theirs)  # the skew is an hour
    stop_and_check(d)

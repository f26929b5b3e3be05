"""What an idle cluster with HA costs the disk of a node, without the pauses.

The daemon flushes once a minute, and the kernel's timers run after each flush."""
import contextlib
import os
import sys
from pathlib import Path

from daemon import BIN
from harness import at_most, eq, group_options, test, volume

sys.path.append(str(Path(__file__).resolve().parents[1] / 'amplification'))

import writeback  # noqa: E402
from proxmox_host import Host  # noqa: E402
from proxmox_idle import Pattern  # noqa: E402

group_options(__name__, long=True)

MIB = 1 << 20
MINUTES_PER_DAY = 24 * 60
WHOLE_CYCLE = volume(False, True)


def mib_per_day(t, mount_options):
    """For a whole cycle, it ends with the first checkpoint. Otherwise there must be none."""
    pattern = Pattern(ha=True, edits=False)
    disk = t.image(size=256 * MIB, mount_options=mount_options)
    with contextlib.closing(Host(BIN / 'coteried-pmxcfs', disk.directory)) as host:
        pattern.prepare(host.mount)
        host.checkpoint()
        disk.settle()
        before, checkpoints = disk.counters(), host.count('checkpoints')
        for minutes in range(1, MINUTES_PER_DAY if WHOLE_CYCLE else 6):
            for second in range(60):
                pattern.update(host.mount, second)
            os.fsync(host.fd)
            host.wait_idle()
            writeback.run_timers(disk)
            if host.count('checkpoints') > checkpoints:
                break
        eq(host.count('checkpoints') > checkpoints, WHOLE_CYCLE, 'a checkpoint')
        mib = (disk.counters() - before).written / MIB * MINUTES_PER_DAY / minutes
    t.note(f'{mib:.1f} MiB per day, from {minutes} minutes')
    return mib


@test(timeout=600)
def on_a_default_ext4(t):
    at_most(mib_per_day(t, 'commit=3600'), 45, 'MiB per day')


@test(timeout=600)
def with_lazytime(t):
    at_most(mib_per_day(t, 'commit=3600,lazytime'), 22, 'MiB per day')

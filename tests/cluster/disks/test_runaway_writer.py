"""A member stays in the cluster while another program takes every free block of its disk."""
import os
import sys
from pathlib import Path

from filler import runaway_writer
from harness import at_most, eq, group_options, test, volume

sys.path.append(str(Path(__file__).resolve().parents[2] / 'amplification'))

from proxmox_idle import Pattern  # noqa: E402

group_options(__name__, seconds=20, long=True)

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow
HOUR = volume(300, 3600)  # seconds of heartbeats
PATTERN = Pattern(ha=True, edits=True)


@test(timeout=600)
def heartbeats_go_on(c):
    c.wait_primary(ALL, 30, synced=3)
    PATTERN.prepare(c.mnt(1))
    for i in range(60):
        (c.mnt(1) / f'old{i % 6}').write_bytes(os.urandom(50000))
    c.coterie(2, 'sync', '--checkpoint')
    # Root's reserved blocks now take CAP_SYS_RESOURCE, for the writer as for the daemon.
    c.inside(2, 'mount', '-o', 'remount,resuid=65534', '/var/lib/coterie')
    with runaway_writer(c.mnt(2).parent / 'var/lib/coterie'):
        c.write(1, 'edit', 'x' * 100)
        c.coterie(2, 'sync', '--checkpoint', check=False)  # it may cost the reserve
        for hour, node in enumerate((2, 1, 2)):
            epoch = c.status(2)['adopted']
            for second in range(hour * HOUR, (hour + 1) * HOUR):
                PATTERN.update(c.mnt(node), second)
            status = c.status(2)
            eq((status['writable'], status['adopted']), (True, epoch), status['reason'])
            at_most(status['counters']['history_pruned_by_size'], 6, 'of 54 old contents')
            if hour == 1:
                c.coterie(2, 'stop', check=False)
                c.script('start', 2, 'daemon')
                c.wait_primary(ALL, 60, synced=3)
    c.wait_equal()

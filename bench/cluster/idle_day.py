"""Disk writes and processor time of an idle three-node HA cluster, extrapolated to a day.

Every 5 s, each node replaces its status file and renews its lock. The manager on the first node
does the same every 10 s. Every node stores all of that, so each gets another filesystem."""
import os
import sys
import time
from collections.abc import Sequence

import writeback
from contenders import FILESYSTEMS, Filesystem, cpu_seconds
from rows import KIB

PERIOD = 10
WARM_UP = 40  # until the filesystems have written back what the preparation changed
DAY = 24 * 3600
CPU = 'CPU ms per node and second'
LAZY = '--lazy-paths=/*/status,/priv/lock/*'
# The other programs of a node: 300 sleeping processes with 43 descriptors each.
BYSTANDERS = '''for _ in {1..40}; do exec {fd}</dev/null; done
for _ in {1..300}; do sleep infinity & done; read -r _; kill $(jobs -p)'''
# (second of the period, node, writer). The writers of a real cluster are not in step.
BEATS = sorted([(3.0, 0, 'manager'), *((half + node * 5 / 3, node, f'agent{node}')
                                       for half in (0, 5) for node in range(3))])


def beat(contender: Filesystem, node: int, writer: str) -> None:
    top = contender.mount(contender.boxes[node])
    lock, new = top / 'priv/lock' / writer, top / writer / 'status.tmp.1'
    if not lock.exists():
        lock.mkdir()
        new.parent.mkdir()
    os.utime(lock, (0, int(time.time())))
    new.write_bytes(os.urandom(KIB))
    new.rename(new.with_name('status'))


def run(contenders: Sequence[Filesystem], seconds: int) -> None:
    began = time.monotonic()
    for period in range(0, seconds, PERIOD):
        for second, node, writer in BEATS:
            time.sleep(max(0, began + period + second - time.monotonic()))
            for contender in contenders:
                beat(contender, node, writer)
    time.sleep(max(0, began + seconds - time.monotonic()))


def measure(contenders: Sequence[Filesystem], minutes: int) -> dict[tuple[str, str], float]:
    """MiB per node and day, by filesystem and contender, and the row CPU.

    The run ends with a checkpoint, so it is a whole cycle of the log. The history makes one due
    about every 36 minutes; a shorter run overstates Coterie's bytes."""
    def written(contender: Filesystem) -> list[int]:
        return [box.disk_bytes() for box in contender.boxes]

    for contender in contenders:
        contender.checkpoint()
    print(f'idle day: {writeback.statement()}', file=sys.stderr)
    with writeback.as_by_default([box.root / 'var/lib' for c in contenders for box in c.boxes]):
        run(contenders, WARM_UP)
        before = [written(c) for c in contenders]
        used = {c: cpu_seconds(c.pids()) for c in contenders}
        run(contenders, minutes * 60)
        result = {(CPU, c.name): (cpu_seconds(c.pids()) - used[c]) * 1000 / (minutes * 60)
                  / len(c.boxes) for c in contenders}
    for contender, first in zip(contenders, before):
        contender.checkpoint()
        for name, start, end in zip(FILESYSTEMS, first, written(contender)):
            result[name, contender.name] = (end - start) * DAY / (minutes * 60) / KIB / KIB
    return result

"""Load for a node whose disk is frozen."""
import contextlib
import os
import signal
import subprocess
import time

from harness import eq

WRITERS, SIZE = 24, 1 << 20


def prepare(tree):
    for name in ('read', 'written'):
        (tree / name).mkdir()
    for i in range(WRITERS):
        (tree / 'written' / str(i)).touch()
    (tree / 'read/file').write_text('content')


def start_writers(tree):
    """More than the daemon has threads, with more data than its content file has room for. Half of
    them are killed as they wait; the others are returned."""
    writers = [subprocess.Popen(['dd', 'if=/dev/urandom', 'of=%s/written/%d' % (tree, i),
                                 'bs=%d' % SIZE, 'count=1', 'conv=notrunc,fsync', 'status=none'])
               for i in range(WRITERS)]
    time.sleep(1)
    for writer in writers[WRITERS // 2:]:
        writer.send_signal(signal.SIGKILL)
    return writers[:WRITERS // 2]


def keep_reading(tree, seconds, ask):
    """Each round also calls ask()."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        reader = subprocess.Popen(
            'ls; ! test -e %s && stat -f . >/dev/null && dd if=file iflag=direct status=none' %
            os.urandom(4).hex(), shell=True, cwd=tree / 'read', stdout=subprocess.PIPE)
        with contextlib.closing(reader.stdout):
            eq((reader.wait(30), reader.stdout.read()), (0, b'file\ncontent'))
        ask()
        time.sleep(0.3)

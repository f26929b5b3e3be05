"""A member whose disk is frozen goes on serving reads, and rejoins afterwards."""
import stalled
from harness import eq, group_options, test, volume

group_options(__name__, seconds=25, long=True)

ALL = (1, 2, 3)
OPTIONS = ('--ack-timeout', '2s', '--hang-kill', '4s')
DISK = '/var/lib/coterie'


@test(timeout=volume(120, 600))
def reads_go_on(c):
    """A peer's write is the first to block, so it does so on the transport's thread."""
    c.wait_primary(ALL, 30, synced=3)
    stalled.prepare(c.mnt(3))
    c.coterie(3, 'sync')
    c.inside(3, 'fsfreeze', '--freeze', DISK)
    try:
        c.write(1, 'busy', 'first')
        writers = stalled.start_writers(c.mnt(3))
        stalled.keep_reading(c.mnt(3), volume(3, 300),
                             lambda: (c.status(3), c.write(1, 'busy', 'again')))
    finally:
        c.inside(3, 'fsfreeze', '--unfreeze', DISK)
    for writer in writers:
        writer.wait()  # it may fail, because the node was expelled
    c.wait_primary(ALL, 60, synced=3)
    c.write(3, 'back', 'again')
    c.wait_equal()
    eq((c.mnt(3) / 'busy').read_text(), 'again')

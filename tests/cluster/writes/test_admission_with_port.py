"""Which calls datagrams admit after a pause, and the tests of admission with them."""
import os
import time

import admission
from direct_port import OPTION, blocked, wait_direct, wait_paths
from harness import at_least, at_most, group_options, test
from open_files import counter

group_options(__name__, seconds=70, includes=[admission])

OPTIONS = [OPTION]
TOKEN_MS = admission.TOKEN_MS
TRIPS = 2
PAUSE_S = 0.15  # longer than the admission window


def messages_after_pause(c, call):
    """The fewest of several tries, since a late datagram gives way to the ring."""
    counts = []
    for _ in range(8):
        time.sleep(PAUSE_S)
        before = counter(c, 1, 'messages_sent')
        call()
        time.sleep(PAUSE_S)
        counts.append(counter(c, 1, 'messages_sent') - before)
    return min(counts)


@test
def only_an_open_takes_the_ring_after_a_pause(c):
    path, temporary = c.mnt(1) / 'paused', c.mnt(1) / 'paused.tmp'

    def replace():
        temporary.write_bytes(os.urandom(8))
        temporary.rename(path)

    def touch():
        os.utime(path, (0, time.time()))

    c.coterie(1, 'set', 'temp_names=*.tmp')
    wait_direct(c)
    replaced = messages_after_pause(c, replace)
    touched = messages_after_pause(c, touch)
    written = messages_after_pause(c, lambda: path.write_bytes(os.urandom(8)))
    at_least(written - touched, TRIPS, 'further messages of an overwrite')
    at_most(replaced - touched, 1, 'further messages of a replace, which is two operations')
    with blocked(c, 3):
        touch()
        wait_paths(c, 1, {2: 'direct', 3: 'blocked'})
        at_least(messages_after_pause(c, touch) - touched, TRIPS, 'further messages')
    wait_direct(c)

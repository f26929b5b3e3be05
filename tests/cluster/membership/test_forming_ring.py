"""What the daemon asks of corosync while a membership forms."""
import os
import re
import signal
import time

from cluster import TWO_AND_DEVICE, on
from harness import eq, group_options, test

group_options(__name__, seconds=35)


def unread_requests(c, node):
    sockets = [line.split() for line in c.inside(node, 'ss', '-Hx').stdout.splitlines()]
    queues = [int(words[2]) for words in sockets if words[4].startswith('@cmap')]
    assert queues, sockets
    return sum(queues)


@test(programs=['ss'])
@on(TWO_AND_DEVICE)
def no_request_to_cmap_makes_corosync_spin(c):
    """corosync waits for the stopped quorum device, for longer than the links' polling period."""
    def log():
        return (c.dir / 'node1/corosync.log').read_text()

    def is_forming():
        return re.findall('A new membership|Completed service', log())[-1] == 'A new membership'

    c.wait_primary((1, 2), 60, synced=2)
    c.wait(lambda: c.status(1)['cluster']['votes'] == 3, 60, 'the device votes')
    device, other = (int(c.script('pid', *which).stdout)
                     for which in ((1, 'qdevice'), (2, 'corosync')))
    os.kill(other, signal.SIGKILL)
    # Stopped any earlier, the device can time out before the membership begins to form.
    c.wait(lambda: 'A processor failed' in log(), 30, 'the token is lost')
    os.kill(device, signal.SIGSTOP)
    c.wait(is_forming, 30, 'a membership forms')
    time.sleep(17)
    eq((unread_requests(c, 1), is_forming()), (0, True))
    c.script('cont', 1, 'qdevice')
    c.wait(lambda: not is_forming(), 60, 'the membership has formed')

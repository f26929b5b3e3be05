"""A daemon that is killed while it stops leaves no process behind."""
import os
import signal
import subprocess
from pathlib import Path

from daemon import wait_until
from harness import test
from threads import threads_of


def of_each_thread(pid, name):
    return [Path(f'/proc/{pid}/task/{thread.id}/{name}').read_text() for thread in threads_of(pid)]


@test(programs=('strace',))
def also_if_its_guardian_is_killed_too(t):
    """As at the end of a container. The daemon is waiting for its own answer, which strace holds
    back, and nobody is left who could disconnect the mount."""
    d = t.daemon()
    children = ' '.join(of_each_thread(d.pid, 'children')).split()
    guardian, = (int(pid) for pid in children
                 if Path(f'/proc/{pid}/comm').read_text() == 'mount-guardian\n')
    tracer = subprocess.Popen(['strace', '-f', '-p', str(d.pid), '-o', t.dir / 'calls', '-e',
                               'trace=writev', '-e', 'inject=writev:delay_enter=1000s'],
                              stderr=subprocess.PIPE)
    try:
        assert b'attached' in tracer.stderr.readline()
        d.expect_alive = False
        d.signal(signal.SIGTERM)
        wait_until(lambda: 'writev(' in (t.dir / 'calls').read_text(), 100, 'the held answer')
        os.kill(guardian, signal.SIGKILL)
        d.signal(signal.SIGKILL)
    finally:
        tracer.kill()
        tracer.communicate()
    try:
        d.wait_gone()
    finally:
        subprocess.run(['umount', '--force', d.mnt], capture_output=True)

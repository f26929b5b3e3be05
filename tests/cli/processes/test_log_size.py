"""The log in the run directory takes memory, so it has a limit. A `log_file` is left alone."""
import contextlib
import os
import signal

from daemon import wait_until
from harness import at_least, at_most, eq, run, test

LIMIT = 8 << 20


@contextlib.contextmanager
def without_syslog(t):
    """The daemon uses /dev/log only if it is writable. The mount is in the test's namespace."""
    with contextlib.ExitStack() as stack:
        if os.path.exists('/dev/log'):
            (t.dir / 'no-syslog').touch()
            run('mount', '--bind', '-o', 'ro', t.dir / 'no-syslog', '/dev/log')
            stack.callback(run, 'umount', '/dev/log')
        yield


def log_at_the_limit(d):
    d.coterie('set', 'sync_level=none')
    os.truncate(d.log, LIMIT)
    d.signal(signal.SIGHUP)
    wait_until(lambda: 'sync_level changed' in d.log_tail(), 100, 'the line in the log')


@test
def the_log_in_the_run_directory_is_rotated(t):
    with without_syslog(t):
        d = t.daemon(options=['--log-file='])
    d.log = d.run_dir / 'coteried.log'
    for _ in range(2):
        before = d.log.stat().st_ino
        log_at_the_limit(d)
        at_most(d.log.stat().st_size, 4096, 'bytes of the new log')
        eq({path.name: path.stat().st_ino for path in d.run_dir.glob('coteried.log.*')},
           {'coteried.log.1': before})


@test
def a_log_file_is_not_rotated(t):
    d = t.daemon()
    log_at_the_limit(d)
    at_least(d.log.stat().st_size, LIMIT, 'bytes of the log')

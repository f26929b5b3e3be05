"""Stops a daemon's work at a failpoint (failpoint_pause in base/failpoint.h)."""
from contextlib import contextmanager

from daemon import wait_until

NAMES = ('history.prune', 'history.forget', 'history.read', 'history.view', 'history.scrub',
         'store.content.sync', 'store.erase.copied', 'store.erase.drafted')


def environment(directory):
    return {'COTERIE_FAILPOINTS': ';'.join(name + '=EAGAIN@1+' for name in NAMES),
            'COTERIE_PAUSE_DIR': str(directory)}


@contextmanager
def paused(directory, log, name, begin):
    """Calls `begin`, and yields its result once the daemon has stopped at the failpoint."""
    def count():
        return log.read_text().count('paused at the failpoint ' + name)
    before = count()
    (directory / name).touch()
    try:
        result = begin()
        wait_until(lambda: count() > before, 60, 'the daemon reaches ' + name)
        yield result
    finally:
        (directory / name).unlink()

"""Who waits on a node without a quorum, and what the node says meanwhile."""
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

from harness import eq, group_options, test
from lock_actor import INSERT, OPEN_WAL, actor, count_rows, fenced
from nemesis import ALL

group_options(__name__, seconds=40)

OPTIONS = ['--ack-timeout=60s', '--gather-time=60s']
TOKEN_MS = 1500
OPEN = 'g = open("/mnt/{0}", "ab", 0); g.write(b"1")'
HOLD = f'f = lock("{{0}}.lock"); {OPEN}; os.fsync(g.fileno())'
# By name: what a program does before the loss and during it, and what its file holds afterwards.
PROGRAMS = {
    'close': (OPEN, 'g.close()', '1'),
    'fsync': (OPEN, 'os.fsync(g.fileno())', '1'),
    'write': (HOLD, 'g.write(b"2"); g.close()', '12'),
    'truncate': (HOLD, 'g.truncate(0); g.close()', ''),
    'open': (HOLD, 'write("{0}", "2")', '2'),
    'sqlite': (OPEN_WAL, INSERT + '; db.close()', None),
}
ALARM = ('import signal; signal.signal(signal.SIGALRM, lambda *_: os.stat("")); '
         'signal.setitimer(0, 0.1); ')


@contextmanager
def others_away(c):
    """Daemons leave and return faster than a ring forms, which suits a busy machine."""
    for node in (1, 2):
        c.coterie(node, 'stop')
    c.wait_not_primary(3, 30)
    yield
    for node in (2, 1):
        c.script('start', node, 'daemon')
    c.wait_primary(ALL, 60, synced=3)


@test(timeout=120)
def accepted_bytes_and_holders_wait_but_others_do_not(c):
    c.wait_primary(ALL, 30, synced=3)
    with ThreadPoolExecutor(len(PROGRAMS)) as pool, ExitStack() as stack:
        do = {name: actor(c, stack) for name in (*PROGRAMS, 'signal')}
        for name, (before, _, _) in PROGRAMS.items():
            eq(do[name](before.format(name)), 'ok')
        eq(do['signal'](HOLD.format('signal') + '; lockf(g, LOCK_EX, 1)'), 'ok')
        with others_away(c):
            calls = {name: pool.submit(do[name], during.format(name))
                     for name, (_, during, _) in PROGRAMS.items()}
            for call in ('g.write(b"2")', 'lockf(g, LOCK_EX, 2)'):
                eq(do['signal'](ALARM + call), 'ENOENT', 'the error of the handler')
            assert c.is_refused(3)
            assert 'read-only' in c.coterie(3, 'sync', check=False).stderr
        eq({name: call.result() for name, call in calls.items()}, dict.fromkeys(calls, 'ok'))
        eq(fenced(c), [])
    texts = {name: text for name, (_, _, text) in PROGRAMS.items() if text is not None}
    eq({name: c.read(1, name) for name in texts}, texts)
    eq((count_rows(c, 1, 'sqlite'), c.read(1, 'signal')), (1, '1'))


@test(timeout=120)
def a_stop_saves_the_bytes_that_wait(c):
    c.wait_primary(ALL, 30, synced=3)
    records = c.status(3)['conflicts']['records']
    with ExitStack() as stack:
        eq(actor(c, stack)(OPEN.format('stop')), 'ok')
        with others_away(c):
            c.coterie(3, 'stop')
            c.script('start', 3, 'daemon')
    eq((c.read(1, 'stop'), c.status(3)['conflicts']['records']), ('', records + 1))


@test(timeout=180)
def a_restart_lets_the_bytes_wait_and_else_saves_them(c):
    for name, wanted in ('short', ('1', 0)), ('long', ('', 1)):
        c.wait_primary(ALL, 30, synced=3)
        records = c.status(3)['conflicts']['records']
        with ThreadPoolExecutor(1) as pool, ExitStack() as stack:
            eq(actor(c, stack)(OPEN.format(name)), 'ok')
            with others_away(c):
                restart = pool.submit(c.coterie, 3, 'restart')
                c.wait(lambda: restart.done() or (name == 'short' and c.status(3)['requests']), 60,
                       'the restart sends the bytes')
            restart.result()
        c.wait_primary(ALL, 60, synced=3)
        eq((c.read(1, name), c.status(3)['conflicts']['records'] - records), wanted, name)


@test(timeout=120)
def a_node_whose_corosync_starts_alone_is_not_writable(c):
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(3, 'set', 'read_only_grace=300s')
    c.script('kill', 3, 'corosync')
    c.script('partition', '1,2', 3)
    c.script('start', 3, 'corosync')
    c.wait_not_primary(3, 30)
    assert '\ncoterie_writable 0\n' in c.coterie(3, 'metrics').stdout
    with ThreadPoolExecutor(1) as pool:
        call = pool.submit(c.write, 3, 'waits', 'all the same')
        c.script('heal')
        call.result()
    c.down()

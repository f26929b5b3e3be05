"""Lock holders that are in the middle of a write when corosync is restarted on their node."""
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from harness import eq, group_options, test
from lock_actor import INSERT, OPEN_WAL, actor, count_rows, fenced, held

group_options(__name__, seconds=25)

ALL = (1, 2, 3)
OPTIONS = ['--read-only-grace=300s', '--stall-timeout=300s', '--ack-timeout=60s',
           '--gather-time=60s']
TOKEN_MS = 1500
BEGIN = f'db.execute("BEGIN"); {INSERT}'
# By name: what a program does before the restart, during it, and afterwards. {} is its file.
PROGRAMS = {
    'synced': (f'{OPEN_WAL}; {BEGIN}', 'db.execute("COMMIT")', INSERT + '; db.close()'),
    'unsynced': (f'{OPEN_WAL}; db.execute("PRAGMA synchronous=NORMAL"); {BEGIN}',
                 'db.execute("COMMIT")', INSERT + '; db.close()'),
    'log': ('f = lock("{0}.lock"); g = open("/mnt/{0}", "ab", 0); g.write(b"1")',
            'os.fsync(g.fileno())', 'g.write(b"2"); g.close(); f.close()'),
    'state': ('f = lock("{0}.lock"); write("{0}.next", "1")',
              'os.rename("/mnt/{0}.next", "/mnt/{0}")',
              'g = open("/mnt/{0}", "a"); g.write("2"); g.close(); f.close()'),
}


def start_alone(c, meanwhile=lambda: None):
    """A new corosync forms a ring of its own before it finds the other nodes."""
    c.script('partition', '1,2', 3)
    c.script('kill', 3, 'corosync', check=False)  # unless it is dead already
    c.script('start', 3, 'corosync')
    c.wait(lambda: c.is_primary(1, synced=2) and not held(c, 1), 60, 'the locks are free')
    c.wait(lambda: 'no quorum' in c.reason(3), 60, lambda: c.reason(3))
    meanwhile()
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)


def writers_go_on(c, signal):
    c.wait_primary(ALL, 30, synced=3)
    with ThreadPoolExecutor(len(PROGRAMS)) as pool, ExitStack() as stack:
        do = {name: actor(c, stack) for name in PROGRAMS}

        def begin(step):
            return {name: pool.submit(do[name], steps[step].format(f'{signal}-{name}'))
                    for name, steps in PROGRAMS.items()}

        def finish(calls):
            eq({name: call.result() for name, call in calls.items()}, dict.fromkeys(calls, 'ok'))

        finish(begin(0))
        c.script(signal, 3, 'corosync')
        calls = begin(1)
        start_alone(c)
        finish(calls)
        eq(fenced(c), [])
        finish(begin(2))
    eq([count_rows(c, 1, f'{signal}-{name}') for name in ('synced', 'unsynced')], [2, 2])
    eq([c.read(1, f'{signal}-{name}') for name in ('log', 'state')], ['12', '12'])
    eq(c.status(3)['conflicts']['records'], 0)


@test(timeout=180)
def writes_that_wait_arrive(c):
    writers_go_on(c, 'kill')


@test(timeout=180)
def writes_that_the_old_corosync_took_arrive_once(c):
    writers_go_on(c, 'stop')


@test(timeout=180)
def a_write_is_refused_and_saved_if_another_node_had_the_lock(c):
    c.wait_primary(ALL, 30, synced=3)
    before, during, _ = PROGRAMS['log']
    with ThreadPoolExecutor(1) as pool, ExitStack() as stack:
        do = actor(c, stack)
        eq(do(before.format('taken')), 'ok')
        c.script('stop', 3, 'corosync')
        call = pool.submit(do, during)
        start_alone(c, lambda: c.inside(1, 'flock', '/mnt/taken.lock', 'true'))
        eq((call.result(), c.read(1, 'taken'), fenced(c)), ('EIO', '', ['/taken.lock']))
        c.wait(lambda: c.status(3)['conflicts']['records'] == 1, 30, 'the line is saved')

"""lazy_paths on three nodes: kills lose nothing, and a node that has lost changes knows it."""
import damage
from damage import ALL, conflicts, kill, run_dir, start_ok, stop, wait_reason, wait_whole
from harness import eq, group_options, test

group_options(__name__, seconds=40)

OPTIONS = [*damage.OPTIONS, '--lazy-paths=/mnt/status', '--lazy-interval=1h']
TOKEN_MS = 3000
WAITS = 'may have lost acknowledged writes'


def halt_while_waiting(c, text, nodes=ALL):
    """Stops all daemons, because survivors would begin an epoch, which flushes. A stall can have
    the same effect, hence the retries."""
    def waiting():
        wait_whole(c, nodes)
        c.write(1, 'status', 'synced')
        c.coterie(1, 'sync')
        c.write(1, 'status', text)
        eq({c.read(n, 'status') for n in nodes}, {text})
        for node in nodes:
            c.script('stop', node, 'daemon')
        if all((run_dir(c, n) / 'lazy-log').exists() for n in nodes):
            return True
        for node in nodes:
            c.script('cont', node, 'daemon')
        return False

    c.wait(waiting, 90, 'the change waits on all nodes')


def contents(c):
    wait_whole(c)
    return {c.read(n, 'status') for n in ALL}


@test(timeout=240)
def all_are_killed_and_one_is_behind(c):
    wait_whole(c)
    stop(c, 3)
    halt_while_waiting(c, 'killed', (1, 2))
    kill(c, 1)
    kill(c, 2)
    start_ok(c, 2)
    start_ok(c, 3)
    wait_whole(c, (2, 3))
    eq(c.read(3, 'status'), 'killed')
    start_ok(c, 1)
    eq((contents(c), [conflicts(c, n) for n in ALL]), ({'killed'}, [[]] * 3))


@test(timeout=240)
def batches_serve_a_replay_and_a_newcomer(c):
    """Node 1 replays them, and node 2 has them from when it wrote them. All must agree."""
    wait_whole(c)
    stop(c, 3)
    for number in range(30):
        c.write(1, 'status', last := f'beat {number}\n' * 300)
    c.coterie(1, 'sync')
    kill(c, 1)
    start_ok(c, 1)
    wait_whole(c, (1, 2))
    start_ok(c, 3)
    eq((contents(c), [conflicts(c, n) for n in ALL]), ({last}, [[]] * 3))
    log = (run_dir(c, 3) / 'coteried.log').read_text()
    assert 'by its log' in log.rpartition('catching up with')[2], log


@test(timeout=240)
def the_records_are_lost_in_the_same_boot(c):
    wait_whole(c)
    stop(c, 3)
    halt_while_waiting(c, 'lost on one', (1, 2))
    kill(c, 1)
    kill(c, 2)
    (run_dir(c, 2) / 'lazy-log').unlink()
    start_ok(c, 2)
    start_ok(c, 3)
    wait_reason(c, 2, WAITS)
    start_ok(c, 1)
    eq(contents(c), {'lost on one'})


@test(timeout=240)
def all_lose_power(c):
    halt_while_waiting(c, 'cut')
    c.script('powercut', *ALL)
    c.boot(1, 2)
    wait_reason(c, 2, WAITS)
    c.boot(3)
    eq(contents(c), {'synced'})

"""What a write costs on a real ring, in operations and messages."""
import itertools
import mmap
import os
import time

from harness import at_least, at_most, eq, test

ALL = (1, 2, 3)
# No probes, no expulsions and no early publishing, however slow the machine is.
OPTIONS = ['--ack-timeout=60s', '--gather-time=60s', '--stall-timeout=3600s',
           '--commit-interval=3600s']
COUNT = 100
BACKGROUND = 5  # operations of the daemons themselves: lines of the cluster log
ACK_IDLE_SECONDS = 0.009  # REPL_ACK_IDLE_MS, less the clock's resolution
WINDOW_SECONDS = 0.099  # ADMIT_WINDOW_MS, likewise


def isolated(moments):
    """How many of the writes between these moments may have come after a pause."""
    return sum(b - a >= WINDOW_SECONDS for a, b in zip(moments, moments[2:]))


def counters(c):
    return {n: c.status(n)['counters'] for n in ALL}


def overwrite(path, sync=False, size=1024):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    os.write(fd, os.urandom(size))
    if sync:
        os.fsync(fd)
    os.close(fd)


def replace(path, **how):
    temporary = path.with_name(path.name + '.tmp.1')
    overwrite(temporary, **how)
    os.rename(temporary, path)


def check_rounds(c, write, rounds):
    """Each round is one message from the writer and one from every other member."""
    c.wait_primary(ALL, 30, synced=3)
    path = c.mnt(1) / 'target'
    overwrite(path)
    before, began = counters(c), time.monotonic()
    moments = [began]
    for _ in range(COUNT):
        write(path)
        moments.append(time.monotonic())
        for n in ALL:
            eq((c.mnt(n) / 'target').read_bytes(), path.read_bytes())
    pauses = (time.monotonic() - began) // ACK_IDLE_SECONDS
    after = counters(c)
    least = rounds * COUNT
    for n in ALL:
        # The writer acknowledges separately only after a pause, and a long one costs it an echo.
        idle = min(pauses, least) + 2 * isolated(moments) if n == 1 else 0
        for name, more in (('operations', BACKGROUND), ('messages_sent', 2 * BACKGROUND + idle)):
            at_least(after[n][name] - before[n][name], least, f'{name} of node {n}')
            at_most(after[n][name] - before[n][name], least + more, f'{name} of node {n}')


@test(timeout=90)
def an_overwrite_is_one_round(c):
    check_rounds(c, overwrite, 1)


@test(timeout=90)
def an_isolated_open_is_two_messages_and_writes_nothing(c):
    c.wait_primary(ALL, 30, synced=3)
    overwrite(c.mnt(1) / 'target')
    before, opens = counters(c), 20
    for _ in range(opens):
        time.sleep(1.1 * WINDOW_SECONDS)
        os.close(os.open(c.mnt(1) / 'target', os.O_WRONLY))
    after = counters(c)
    for n in ALL:
        more = {name: after[n][name] - before[n][name] for name in after[n]}
        at_most(more['operations'], BACKGROUND, f'operations of node {n}')
        at_most(more['log_bytes'], 512 * more['operations'], f'bytes of node {n}')
        echoes = 2 * opens if n == 1 else 0
        at_least(more['messages_sent'], echoes, f'messages of node {n}')
        at_most(more['messages_sent'], echoes + 2 * BACKGROUND, f'messages of node {n}')


@test(timeout=90)
def a_replace_is_three_rounds(c):
    check_rounds(c, replace, 3)


@test(timeout=90)
def an_overwrite_with_fsync_is_one_round(c):
    """A member whose flush takes long acknowledges before and after it, and is asked again."""
    c.wait_primary(ALL, 30, synced=3)
    overwrite(c.mnt(1) / 'target')
    before, moments = counters(c), [time.monotonic()]
    for _ in range(COUNT):
        overwrite(c.mnt(1) / 'target', sync=True)
        moments.append(time.monotonic())
    after = counters(c)
    slow = sum(b - a >= ACK_IDLE_SECONDS for a, b in zip(moments, moments[1:]))
    for n in ALL:
        more = {'operations': 0, 'barriers': 0, 'messages_sent': (3 if n == 1 else 1) * slow}
        more['messages_sent'] += 2 * isolated(moments) if n == 1 else 0
        for name, extra in more.items():
            count = after[n][name] - before[n][name]
            at_least(count, COUNT, f'{name} of node {n}')
            at_most(count, COUNT + extra + 2 * BACKGROUND, f'{name} of node {n}')
    c.notes.append(f'{slow} of {COUNT} were slow')


@test(timeout=90)
def a_synced_save_is_one_flush_on_every_member(c):
    c.wait_primary(ALL, 30, synced=3)
    path, saves = c.mnt(1) / 'target', 20
    for save, size in itertools.product((overwrite, replace), (8192, 32768)):
        for n in ALL:  # ends the burst of an earlier test
            c.coterie(n, 'sync', '--checkpoint')
        before = counters(c)
        for _ in range(saves):
            save(path, sync=True, size=size)
        after = counters(c)
        for n in ALL:
            log, content, home = (after[n][f'{file}_flushes'] - before[n][f'{file}_flushes']
                                  for file in ('log', 'content', 'home'))
            eq((content, home), (0, 0), f'{size} bytes, node {n}')
            at_least(log, saves, f'{size} bytes, node {n}')
            at_most(log, saves + BACKGROUND, f'{size} bytes, node {n}')


@test(timeout=90)
def opening_again_costs_nothing(c):
    """Each node in turn gets the claim, although the last one has kept it."""
    c.wait_primary(ALL, 30, synced=3)
    overwrite(c.mnt(1) / 'shared')
    for n in (*ALL, 1):
        with open(c.mnt(n) / 'shared', 'r+b') as f:
            mmap.mmap(f.fileno(), 0).close()
        before = c.status(n)['counters']['operations']
        for _ in range(COUNT):
            os.close(os.open(c.mnt(n) / 'shared', os.O_RDWR))
        at_most(c.status(n)['counters']['operations'] - before, BACKGROUND, f'node {n}')


@test(timeout=180)
def a_put_is_one_round(c):
    check_rounds(c, lambda path: c.inside(1, 'sh', '-c', 'date +%s%N | "$0" put /mnt/target',
                                          c.bin / 'coterie'), 1)


@test(timeout=90)
def a_replace_through_a_temporary_name_is_two_rounds(c):
    c.coterie(1, 'set', 'temp_names=*.tmp.*')
    try:
        check_rounds(c, replace, 2)
    finally:
        c.coterie(1, 'set', 'temp_names=')


@test(timeout=240, programs=['rsync'])
def copying_takes_no_needless_round(c):
    """Node 2 sends one message in each round."""
    c.wait_primary(ALL, 30, synced=3)
    c.inside(1, 'sh', '-ec', f'mkdir /run/source; cd /run/source; for i in $(seq {2 * COUNT}); do '
             'echo a$i >$i; done; tar cf ../source.tar .; mkdir /mnt/tar')
    for command, most in (('tar xf /run/source.tar -C /mnt/tar', 4.2),
                          ('cp -a /run/source /mnt/cp', 4.2),
                          ('rsync -a /run/source/ /mnt/rsync', 6.2),
                          ('sed -i s/a/b/ /mnt/cp/*', 5.2)):
        before = counters(c)
        c.inside(1, 'sh', '-ec', command)
        after = counters(c)
        sent = [(after[n]['messages_sent'] - before[n]['messages_sent']) / (2 * COUNT) for n in ALL]
        c.notes.append(f'{command}: {sent} messages per file')
        at_most(sent[1], most, command)
        at_most(after[2]['operations_refused'] - before[2]['operations_refused'], BACKGROUND,
                f'refused operations of {command}')
    eq([c.read(3, f'{name}/7') for name in ('tar', 'rsync', 'cp')], ['a7\n', 'a7\n', 'b7\n'])

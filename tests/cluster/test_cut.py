"""What a node had applied before it was cut off, and nobody else: kept when it comes back, and done again."""
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from harness import eq, test
from machine import run

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s', '--gather-time=60s']  # or a truncation can go ahead of its write
SMALL_FRAME = 500  # a token or an acknowledgement fits; an operation with NAME or CONTENT does not
NAME = 'n' * 255
CONTENT = os.urandom(800)


def port_queues(c, verb, *discipline):
    """Of the switch, towards nodes 2 and 3. A port's MTU would also refuse what those nodes send,
    and their corosync would repeat that packet instead of passing the token on."""
    for node in (2, 3):
        run('nsenter', '-t', (c.dir / 'switch.pid').read_text().strip(), '-n', 'tc', 'qdisc', verb, 'dev', 'v%d' % node, 'root', *discipline)


def rewrite(path):
    """In a process of its own. This one starts commands meanwhile, and a child that closes its copy
    of the descriptor would send the truncation ahead of the write."""
    program = """import sys
try:
    with open(sys.argv[1], 'wb') as file:
        file.write(sys.stdin.buffer.read())
except OSError as error:
    print(error.errno)"""
    error = subprocess.run([sys.executable, '-c', program, path], input=CONTENT, check=True,
                           stdout=subprocess.PIPE).stdout
    if error:
        raise OSError(int(error), os.strerror(int(error)))


@test(timeout=120)
def cut_while_writing(c):
    """Nobody hears node 1 any more while it writes. What it applied alone is gone when it comes back, is kept there, and can be done again."""
    c.wait_primary(ALL, 30, synced=3)
    os.mkdir(c.mnt(1) / 'd')
    c.write(1, 'file', 'before')
    _, sequence, _ = c.wait_equal()
    # The ring stays whole, so node 1 delivers its own operations, but the switch drops them.
    port_queues(c, 'add', 'tbf', 'rate', '10mbit', 'burst', SMALL_FRAME, 'limit', '1mb')
    sent = c.status(2)['counters']['messages_sent']
    c.wait(lambda: c.status(2)['counters']['messages_sent'] > sent, 20, 'node 2 has probed the ring, which must not stop it')
    with ThreadPoolExecutor() as pool:
        calls = [pool.submit(os.mknod, c.mnt(1) / 'd' / NAME), pool.submit(rewrite, c.mnt(1) / 'file')]
        try:
            c.wait(lambda: c.status(1)['sequence'] >= sequence + len(calls), 20, 'node 1 has applied both operations')
        finally:
            c.script('partition', '1', '2,3')
            port_queues(c, 'del')
        c.wait_not_primary(1, 30)
    eq([isinstance(call.exception(), OSError) for call in calls], [True, True], 'neither call was acknowledged')
    c.wait_primary((2, 3), 30, synced=2)
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)
    c.wait_equal()
    eq([c.read(n, 'file') for n in ALL], ['before'] * 3)
    records = json.loads(c.coterie(1, 'conflicts', '--json').stdout)
    eq(sorted((r['operation'], r['path']) for r in records), [('create', '/d/' + NAME), ('write', '/file')], 'conflict records')
    eq(c.status(1)['conflicts']['records'], len(records))
    eq({r['node'] for r in records}, {1})
    eq([(c.mnt(n) / 'd' / NAME).exists() for n in ALL], [False] * 3)
    c.coterie(1, 'conflicts', 'apply', *(r['id'] for r in records))
    eq([(c.read(n, 'd/' + NAME), (c.mnt(n) / 'file').read_bytes()) for n in ALL], [('', CONTENT)] * 3)
    eq(json.loads(c.coterie(1, 'conflicts', '--json').stdout), [])
    c.wait_equal()

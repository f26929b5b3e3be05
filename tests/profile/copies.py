"""Makes copies of a host's config.db, and restores them."""
import random

import daemon
import faults
from harness import eq
from hosts import DATABASE, Host

STATE = '/var/lib/pve-cluster'
PLACED = 'was put in place'
HURRY = 'profile.hurry=EIO@1+'  # the refresh timer's period is 100 ms
ONLY_TIMER = 'profile.pause=EIO@1+'  # a pause in the changes brings no refresh


def text(seed, size=9000):
    return random.Random(seed).randbytes(size).hex()


def files(host):
    return {str(p.relative_to(host.tree)): (p.read_bytes(), p.stat().st_mode, p.stat().st_mtime)
            for p in host.tree.rglob('[!.]*') if p.is_file()}


def fill(host, seed=0):
    """Contents in a row and in the content file, and an edit there."""
    for size in 10, 9000, 200000:
        host.write(f'priv/{size}', text(seed, size))
    with open(host.tree / 'priv/200000', 'a') as file:
        file.write(text(seed + 1, 210000))
    return files(host)


def copy(host):
    return host.path(DATABASE).read_bytes()


def is_fresh(host):
    host.path('/run/probe.db').write_bytes(copy(host))
    checked = host.coterie('check', '/run/probe.db', '--json', check=False).stdout
    return host.status()['digest'] in checked


def put(host, data, wipe=False):
    faults.before(host.node)
    if wipe:
        host.run('find', STATE, '-mindepth', '1', '-delete')
    host.path(DATABASE).write_bytes(data)


def start_with(host, failpoints, **kw):
    return host.run('env', 'COTERIE_FAILPOINTS=' + failpoints, daemon.BIN / 'coteried-pmxcfs',
                    '-l', **kw)


def serves(host, wanted, placed=True):
    eq(PLACED in host.start('-l').stderr, placed)
    eq(files(host) == wanted, True, sorted(files(host)))
    eq(host.path(DATABASE).stat().st_nlink, 1, 'names of config.db')
    host.write('later', 'writable')
    host.stop()


def counter(host, name):
    lines = host.coterie('metrics').stdout.splitlines()
    return next(int(line.split()[-1]) for line in lines if line.startswith(f'coterie_{name}_total'))


def checkpoints(host):
    return counter(host, 'checkpoints')


def refreshes(host):
    """Of either kind."""
    return counter(host, 'refreshes') + checkpoints(host)


def stopped_host(t):
    host = Host(t.dir)
    host.start()
    wanted = fill(host)
    host.stop()
    return host, wanted, copy(host)

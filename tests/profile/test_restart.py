"""`coterie restart` refuses no write of Proxmox VE's programs, and costs them no quorum."""
import concurrent.futures
import itertools
import threading

import client
from harness import at_least, eq, test
from hosts import PATIENCE, Host, Network, wait_until
from pvecm import add, create, end

RESTARTS = 10


def writer(host, name):
    """As cfs_lock_file and cfs_write_file do, which first ask for the quorum."""
    lock = host.tree / 'priv/lock' / f'file-{name}'

    def write(number):
        assert host.is_quorate(), 'no quorum'
        lock.mkdir()
        try:
            host.write(name, str(number))
        finally:
            lock.rmdir()
    return write


def overwriter(host):
    return lambda number: (host.tree / 'overwritten').write_text(str(number))


def member_asker(host):
    """A client has to connect again after a restart."""
    connections = [host.client()]

    def ask(number):
        error, reply = connections[-1].call(client.MEMBERS)
        if error < 0:
            connections[-1].close()
            connections.append(host.client())
        assert b'"quorate": 0' not in reply, 'no quorum in the reply'
    return ask


def restart_under_load(host, *others):
    (host.tree / 'priv/lock').mkdir(parents=True, exist_ok=True)
    jobs = [writer(each, f'{each.name}.cfg') for each in (host, *others)]
    jobs += [overwriter(host), member_asker(host)]
    done, errors, rounds = threading.Event(), [], [0] * len(jobs)

    def repeat(index):
        for number in itertools.takewhile(lambda _: not done.wait(0.002), itertools.count()):
            try:
                jobs[index](number)
            except (OSError, AssertionError) as error:
                errors.append(repr(error))
            rounds[index] += 1

    with concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
        running = [pool.submit(repeat, index) for index in range(len(jobs))]
        try:
            for _ in range(RESTARTS):
                host.coterie('restart')
                before = list(rounds)
                wait_until(lambda: all(now > then + 1 for now, then in zip(rounds, before)),
                           PATIENCE, 'the writers go on')
        finally:
            done.set()
    for job in running:
        job.result()
    eq(sorted(set(errors)), [], f'{len(errors)} calls failed')
    at_least(min(rounds), RESTARTS, 'rounds')
    for each in host, *others:
        each.stop()


@test
def on_a_single_host(t):
    host = Host(t.dir)
    host.start()
    restart_under_load(host)


@test
def in_a_cluster_of_one(t):
    host, = Network(t.dir, 1).hosts
    create(host)
    restart_under_load(host)


@test(timeout=600)
def in_a_pair(t):
    network = Network(t.dir, 2)
    alder, birch = network.hosts
    create(alder)
    add(alder, birch)
    birch.start()
    network.wait_complete()
    restart_under_load(alder, birch)


@test(timeout=600)
def on_three_nodes(t):
    alder, birch, cedar = Network(t.dir).start_from_sample()
    restart_under_load(birch, alder, cedar)


@test(timeout=600)
def beside_a_new_node_with_pmxcfs(t):
    alder, birch = Network(t.dir, 2).hosts
    create(alder)
    add(alder, birch)
    pmxcfs = birch.imitate_pmxcfs()
    wait_until(lambda: any(node.get('new_pmxcfs') for node in alder.status()['offline']),
               PATIENCE, 'the new node is known')
    alder.wait_quorate()
    restart_under_load(alder)
    end(pmxcfs)


@test(timeout=600)
def a_host_without_a_quorum_shows_none_afterwards(t):
    network = Network(t.dir)
    alder, *others = network.start_from_sample()
    network.isolate(alder)
    alder.wait_quorate(False)

    def restart():
        wait_until(lambda: alder.status()['reason'].startswith('no quorum'), PATIENCE, 'the view')
        alder.coterie('restart')

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        restarts = pool.submit(lambda: [restart() for _ in range(5)])
        while not restarts.done():
            eq(alder.is_quorate(), False)
        restarts.result()
    for host in alder, *others:
        host.stop()

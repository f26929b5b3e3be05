"""A host that returns changes nothing under a running one, and the remedy for its lost changes
does no harm."""
from daemon import wait_until
from faulty_cluster import Layout
from harness import eq, test
from hosts import PATIENCE
from splitting import PAIR_AND_VOTER, STALE, force, records_on, restart, running, wait_writable

THREE = Layout((1, 1, 1))
MANAGER_LOCK = 'priv/lock/ha_manager_lock'
NEW_GUESTS = range(110, 140)


def prepare(cluster):
    first = cluster.hosts[0]
    for directory in 'priv/lock', *(f'nodes/{host.name}/qemu-server' for host in cluster.hosts):
        (first.tree / directory).mkdir(parents=True)
    return cluster.hosts


def guest(host, number):
    return f'nodes/{host.name}/qemu-server/{number}.conf'


def owners(host, number):
    return [path.parts[-3] for path in host.tree.glob(f'nodes/*/qemu-server/{number}.conf')]


def move_guest(number, source, target):
    (target.tree / guest(source, number)).rename(target.tree / guest(target, number))


def make_guests(host):
    for number in NEW_GUESTS:
        host.write(guest(host, number), 'memory: 4096')


def count_guests(host):
    return sum(len(owners(host, number)) for number in NEW_GUESTS)


def idle(host, minutes):
    """Writes at once what each Proxmox VE host writes in that time, also without HA."""
    for _ in range(minutes):
        for turn in range(12):
            host.write(f'nodes/{host.name}/lrm_status', str(turn))
        for name in 'jobs', 'replication':
            lock = host.tree / f'priv/lock/file-{name}_cfg'
            lock.mkdir()
            lock.rmdir()


def take_turns(cluster, work):
    """The first host is shut down. The second does `work`, and is shut down too. Then the first
    boots, and is forced."""
    first, second = cluster.hosts
    cluster.shut_down(first)
    wait_writable(second)
    work()
    cluster.shut_down(second)
    cluster.boot(first)
    force(first, STALE)


def cut_off(cluster, host):
    """The others keep their quorum."""
    cluster.network.isolate(host)
    cluster.wait_for_ring('Nodes', 1, [host])
    cluster.wait_for_ring('Nodes', 2, [node for node in cluster.nodes if node is not host])
    wait_writable(*(other for other in cluster.hosts if other is not host))


def expect_one_vote(host):
    """`pvecm expected 1`, and force-quorum if the daemon asks for that too."""
    host.run('corosync-quorumtool', '-e', '1')

    def is_decided():
        status = host.status()
        return status['writable'] or status['cluster']['quorate'] and status['force_quorum_helps']
    wait_until(is_decided, PATIENCE, f'{host.name} sees the new votes')
    if not host.status()['writable']:
        host.coterie('--timeout', f'{PATIENCE:.0f}s', 'cluster', 'force-quorum', '--yes')
    wait_writable(host)


def reconnect(cluster, host):
    cluster.network.reconnect(host)
    wait_writable(*cluster.hosts)


def apply_all_conflicts(host):
    """It may refuse."""
    wait_until(lambda: records_on(host), PATIENCE, f'the records of {host.name}')
    host.coterie('conflicts', 'apply', '--all', check=False)


@test(timeout=400)
def a_returning_host_changes_nothing_under_the_running_one(t):
    with running(t, PAIR_AND_VOTER) as cluster:
        forced, returning = prepare(cluster)
        forced.write(guest(returning, 102), 'onboot: 1')
        forced.write('priv/token.cfg', 'erin!ci 1234')
        take_turns(cluster, lambda: idle(returning, 15))
        move_guest(102, returning, forced)
        forced.write('priv/token.cfg', '')
        make_guests(forced)
        (forced.tree / 'priv/lock/storage-shared').mkdir()
        cluster.boot(returning)
        wait_writable(forced, returning)
        eq(owners(returning, 102), [forced.name], 'the owner of the running guest')
        eq((returning.tree / 'priv/lock/storage-shared').exists(), True, 'the lock is held')
        eq((returning.tree / 'priv/token.cfg').read_text(), '', 'the deleted token')
        eq(count_guests(returning), len(NEW_GUESTS), 'new guests')


@test(timeout=400)
def a_restart_does_not_let_a_cut_off_host_overrule_the_majority(t):
    with running(t, THREE) as cluster:
        alone, second, _ = prepare(cluster)
        cut_off(cluster, alone)
        make_guests(second)
        (second.tree / MANAGER_LOCK).mkdir()
        idle(second, 3)
        expect_one_vote(alone)
        restart(cluster, alone)
        wait_writable(alone)
        idle(alone, 1)
        reconnect(cluster, alone)
        eq(count_guests(alone), len(NEW_GUESTS), 'guests of the majority')
        eq((alone.tree / MANAGER_LOCK).exists(), True, 'the lock is held')


@test(timeout=400)
def the_changes_of_a_cut_off_host_become_only_records(t):
    wanted = {'firewall/cluster.fw': 'enable: 1', 'ha/resources.cfg': 'vm: 102',
              'storage.cfg': 'local nfs'}
    with running(t, THREE) as cluster:
        alone, second, third = prepare(cluster)
        for path, content in wanted.items():
            alone.write(path, content)
        cut_off(cluster, alone)
        expect_one_vote(alone)
        alone.write('firewall/cluster.fw', 'enable: 0')
        (alone.tree / 'ha/resources.cfg').unlink()
        alone.write('storage.cfg', 'local')
        idle(second, 5)
        restart(cluster, third)  # so that the epochs do not decide
        wait_writable(second, third)
        idle(third, 5)
        reconnect(cluster, alone)
        wait_until(lambda: records_on(alone) >= wanted.keys(), PATIENCE, 'the records')
        eq({path: (second.tree / path).read_text() for path in wanted}, wanted)


@test(timeout=400)
def a_forced_host_does_not_win_by_writing_last(t):
    with running(t, PAIR_AND_VOTER) as cluster:
        alone, survivor = prepare(cluster)
        alone.write(guest(alone, 100), 'memory: 1024')
        cut_off(cluster, alone)
        move_guest(100, alone, survivor)
        (survivor.tree / MANAGER_LOCK).mkdir()
        idle(survivor, 10)
        expect_one_vote(alone)
        idle(alone, 1)
        reconnect(cluster, alone)
        eq(owners(alone, 100), [survivor.name], 'the owner of the running guest')
        eq((alone.tree / MANAGER_LOCK).exists(), True, 'the lock is held')


@test(timeout=400)
def applying_all_conflicts_keeps_a_moved_guest_and_restores_no_lock(t):
    with running(t, PAIR_AND_VOTER) as cluster:
        forced, returning = prepare(cluster)
        forced.write(guest(forced, 101), 'memory: 1024')

        def recover_the_guest():
            (returning.tree / MANAGER_LOCK).mkdir()
            move_guest(101, forced, returning)
            returning.write(guest(returning, 101), 'memory: 2048')
        take_turns(cluster, recover_the_guest)
        idle(forced, 6)
        cluster.boot(returning)
        wait_writable(forced, returning)
        eq(owners(returning, 101), [forced.name], 'the owner before the command')
        apply_all_conflicts(returning)
        eq(owners(forced, 101), [returning.name], 'hosts that have the moved guest')
        eq((forced.tree / MANAGER_LOCK).exists(), False, 'a lock that nobody holds')


@test(timeout=400)
def applying_all_conflicts_grants_no_access_to_another_guest(t):
    with running(t, PAIR_AND_VOTER) as cluster:
        forced, returning = prepare(cluster)

        def make_guests_and_grant_access():
            for number in 104, 105:
                returning.write(guest(returning, number), 'name: of the returning host')
            returning.write('user.cfg', 'acl:/vms/104:erin')
        take_turns(cluster, make_guests_and_grant_access)
        for number in 104, 106:
            forced.write(guest(forced, number), 'name: of the forced host')
        idle(forced, 5)
        cluster.boot(returning)
        wait_writable(forced, returning)
        apply_all_conflicts(returning)
        eq(owners(forced, 104), [forced.name], 'the owner of guest 104')
        eq((forced.tree / 'user.cfg').read_text(), 'users', 'access to the wrong guest')


@test(timeout=400)
def applying_all_conflicts_brings_no_destroyed_guest_back(t):
    with running(t, PAIR_AND_VOTER) as cluster:
        forced, returning = prepare(cluster)
        for number in 101, 102:
            forced.write(guest(forced, number), 'memory: 1024')

        def move_one_and_destroy_the_other():
            move_guest(101, forced, returning)
            returning.write(guest(returning, 101), 'memory: 2048')
            (returning.tree / guest(forced, 102)).unlink()
        take_turns(cluster, move_one_and_destroy_the_other)
        (forced.tree / guest(forced, 101)).unlink()
        (forced.tree / guest(forced, 102)).rename(forced.tree / guest(returning, 102))
        cluster.boot(returning)
        wait_writable(forced, returning)
        apply_all_conflicts(returning)
        eq((owners(forced, 101), owners(forced, 102)), ([], [returning.name]))
        eq(records_on(returning), {guest(returning, 101), guest(returning, 102)})

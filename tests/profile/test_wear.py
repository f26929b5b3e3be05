"""`coterie wear` and doctor's advice on a host with the profile, and beside pmxcfs."""
import contextlib
import json
import os
import sys
from pathlib import Path

from daemon import BIN, wait_until
from harness import eq, test
from hosts import PATIENCE, Host, Network
from machine import Skip
from wearing import Wear, texts, total, within_15_percent

sys.path.append(str(Path(__file__).resolve().parents[1] / 'amplification'))
from peer import Pmxcfs  # noqa: E402
from proxmox_idle import PATTERNS  # noqa: E402

GUEST = '/nodes/node1/qemu-server/100.conf'


def watch(host):
    return Wear(*host.prefix, BIN / 'coterie', 'wear', '--json')


def wait_on_disk(host, refreshes):
    def done():
        status = host.status()
        return (status['store']['flushed_sequence'] == status['sequence'] and
                status['counters']['refreshes'] + status['counters']['checkpoints'] > refreshes)
    wait_until(done, PATIENCE, 'the flush, and the refresh of config.db')


@test(tier='full')
def a_script_is_named_before_the_heartbeats(t):
    """The minutes pass without pauses."""
    pattern, host = PATTERNS['three nodes with HA'], Host(t.dir)
    host.start()
    host.stop()
    host.path('/etc/coterie/pmxcfs.conf').write_text(
        'lazy_paths = /nodes/*/lrm_status,/ha/*,/priv/lock\ncommit_interval = 100ms\n')
    host.start()
    pattern.prepare(host.tree)
    host.coterie('sync', '--checkpoint')
    wear = watch(host)
    for minute in range(3):
        for second in range(60):
            pattern.update(host.tree, second)
        counters = host.status()['counters']
        host.run('sed', '-i', f'$a# {minute}', '/etc/pve' + GUEST)
        wait_on_disk(host, counters['refreshes'] + counters['checkpoints'])
        wear.wait_for_look()
    report = wear.report()
    first, second = report['paths'][:2]
    eq((report['server'], first['path'], first['program']), ('profile', GUEST, 'sed'), report)
    eq(second['path'], '/ha/manager_status', report)
    eq([round(total(report, row['changes_per_day'])) for row in (first, second)], [3, 18])
    eq(report['programs'][0]['program'], 'sed')
    eq(GUEST in texts(report['advice'])['program'], True, report)


@test(tier='full')
def changes_on_other_nodes_count(t):
    here, there = Network(t.dir).start_from_sample()[:2]
    here.coterie('sync')
    wear = watch(here)
    there.run('sh', '-c', 'echo text >/etc/pve/remote.cfg')
    here.coterie('sync')
    [row] = [row for row in wear.report()['paths'] if row['path'] == '/remote.cfg']
    eq((row['program'], row['node'], row['bytes_per_day'] > 0), ('sh', there.number, True))


@test(tier='full')
def lazytime_is_advised_for_the_profile(t):
    image, host = t.image(size=256 << 20), Host(t.dir)
    host.run('mount', '--bind', image.directory, '/var/lib/pve-cluster')

    def advised():
        findings = json.loads(host.coterie('doctor', '--json', check=False).stdout)
        return [f['level'] for f in findings if 'lazytime' in f['remedy']]

    host.start()
    eq(advised(), ['advice'])
    host.run('mount', '-o', 'remount,lazytime', '/var/lib/pve-cluster')
    eq(advised(), [])
    host.stop()
    host.run('umount', '/var/lib/pve-cluster')


@test(tier='nightly')
def pmxcfs_is_measured_without_a_daemon_of_ours(t):
    if not os.environ.get('COTERIE_PMXCFS'):
        raise Skip('COTERIE_PMXCFS names no pmxcfs')
    pattern, image = PATTERNS['a single host'], t.image(size=256 << 20)
    with contextlib.closing(Pmxcfs(os.environ['COTERIE_PMXCFS'], image.directory)) as peer:
        pattern.prepare(peer.mount)
        image.settle()
        before = image.counters()
        wear = Wear('nsenter', '-t', peer.process.pid, '-m', BIN / 'coterie', 'wear', '--json')
        for second in range(120):
            pattern.update(peer.mount, second)
        image.settle()
        report, device = wear.report(), image.counters() - before
    eq((report['server'], report['device']['name']), ('pmxcfs', image.device))
    eq(report['paths'], None)
    within_15_percent(total(report, report['device']['bytes_per_day']), device.written, report)
    eq(0 < report['daemon']['bytes_per_day'], True, report)
    eq(list(texts(report['notes'])), ['short'])

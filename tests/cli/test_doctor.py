"""coterie doctor: with a daemon, without one, and every fault that it knows."""
import fcntl
import hashlib
import json
import os
import signal
import subprocess
import time

from daemon import BIN
from harness import eq, group_options, test

group_options(__name__, tier='quick', labels=['asan'])

GOOD = {
    'totem': {'version': '2', 'cluster_name': 'test', 'token': '1000'},
    'quorum': {'provider': 'corosync_votequorum'},
    'nodes': 3,
}


def corosync_conf(t, totem=None, quorum=None, nodes=3, address='127.0.0.1', device=None):
    """A file like GOOD but for what is given; None as a value leaves a key out."""
    lines = []
    for name, more in (('totem', totem), ('quorum', quorum)):
        lines.append(name + ' {')
        lines += ['    %s: %s' % (k, v) for k, v in {**GOOD[name], **(more or {})}.items() if v is not None]
        if name == 'quorum' and device:
            lines += ['    device {', '        model: %s' % device, '    }']
        lines.append('}')
    lines.append('nodelist {')
    for i in range(nodes):
        lines += ['    node {', '        nodeid: %d' % (i + 1), '        name: n%d' % (i + 1), '        ring0_addr: %s' % address, '    }']
    lines.append('}')
    path = t.dir / 'corosync.conf'
    path.write_text('\n'.join(lines) + '\n')
    return path


def ask(t, *argv, run_dir=None):
    done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(run_dir or t.dir / 'no-run'), 'doctor', '--json', '--config', str(t.dir / 'coterie.conf'),
                           '--corosync-conf', str(t.dir / 'corosync.conf'), *map(str, argv)], capture_output=True, text=True)
    eq(done.stderr, '')
    return done.returncode, json.loads(done.stdout)


def of(findings, check):
    return [(f['level'], f['finding']) for f in findings if f['check'] == check]


def sane(findings):
    for f in findings:
        eq(f['level'] in ('ok', 'advice', 'fault', 'unseen'), True, f)
        eq(bool(f['finding']) and (bool(f['remedy']) or f['level'] in ('ok', 'unseen')), True, f)


@test
def all_is_well(t):
    d = t.daemon()
    done = d.coterie('doctor', '--json')
    findings = json.loads(done.stdout)
    sane(findings)
    levels = {f['check']: f['level'] for f in findings}
    eq({levels[c] for c in ('daemon', 'version', 'writable', 'mount', 'cluster', 'disk', 'tree')}, {'ok'})
    eq({'fault', 'unseen'} & set(levels.values()), set(), levels)
    table = d.coterie('doctor').stdout.split('\n')
    eq(len(table), len(findings) + 2)
    column = table[0].index('FINDING')
    eq({line[column - 1] for line in table if line}, {' '}, 'the columns align')
    eq(d.coterie('doctor', '--config', check=False).returncode, 2)
    eq(d.coterie('doctor', 'x', check=False).returncode, 2)


@test
def read_only_and_conflicts(t):
    d = t.daemon(options=['--sync-level', 'none'])
    d.stop()
    d.start('--read-only')
    (d.db.parent / (d.db.name + '-conflicts')).mkdir()
    (d.db.parent / (d.db.name + '-conflicts') / '1-2-3').write_text('')
    done = d.coterie('doctor', '--json', check=False)
    found = {f['check']: f['level'] for f in json.loads(done.stdout)}
    eq((done.returncode, found['writable'], found['sync level'], found['conflicts']), (1, 'fault', 'advice', 'advice'))


@test
def without_a_daemon(t):
    code, findings = ask(t)
    sane(findings)
    eq((code, of(findings, 'daemon')[0][0], of(findings, 'disk')[0][0], of(findings, 'mount')[0][0]), (1, 'fault', 'unseen', 'unseen'))
    eq(len(of(findings, 'clock')) >= 1 and len(of(findings, 'kernel')) >= 1, True, 'the rest is looked at')
    d = t.daemon()
    d.stop()
    corosync_conf(t)
    (t.dir / 'coterie.conf').write_text('# a comment\ndb = %s   # where\nmountpoint=%s\n' % (d.db, d.mnt))
    code, findings = ask(t)
    eq((code, of(findings, 'disk')[0][0], of(findings, 'mount')[0][0], of(findings, 'database')), (1, 'ok', 'unseen', []))
    eq([c for c in ('filesystem', 'corosync', 'MTU') if not of(findings, c)], [])
    (t.dir / 'coterie.conf').write_text('db = %s/none/tree.db\nmountpoint = %s/none\n' % (t.dir, t.dir))
    findings = ask(t)[1]
    eq((of(findings, 'disk')[0][0], of(findings, 'mount')[0][0]), ('fault', 'fault'))
    os.chmod(d.db, 0o644)
    (t.dir / 'coterie.conf').write_text('standalone = yes\ndb = %s\nmountpoint = %s\n' % (d.db, d.mnt))
    findings = ask(t)[1]
    eq((of(findings, 'database')[0][0], of(findings, 'cluster'), of(findings, 'quorum')), ('fault', [('ok', 'standalone')], []))


@test(needs_fuse=False)
def what_corosync_conf_has(t):
    cases = [
        ('quorum', 'fault', 'provider', dict(quorum={'provider': None})),
        ('quorum', 'fault', 'provider x', dict(quorum={'provider': 'x'})),
        ('quorum', 'advice', 'two_node', dict(quorum={'two_node': 1}, nodes=2)),
        ('quorum', 'fault', 'without wait_for_all', dict(quorum={'two_node': 1, 'wait_for_all': 0}, nodes=2)),
        ('quorum', 'advice', 'last_man_standing', dict(quorum={'last_man_standing': 1})),
        ('quorum', 'advice', 'auto_tie_breaker', dict(quorum={'auto_tie_breaker': 1})),
        ('quorum', 'advice', 'allow_downscale', dict(quorum={'allow_downscale': 1})),
        ('quorum', 'advice', 'quorum device', dict(device='net')),
        ('quorum', 'fault', 'expected_votes is 1', dict(quorum={'expected_votes': 1})),
        ('time-outs', 'advice', 'token 100 ms', dict(totem={'token': 100})),
        ('time-outs', 'advice', 'token 60000 ms', dict(totem={'token': 60000})),
        ('time-outs', 'fault', 'consensus 1100 ms', dict(totem={'consensus': 1100})),
        ('MTU', 'fault', 'netmtu 70000 is above', dict(totem={'netmtu': 70000})),
        ('network', 'advice', 'no address', dict(address='192.0.2.1')),
    ]
    corosync_conf(t)
    findings = ask(t)[1]
    sane(findings)
    eq([f for f in findings if f['check'] in ('quorum', 'time-outs', 'network') or f['check'] == 'MTU' and f['level'] != 'ok'], [])
    eq(of(findings, 'MTU')[0][1].startswith('lo has MTU '), True)
    for check, level, text, how in cases:
        corosync_conf(t, **how)
        findings = ask(t)[1]
        sane(findings)
        eq(any(found_level == level and text in what for found_level, what in of(findings, check)), True, (check, text, findings))
    (t.dir / 'corosync.conf').write_text('totem {\n')
    eq([level for level, what in of(ask(t)[1], 'corosync') if 'cannot be used' in what], ['fault'])


@test(tier='full', timeout=120)
def btrfs_is_recognised(t):
    """Also in a subvolume, whose device number is that of no mount."""
    image = t.image(size=256 << 20, fs='btrfs')
    subprocess.run(['btrfs', '-q', 'subvolume', 'create', str(image.directory) + '/sub'], check=True)
    for place in ('', '/sub'):
        (t.dir / 'coterie.conf').write_text('db = %s%s/tree.db\n' % (image.directory, place))
        eq([(level, 'btrfs' in what) for level, what in of(ask(t)[1], 'filesystem')], [('advice', True)])


@test
def zfs_is_recognised(t):
    """Few kernels have ZFS. doctor takes the type from mountinfo, so it is shown a copy in which the directory's mount is a dataset."""
    (t.dir / 'pool').mkdir()
    (t.dir / 'coterie.conf').write_text('db = %s/pool/tree.db\n' % t.dir)
    script = """mount -t tmpfs dataset pool
                sed 's| - tmpfs dataset .*| - zfs rpool/data rw,xattr,noacl|' /proc/$$/mountinfo >mountinfo
                mount --bind mountinfo /proc/$$/mountinfo
                exec "$0" --run-dir no-run doctor --json --config coterie.conf --corosync-conf none"""
    done = subprocess.run(['unshare', '--mount', 'sh', '-ec', script, str(BIN / 'coterie')], cwd=t.dir, capture_output=True, text=True)
    eq(done.stderr, '')
    eq([(level, 'is on ZFS' in what) for level, what in of(json.loads(done.stdout), 'filesystem')], [('advice', True)])


@test
def a_frozen_daemon_does_not_freeze_doctor(t):
    d = t.daemon()
    (t.dir / 'coterie.conf').write_text('mountpoint = %s\n' % d.mnt)
    pid = d.status()['pid']
    d.freeze()
    try:
        done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), '--timeout', '1s', 'doctor', '--json', '--config',
                               str(t.dir / 'coterie.conf')], capture_output=True, text=True, timeout=30)
    finally:
        os.kill(pid, signal.SIGCONT)
    findings = json.loads(done.stdout)
    eq([(level, 'not responding' in what) for level, what in of(findings, 'daemon')], [('fault', True)])
    eq(([level for level, _ in of(findings, 'mount')], 'no daemon is running' in done.stdout), (['unseen'], False))


def dry_run_of_cluster_create(t):
    """In namespaces with an empty /etc, and with a systemctl that always succeeds."""
    script = """mount -t tmpfs none /etc; mkdir /etc/coterie /etc/bin; ln -s /bin/true /etc/bin/systemctl
        { cat coterie.conf; echo "mountpoint = $PWD/mnt"; echo "run_dir = $PWD/run"; } >/etc/coterie/coterie.conf
        ip link add eth0 up type veth; ip address add 192.0.2.1/24 dev eth0
        PATH=/etc/bin:$PATH "$0" cluster create example --name one --address 192.0.2.1 --dry-run"""
    return subprocess.check_output(['unshare', '-mn', 'sh', '-ec', script, BIN / 'coterie'], cwd=t.dir, text=True)


@test(tier='full', timeout=120)
def lazytime_is_advised_where_it_helps(t):
    for name, image, advised in (('plain', {}, True), ('lazy', {'mount_options': 'lazytime'}, False),
                                 ('no-journal', {'mkfs_options': ('-O', '^has_journal')}, False)):
        directory = t.image(name, size=256 << 20, **image).directory
        (t.dir / 'coterie.conf').write_text('db = %s/tree.db\n' % directory)
        eq([(level, 'lazytime' in what, '4 KiB' in what) for level, what in of(ask(t)[1], 'disk writes')], [('advice', True, True)] * advised, name)
        said = dry_run_of_cluster_create(t)
        eq(('lazytime' in said, '4 KiB' in said), (advised, advised), said)
        probe = json.loads(subprocess.check_output([BIN / 'coterie', 'probe-sync', directory, '--seconds', '1', '--json']))
        eq((any('lazytime' in text for text in probe['warnings']), 'lazytime' in probe['options']), (advised, name == 'lazy'), name)


@test
def how_the_disk_is_mounted(t):
    image = t.image(size=128 << 20)
    d = t.daemon(db=os.path.join(image.directory, 'tree.db'))
    (t.dir / 'coterie.conf').write_text('')
    findings = ask(t, run_dir=d.run_dir)[1]
    eq(of(findings, 'filesystem')[0][0], 'ok', findings)
    cases = [('barrier=0', 'fault'), ('sync', 'advice')]
    for option, level in cases:
        subprocess.run(['mount', '-o', 'remount,' + option, str(image.directory)], check=True)
        eq([found_level for found_level, what in of(ask(t, run_dir=d.run_dir)[1], 'mount options') if ('option %s:' % option) in what or
            (option == 'barrier=0' and 'nobarrier' in what)], [level], option)
    code, findings = ask(t, run_dir=d.run_dir)
    eq(code, 1, findings)
    d.stop()

    (t.dir / 'memory').mkdir()
    subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=8M', 'tmpfs', str(t.dir / 'memory')], check=True)
    (t.dir / 'coterie.conf').write_text('db = %s/memory/tree.db\n' % t.dir)
    findings = ask(t)[1]
    eq((of(findings, 'filesystem')[0][0], of(findings, 'disk')[0]), ('advice', ('fault', '8.0 MiB free for the database')))
    subprocess.run(['umount', str(t.dir / 'memory')], check=True)


@test
def a_crash_is_told(t):
    d = t.daemon()
    (d.run_dir / 'trace.txt').write_text('signal 11\n')
    findings = json.loads(d.coterie('doctor', '--json').stdout)
    eq(of(findings, 'crash')[0][0], 'advice')


@test
def a_missing_or_old_backup_is_advice_or_a_fault(t):
    def backup(*words):
        done = d.coterie('doctor', '--json', '--repository', t.dir / 'repo', *words, check=False)
        sane(json.loads(done.stdout))
        (level, finding), = of(json.loads(done.stdout), 'backup')
        return done.returncode, level, finding

    def lacks(text):
        for words, expected in ([], (0, 'advice')), (limit, (1, 'fault')):
            code, level, finding = backup(*words)
            eq(((code, level), text in finding), (expected, True), finding)

    limit = ['--all-nodes', '--backup-age', '26h']
    d, other = t.daemon(), t.daemon('other')
    lacks('no backup was found')
    d.coterie('repo', 'init', t.dir / 'repo')
    other.coterie('repo', 'backup', t.dir / 'repo')
    lacks('no good backup of this tree')

    made = json.loads(d.coterie('repo', 'backup', t.dir / 'repo', '--json').stdout)
    with open(t.dir / 'repo/lock') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # as a prune does
        eq(backup(*limit)[:2], (0, 'ok'))

    path = t.dir / f'repo/backups/{made["id"]}.index'
    index = bytearray(path.read_bytes())
    seconds = 2 * (int(time.time()) - 27 * 3600)  # as a signed varint
    index[12:17] = bytes(seconds >> 7 * i & 127 | (i < 4) << 7 for i in range(5))
    path.unlink()
    path.with_stem(hashlib.sha256(index).hexdigest()).write_bytes(index)
    lacks('more than 26h ago')
    eq(backup('--backup-age', '2d')[:2], (0, 'ok'))

    for chunk in (t.dir / 'repo').glob('chunks/*/*'):
        chunk.unlink()
    lacks('no good backup of this tree')
    eq(d.coterie('repo', 'metrics', t.dir / 'repo').stdout.split()[-1], '0')


@test
def a_repository_that_hangs_is_reported(t):
    d, network = t.daemon(), t.daemon('network')
    network.freeze()
    try:
        done = d.coterie('--timeout', '2s', 'doctor', '--json', '--backup-age', '1d',
                         '--repository', network.mnt / 'repo', check=False)
        # Only for advice, it must not wait that long.
        plain = d.coterie('--timeout', '1h', 'doctor', '--json',
                          '--repository', network.mnt / 'repo', check=False)
    finally:
        network.signal(signal.SIGCONT)
    for run, wanted in (done, (1, 'fault')), (plain, (0, 'unseen')):
        (level, finding), = of(json.loads(run.stdout), 'backup')
        eq((run.returncode, level, 'timed out' in finding), (*wanted, True), finding)

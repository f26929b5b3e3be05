"""What administrators and their scripts see of the profile: its mount, copies and configuration."""
import json
import os
import signal

from harness import eq, test
from hosts import DATABASE, PATIENCE, Host, Network, corosync_conf, wait_until


@test
def the_mount_has_the_type_and_source_of_pmxcfs(t):
    host = Host(t.dir)
    for _ in 'after a crash', 'then':
        host.start()
        host.wait_quorate()
        lines = host.run('grep', ' /etc/pve ', '/proc/mounts').stdout.splitlines()
        eq([line.split()[:3] for line in lines], [['/dev/fuse', '/etc/pve', 'fuse']])
        host.run('sh', '-c', 'echo a >/etc/pve/file; mkdir -p /run/b; mount -B /etc/pve /run/b')
        assert 'file' in host.coterie('history', '/run/b/file').stdout
        host.run('umount', '/run/b')
        host.stop(signal.SIGKILL)
    host.start()
    host.stop()


@test
def a_database_that_is_a_symlink_is_not_replaced(t):
    host = Host(t.dir)
    os.symlink(host.sample(), host.path(DATABASE))
    before = host.path('/run/config.db').read_bytes()
    eq(host.start(check=False).returncode, 1)
    eq((os.readlink(host.path(DATABASE)), host.path('/run/config.db').read_bytes()),
       ('/run/config.db', before))


@test(programs=('gzip', 'xz', 'zstd'))
def a_packed_copy_gives_the_same_tree(t):
    host = Host(t.dir)
    host.start()
    host.wait_quorate()
    host.write('datacenter.cfg', 'keyboard: de\n')
    host.coterie('sync', '--checkpoint')
    host.run('sh', '-ec', f'''cd /run; cp {DATABASE} copy; sqlite3 copy .dump >dump
        for p in gzip xz zstd; do $p <copy >copy.$p; $p <dump >dump.$p; done
        zstd --long=30 --single-thread <copy >copy.long
        (printf '\\357\\273\\277-- nightly\\n'; cat dump) >commented''')
    digests = set()
    for name in ('copy', 'dump', 'commented', 'copy.long',
                 *(f'{a}.{b}' for a in ('copy', 'dump') for b in ('gzip', 'xz', 'zstd'))):
        digests.add(json.loads(host.coterie('check', '--json', f'/run/{name}').stdout)['digest'])
        host.coterie('export', 'pmxcfs', f'/run/{name}.db', '--from', f'/run/{name}')
        assert b'keyboard: de' in host.path(f'/run/{name}.db').read_bytes(), name
    eq(len(digests), 1)
    host.stop()


@test(timeout=400)
def a_corosync_conf_that_is_not_in_force_is_reported(t):
    alder, = Network(t.dir, 1).hosts
    alder.path('/etc/corosync/corosync.conf').write_text(corosync_conf(1, 1))
    alder.start()
    alder.start_corosync()
    alder.wait_quorate()

    def reports():
        return (alder.coterie('status').stdout, (alder.tree / '.clusterlog').read_text(),
                alder.coterie('doctor', check=False).stdout)

    def all_say(text):
        wait_until(lambda: all(text in ' '.join(said.split()) for said in reports()),
                   PATIENCE, text)

    alder.write('corosync.conf', corosync_conf(2, 1).replace('sched_rr: no', 'sched_rr no'))
    all_say('line 17')
    alder.write('corosync.conf', corosync_conf(2, 1))
    wait_until(lambda: alder.members()['cluster']['version'] == 2, PATIENCE, 'version 2 runs')
    assert 'corosync_conf_fault' not in alder.status()
    alder.write('corosync.conf', corosync_conf(3, 1).replace('192.0.2.1', '192.0.2.9'))
    all_say('restart')
    assert 'changes ring0_addr of node 1' in ' '.join(reports()[2].split())
    alder.stop()

"""What administrators and programs of Proxmox VE do to pmxcfs, done to the profile."""
import contextlib
import errno
import json
import os
import resource
import socket
import sqlite3
import subprocess
import sys

import client
import daemon
from harness import eq, fails, test
from hosts import DATA, DATABASE, PATIENCE, WWW_DATA, Host, Network, corosync_conf, wait_until

HOST_CONF = '/etc/corosync/corosync.conf'

SILENT = '''
import os, socket, sys
name = next(l.split()[-1] for l in open('/proc/net/unix') if '@pve2' in l).replace('@', '\\0')
os.setgid(int(sys.argv[1]))
os.setuid(int(sys.argv[1]))
kept = [socket.socket(socket.AF_UNIX) for _ in range(500)]
for s in kept:
    s.connect(name)
print(sum(s.recv(1) == b'' for s in kept[:-64]), flush=True)
sys.stdin.read()
'''


def write_in_local_mode(host, *paths):
    host.start('-l')
    for path in paths:
        host.write(path, 'local on ' + host.name)
    host.stop()


@test(timeout=400)
def pmxcfs_in_the_cluster_ends_the_quorum(t):
    network = Network(t.dir)
    alder, birch, cedar = network.start_from_sample()
    cedar.stop()
    member = cedar.imitate_pmxcfs()
    for host in alder, birch:
        wait_until(lambda: 'pmxcfs runs on node 3' in host.log(), PATIENCE, 'the message')
        host.wait_quorate(False)
        eq(host.members()['cluster']['quorate'], 0)
        fails(errno.EACCES, os.mkdir, host.tree / 'priv/lock/mine')
    wait_until(lambda: alder.status()['primary'], PATIENCE, 'the two go on')
    reason = 'pmxcfs runs on node 3 (cedar); stop pve-cluster there and switch it to Coterie'
    eq(alder.status()['reason'], reason)
    eq(alder.status()['foreign_member'], True)
    eq(reason in ' '.join(alder.coterie('status', check=False).stdout.split()), True)
    done = alder.coterie('doctor', '--json', check=False)
    eq((done.returncode, reason in done.stdout, 'guide/pmxcfs.md' in done.stdout), (1, True, True),
       done.stdout)
    birch.stop()  # now the daemon has a reason of its own
    wait_until(lambda: alder.status()['reason'].endswith('; ' + reason), PATIENCE, 'both reasons')
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(birch.path('/run/notify')))
        systemd.settimeout(PATIENCE)
        birch.run('env', 'NOTIFY_SOCKET=/run/notify', 'sh', '-c', '$0 -f >/dev/null 2>&1 &',
                  daemon.BIN / 'coteried-pmxcfs')
        while 'STATUS=read-only: ' + reason not in (line := systemd.recv(4096).decode()):
            eq('STATUS=writable' in line, False, line)
    alder.coterie('restart')
    eq(alder.is_quorate(), False)
    member.kill()
    member.wait()
    for host in alder, birch:
        host.wait_quorate()
        host.write('user.cfg', 'again')
        eq('pmxcfs' in host.status()['reason'], False)
    for host in alder, birch:
        host.stop()


@test(timeout=600)
def members_return_from_local_mode(t):
    network = Network(t.dir)
    hosts = alder, birch, cedar = network.start_from_sample()

    def is_recorded(host, path):
        done = host.coterie('conflicts', 'show', '--content', '/' + path, check=False)
        return done.stdout == 'local on ' + host.name

    # The cluster goes on meanwhile, and wins against more starts and more writes.
    cedar.stop()
    alder.write('user.cfg', 'cluster')
    for paths in (), ('user.cfg',), ('a', 'b', 'c'):
        write_in_local_mode(cedar, *paths)
    cedar.start()
    network.wait_complete()
    eq([(host.tree / 'user.cfg').read_text() for host in hosts], ['cluster'] * 3)
    eq([is_recorded(cedar, path) for path in ('user.cfg', 'c')], [True, True])

    # The others begin an epoch after alder has stopped, but change nothing in it.
    epoch = birch.status()['epoch']
    alder.stop()
    wait_until(lambda: birch.status()['epoch'] > epoch, PATIENCE, 'the next epoch')
    birch.stop()
    cedar.stop()
    write_in_local_mode(alder, 'repaired')
    for host in hosts:
        host.start()
    network.wait_complete()
    eq([(host.tree / 'repaired').read_text() for host in hosts], ['local on alder'] * 3)

    for writers in (), hosts:
        for host in hosts:
            host.stop()
        for host in hosts:
            write_in_local_mode(host, *([host.name] if host in writers else []))
        for host in hosts:
            host.start()
        network.wait_complete()
        eq([(host.tree / 'user.cfg').read_text() for host in hosts], ['cluster'] * 3)
        for host in writers:
            eq((alder.tree / host.name).exists() or is_recorded(host, host.name), True, host.name)
        birch.write('storage.cfg', 'writable')
    eq(len({host.status()['digest'] for host in hosts}), 1)
    for host in hosts:
        host.stop()


@test
def a_damaged_record_of_local_mode_is_refused(t):
    host = Host(t.dir)
    host.import_sample()
    host.coterie('cluster', 'init', '--db', DATABASE)
    host.start()  # installs corosync.conf
    host.stop()
    write_in_local_mode(host, 'user.cfg')
    record = host.path(DATABASE + '-local')
    whole, stored = record.read_bytes(), host.path(DATABASE).read_bytes()
    flipped = whole[:20] + bytes([whole[20] ^ 1]) + whole[21:]
    for damaged in b'', whole[:-10], b'2' + whole[1:], whole * 1000, flipped:
        record.write_bytes(damaged)
        done = host.start(check=False)
        eq((done.returncode, done.stderr.count('\n'), 'config.db-local is damaged' in done.stderr),
           (1, 1, True), done.stderr)
        eq(host.path(DATABASE).read_bytes() == stored, True)

    # The remedy that the message gives.
    host.start('-l')
    eq((host.tree / 'user.cfg').read_text(), 'local on alder')
    for command in 'status', 'doctor':
        eq('local mode: ' in host.coterie(command, check=False).stdout, True, command)
    host.coterie('backup', '/run/saved')
    host.stop()
    eq(record.read_bytes(), flipped)
    host.path(DATABASE).unlink()
    host.start()
    eq((host.status()['mode'], record.exists()), ('cluster', False))
    host.stop()


@test
def a_prepared_founder_waits_for_its_cluster(t):
    host = Host(t.dir)
    host.path(HOST_CONF).write_text(corosync_conf(1))
    host.coterie('cluster', 'init', '--db', DATABASE)
    for _ in range(2):
        host.start()
        eq(host.is_quorate(), False)
        fails(errno.EACCES, host.write, 'user.cfg', 'x')
        host.stop()


@test
def the_table_of_pmxcfs_cannot_be_created(t):
    def kind_of_tree():
        copy.write_bytes(host.path(DATABASE).read_bytes())
        with contextlib.closing(sqlite3.connect(copy)) as db:
            return db.execute("SELECT type FROM sqlite_master WHERE name = 'tree'").fetchall()

    def start_profile():
        host.start('-l')
        return host.pid()

    def start_without_quorum():
        host.run('mkdir', '-p', '/run/mnt')
        host.run(daemon.BIN / 'coteried', '--db', DATABASE, '/run/mnt')
        return host.status()['pid']

    host, copy = Host(t.dir), t.dir / 'copy.db'
    host.import_sample()
    eq(kind_of_tree(), [('view',)])

    # Databases of the releases, after a kill and after a clean stop. Nobody writes to the tree.
    for archive in '0.2.0/fixtures', '0.1.0/clean':
        old = t.dir / archive
        old.mkdir(parents=True)
        subprocess.run(['tar', '-C', old, '-xf', DATA.parent / f'released/{archive}.tar.zst'],
                       check=True)
        for start in start_profile, start_without_quorum:
            host.run('sh', '-c', 'rm -r %s*' % DATABASE)
            for path in old.rglob('tree.db*'):
                host.path(DATABASE + path.name[len('tree.db'):]).write_bytes(path.read_bytes())
            eq(kind_of_tree(), [])
            host.stop(pid=start())
            eq(kind_of_tree(), [('view',)], (archive, start.__name__))
            host.coterie('check', DATABASE)


@test
def silent_connections_are_limited(t):
    host = Host(t.dir)
    host.start('-l')
    before = len(os.listdir('/proc/%d/fd' % host.pid()))
    for user in WWW_DATA, 65534:
        with subprocess.Popen([*host.prefix, sys.executable, '-c', SILENT, str(user)], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as silent:
            eq(silent.stdout.readline(), '436\n')
            wait_until(lambda: len(os.listdir('/proc/%d/fd' % host.pid())) < before + 80,
                       PATIENCE, 'the older ones are closed')
            eq(host.client(WWW_DATA, WWW_DATA).json(client.MEMBERS)['nodename'], host.name)
    host.stop()


@test
def clients_of_www_data_get_a_quarter_of_the_descriptors(t):
    def ask(c):
        return c.call(client.MEMBERS)[0]

    host = Host(t.dir)
    host.start('-l')
    in_use = len(os.listdir('/proc/%d/fd' % host.pid()))
    quarter = in_use // 4 + 10
    resource.prlimit(host.pid(), resource.RLIMIT_NOFILE, (4 * quarter, 4 * quarter))
    roots = [host.client() for _ in range(2)]
    eq(ask(roots[0]), 0)  # it does not count
    admitted = [host.client(WWW_DATA, WWW_DATA) for _ in range(quarter)]
    eq([ask(c) for c in admitted], [0] * quarter)
    late = host.client(WWW_DATA, WWW_DATA)
    eq([ask(late) for _ in range(3)], [errno.EMFILE] * 3)
    eq([ask(c) for c in roots + admitted], [0] * (2 + quarter))
    host.write('user.cfg', 'still writable')
    admitted.pop().close()
    wait_until(lambda: ask(late) == 0, PATIENCE, 'a place is free again')
    admitted.append(host.client(WWW_DATA, WWW_DATA))
    eq(ask(admitted[-1]), errno.EMFILE)
    for c in *roots, *admitted, late:
        c.close()
    host.stop()


@test
def the_history_follows_the_virtual_symlinks(t):
    host = Host(t.dir)
    host.start()
    guests = host.tree / 'qemu-server'
    (host.tree / os.readlink(guests)).mkdir(parents=True, exist_ok=True)
    (guests / '100.conf').write_text('memory: 1024\n')
    before = '{epoch}.{sequence}'.format(**json.loads(host.coterie('status', '--json').stdout))
    subprocess.run(['setsid', '-w', 'rm', guests / '100.conf'], check=True)
    for path in '/etc/pve/qemu-server', '/etc/pve/local':
        for words in ['changes'], ['history'], ['diff'], ['revert', '--to', before, '--dry-run']:
            said = host.coterie(*words, path).stdout
            eq('100.conf' in said, True, (words, said))
    after = '{epoch}.{sequence}'.format(**json.loads(host.coterie('status', '--json').stdout))
    host.coterie('undo', '/etc/pve/qemu-server', '--change', after, '--yes')
    eq((guests / '100.conf').read_text(), 'memory: 1024\n')
    eq(host.coterie('history', 'forget', '/etc/pve/qemu-server', check=False).returncode, 2)
    host.coterie('history', 'forget', '/etc/pve/qemu-server', '--all')
    eq(json.loads(host.coterie('history', '/etc/pve/qemu-server', '--json').stdout)['versions'], [])

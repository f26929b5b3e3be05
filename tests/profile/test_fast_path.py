"""A new switch from pmxcfs turns direct_port on."""
import json
import sys

from harness import eq, test
from hosts import DATABASE, PATIENCE, Host, Network, corosync_conf, wait_until
from pvecm import HOST_CONF

CONFIG = '/etc/coterie/pmxcfs.conf'
ANNOUNCED = 'added `direct_port = 5415`'

# Like Proxmox VE's default: corosync's ports are open, and otherwise only answers come in.
FIREWALL = '''
table inet filter {
    chain input {
        type filter hook input priority 0; policy drop;
        ct state established,related accept
        iif lo accept
        udp dport 5405-5412 accept
    }
}
'''
OCCUPY = '''
import socket, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(('', 5415))
time.sleep(3600)
'''


def conf_with_key(count):
    return corosync_conf(1, count).replace('totem {\n', 'totem {\nsecauth: on\n')


def has_port(host):
    return ':5415 ' in host.run('ss', '-Hlnu').stdout


def paths(host):
    return [member['path'] for member in host.status()['members']
            if member['node'] != host.number]


def make_cluster(alder, birch):
    """Both have run as single hosts. These are the steps of `pvecm create` and `pvecm add`."""
    alder.write('corosync.conf', conf_with_key(2))
    for host in alder, birch:
        host.stop()
        host.path(HOST_CONF).write_text(conf_with_key(2))
    birch.path(DATABASE).unlink()
    for host in alder, birch:
        host.start()
        host.start_corosync()
    for host in alder, birch:
        host.wait_quorate()


def single_hosts(t):
    hosts = Network(t.dir, 2).hosts
    for host in hosts:
        eq(ANNOUNCED in host.start().stderr, True)
    return hosts


@test(timeout=300, programs=['nft', 'ss'])
def a_single_host_opens_it_when_it_joins_and_a_firewall_lets_it_pass(t):
    alder, birch = single_hosts(t)
    for host in alder, birch:
        findings = json.loads(host.coterie('doctor', '--json', check=False).stdout)
        eq([f for f in findings if 'direct' in f['check'] and f['level'] != 'ok'], [])
        eq((has_port(host), 'direct_port' in host.log()), (False, False))
        host.run('nft', FIREWALL)
    make_cluster(alder, birch)
    for host in alder, birch:
        wait_until(lambda h=host: paths(h) == ['direct'], PATIENCE, 'the path is direct')
        eq(has_port(host), True)
    for host in alder, birch:
        host.stop()


@test(timeout=300, programs=['ss'])
def a_port_that_is_taken_costs_only_speed(t):
    alder, birch = single_hosts(t)
    birch.spawn(sys.executable, '-c', OCCUPY)
    wait_until(lambda: has_port(birch), PATIENCE, 'another program has the port')
    make_cluster(alder, birch)
    wait_until(lambda: 'cannot open UDP port 5415' in birch.log(), PATIENCE, 'the message')
    for writer, reader in (alder, birch), (birch, alder):
        writer.write('user.cfg', writer.name)
        eq((reader.tree / 'user.cfg').read_text(), writer.name)
        eq((writer.is_quorate(), 'direct' in paths(writer)), (True, False))
    for host in alder, birch:
        host.stop()


@test
def a_start_that_was_silent_announces_it_in_the_log(t):
    host = Host(t.dir)
    host.path(CONFIG).write_text('lazy_paths = /ha\n')
    eq((host.start().stderr, ANNOUNCED in host.log()), ('', True))
    host.stop()


@test
def it_is_left_out_on_request_without_a_key_and_after_an_upgrade(t):
    for path, text in ((CONFIG, '# no direct_port\n'), (HOST_CONF, corosync_conf(1)),
                       ('/var/lib/pve-cluster/.coterie-started', '')):
        host = Host(t.dir)
        host.path(CONFIG).touch()
        host.path(path).write_text(text)
        eq(ANNOUNCED in host.start('-l').stderr, False, path)
        eq('direct_port =' in host.path(CONFIG).read_text(), False, path)
        host.stop()

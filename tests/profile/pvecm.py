"""The steps by which pvecm makes a cluster and adds nodes to it."""
from hosts import PATIENCE, corosync_conf, wait_until

HOST_CONF = '/etc/corosync/corosync.conf'


def create(host):
    host.path(HOST_CONF).write_text(corosync_conf(1, 1))
    host.start()
    host.start_corosync()
    host.wait_quorate()
    host.write('nodes/%s/pve-ssl.pem' % host.name, 'certificate')


def set_nodes(member, count):
    version = member.members()['cluster']['version'] + 1
    member.write('corosync.conf', corosync_conf(version, count))
    wait_until(lambda: member.members()['cluster']['version'] == version, PATIENCE, 'the reload')


def add(member, host):
    (member.tree / 'nodes' / host.name / 'qemu-server').mkdir(parents=True, exist_ok=True)
    set_nodes(member, host.number)
    host.path(HOST_CONF).write_text(member.path(HOST_CONF).read_text())
    host.start_corosync()


def mark(member, host):
    return member.tree / 'nodes' / host.name / '.coterie-new'


def switch(member, host):
    host.start()
    host.wait_quorate()
    wait_until(lambda: not mark(member, host).exists(), PATIENCE, 'the mark is removed')


def end(process):
    process.kill()
    process.wait()


def printed(host, *command):
    done = host.coterie(*command, check=False)
    return ' '.join((done.stdout + done.stderr).split())

"""Adopts Debian's nginx, haproxy, postfix and bind9 on three machines, and gives them bad days."""
import tempfile
from pathlib import Path

import servers
from examples import eventually
from hosts import TREE
from network import Network, on_all
from roots import group_options, need_programs, test

group_options(__name__, tier='nightly', steps=True, seconds=600)

UNITS = {'nginx': 'nginx', 'haproxy': 'haproxy', 'postfix': 'postfix', 'bind9': 'named'}
ZONE = '$TTL 1\n@ SOA localhost. root 1 1 1 1 1\n@ NS localhost.\n@ TXT "%s"'
# Per service: a file, and a text with which it answers a word.
SITES = {
    'nginx': ('nginx/conf.d/site.conf', 'server { listen 81; return 200 %s; }'),
    'haproxy': ('haproxy/answer', '%s'),
    'postfix': ('postfix/access', 'probe@example.org REJECT %s'),
    'bind9': ('bind/db.site', ZONE)}
QUESTIONS = {
    'nginx': 'curl -sS --noproxy "*" http://127.0.0.1:81/',
    'haproxy': 'curl -sS --noproxy "*" http://127.0.0.1:82/',
    'postfix': '''/usr/bin/python3 -c "import smtplib
with smtplib.SMTP('127.0.0.1', local_hostname='localhost', timeout=20) as s:
    s.sendmail('root@example.org', 'root@example.org', 'hello')
    s.mail('root@example.org')
    print(s.rcpt('probe@example.org'))"''',
    'bind9': 'host -t TXT site.test 127.0.0.1'}
MAIN_FILES = ('nginx/nginx.conf', 'haproxy/haproxy.cfg', 'postfix/main.cf', 'bind/named.conf')
WORKER = '[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n'


def check_answers(word, *nodes):
    for node in nodes:
        for question in QUESTIONS.values():
            eventually(node, question, word)


def settle(node, status=0):
    for name in UNITS:
        node.run(f'coterie service wait {name}', status)


def deploy(node, word):
    for path, text in SITES.values():
        node.run(f"echo '{text % word}' | coterie put {TREE}/{path} --mode 0640")
    node.run(f'postmap {TREE}/postfix/access')
    settle(node)


def reboot(*nodes):
    on_all(lambda node: node.cut_power(), nodes)
    on_all(lambda node: node.boot(), nodes)


def rejoin(*nodes):
    for node in nodes:
        node.wait_writable(3)
        eventually(node, 'coterie service wait bind9 && echo settled', 'settled')
    settle(nodes[0])


def shared_files(node):
    return node.run(f'cd {TREE}; find nginx haproxy postfix bind -printf "%p %i %C@\\n" | sort')


@test
def one_command_adopts_a_service(net, one, two, three):
    assert one.run('id -g bind') != three.run('id -g bind')
    assert one.run('id -u postfix') != three.run('id -u postfix')
    keys = [node.run('cat /etc/bind/rndc.key') for node in (one, two, three)]
    one.run('postconf -X myhostname')
    said = one.run('coterie service adopt postfix --all', 1)
    assert '-myhostname = three' in said and 'nothing was changed' in said, said
    one.run('coterie service adopt postfix --all --yes')
    for name in ('nginx', 'bind9'):
        one.run(f'coterie service adopt {name} --all')
    assert keys == [node.run('cat /etc/bind/rndc.key') for node in (one, two, three)]
    one.run(f'test ! -e {TREE}/postfix/postfix-script; test -L /etc/nginx/sites-enabled/default')


@test
def symlinks_and_definitions_of_0_3_are_converted(net, *nodes):
    nodes[0].run(f'coterie apply /etc/haproxy --to {TREE}/haproxy')
    for node in nodes:
        node.write('etc/coterie/services.d/haproxy.conf',
                   f'path = {TREE}/haproxy\ncheck = haproxy -c -f /etc/haproxy/haproxy.cfg\n'
                   'reload = systemctl reload-or-restart haproxy\non_failure = revert\n')
        node.write('etc/systemd/system/haproxy.service.d/tree.conf',
                   f'[Unit]\nRequiresMountsFor={TREE}\n')
        node.run(f'rm -r /etc/haproxy; ln -s {TREE}/haproxy /etc/haproxy\n'
                 'systemctl daemon-reload; systemctl restart coterie-service')
    nodes[1].run('coterie service wait haproxy; coterie service adopt haproxy --all')
    for node in nodes:
        node.run(f'test ! -L /etc/haproxy; diff -r /etc/haproxy {TREE}/haproxy')
        # As NEWS says. The old command would start a service that was stopped on purpose.
        node.run('''cd /etc/coterie/services.d
            sed -Ei '/^(check|reload|on_failure) /d' haproxy.conf
            grep -E '^(check|standby|reload|health) ' \
                /usr/share/doc/coterie/examples/haproxy.conf >>haproxy.conf
            systemctl restart coterie-service''')


@test
def changes_arrive_despite_other_ids(net, one, two, three):
    deploy(one, 'first')
    one.run(f'''cd {TREE}
        printf '%s\\n' 'frontend site' 'bind :82' \
            'http-request return content-type text/plain file /etc/haproxy/answer' \
            >>haproxy/haproxy.cfg
        echo smtpd_recipient_restrictions = check_recipient_access hash:/etc/postfix/access \
            >>postfix/main.cf
        echo 'zone "site.test" {{ type primary; file "/etc/bind/db.site"; }};' \
            >>bind/named.conf.local''')
    settle(one)
    check_answers('first', one, two, three)
    assert three.run('stat -c %G:%a /etc/bind/db.site') == 'bind:640\n'


@test
def a_setting_that_passes_the_check_is_held(net, one, two, three):
    """Only smtpd itself refuses this value, and nginx finds haproxy on its port."""
    for name, path, line in (('postfix', 'postfix/main.cf', 'smtpd_timeout = never'),
                             ('nginx', SITES['nginx'][0], 'server { listen 82; }')):
        one.run(f'echo "{line}" >>{TREE}/{path}; coterie service wait {name}', 1)
        check_answers('first', one, two, three)
        one.run(f'grep "{line}" {TREE}/{path}; sed -i "/{line}/d" {TREE}/{path}')
    settle(one)
    check_answers('first', one, two, three)


@test
def a_drop_in_is_shared(net, *nodes):
    for node in nodes:
        node.write('etc/systemd/system/worker.service', WORKER)
        node.run('systemctl enable --now worker')
    nodes[0].write('etc/systemd/system/worker.service.d/user.conf', '[Service]\nUser=nobody\n')
    nodes[0].write('etc/coterie/services.d/worker.conf', f'path = {TREE}/worker\n'
                   'reload = systemctl daemon-reload && systemctl try-restart worker\n')
    nodes[0].run('coterie service adopt worker /etc/systemd/system/worker.service.d --all')


@test
def a_held_typo_and_a_reboot_stop_nothing(net, *nodes):
    one = nodes[0]
    for node in nodes:  # haproxy's definition from 0.3.0 has the line
        node.run('sed -i /^on_failure/d /etc/coterie/services.d/*\n'
                 'systemctl restart coterie-service')
    settle(one)
    for path in MAIN_FILES:
        said = one.run(f'(cat /etc/{path}; echo typo) | coterie put {TREE}/{path}', 1)
        assert 'check of the service' in said, said
        one.run(f'echo typo >>{TREE}/{path}')
    settle(one, status=1)
    nodes[2].run('echo nonsense >>/etc/coterie/coterie.conf')  # it boots without the daemon
    reboot(*nodes)
    check_answers('first', *nodes)
    for node in nodes:
        eventually(node, 'ps -o user= -p $(systemctl show worker -P MainPID)', 'nobody')
        assert node.machine.show('coterie-service-recover', 'ActiveState') == 'active'
    nodes[2].run('sed -i /^nonsense/d /etc/coterie/coterie.conf\n'
                 'systemctl reset-failed; systemctl restart coterie')
    one.wait_writable(3)
    one.run(f'cd {TREE}; sed -i /^typo/d ' + ' '.join(MAIN_FILES))
    rejoin(*nodes)


@test
def services_need_no_corosync(net, one, two, three):
    three.run('systemctl stop corosync')
    three.wait(lambda status: not status['writable'])
    check_answers('first', three)
    three.run('systemctl restart ' + ' '.join(UNITS.values()))
    check_answers('first', three)
    three.run('systemctl start corosync')
    rejoin(one, two, three)


@test
def a_stopped_service_stays_stopped(net, one, two, three):
    units = ' '.join(UNITS.values())
    two.run('systemctl stop ' + units)
    deploy(one, 'second')
    states = two.run('systemctl is-active ' + units, None)
    assert states == 'inactive\n' * len(UNITS), two.run('systemctl status ' + units, None)
    two.run('postfix status', 1)
    two.run('systemctl start ' + units)
    check_answers('second', one, two, three)


@test
def all_nodes_upgrade_at_once(net, *nodes):
    before = shared_files(nodes[0])
    runners = [node.machine.show('coterie-service', 'MainPID') for node in nodes]
    nodes[2].run('systemctl stop coterie-service')
    files = ' '.join(f'/packages/{name}_*.deb' for name in (*servers.PACKAGES, 'coterie'))
    on_all(lambda node: node.run(servers.INSTALL + files), nodes)
    assert nodes[0].machine.show('coterie-service', 'MainPID') not in ('0', runners[0])
    assert nodes[2].machine.show('coterie-service', 'MainPID') == '0'
    eventually(nodes[0], 'coterie doctor | grep "nginx.*three"', 'runner')
    nodes[2].run('systemctl start coterie-service')
    assert shared_files(nodes[0]) == before
    check_answers('second', *nodes)


@test
def a_purge_stays_on_its_node(net, one, two, three):
    before = shared_files(one)
    three.run('dpkg --force-depends -P ' + ' '.join(servers.PACKAGES))
    eventually(three, 'coterie doctor', 'coterie service discard haproxy')
    assert shared_files(one) == before
    check_answers('second', one, two)


@test
def a_replaced_node_is_named_and_adopted(net, one, two, _):
    three, = net.install('three')
    servers.install_services(three, net.work / 'packages')
    one.wait_writable(2)
    assert 'bind on this node' in one.run('coterie cluster add ' + three.address, 1)
    one.run(f'coterie cluster add {three.address} --force')
    for node in (one, three):
        eventually(node, 'coterie doctor | grep three', 'coterie service adopt nginx')
    assert 'three' in one.run('coterie service wait nginx', 1)
    for name in UNITS:
        one.run(f'coterie service adopt {name} --all --yes')
    check_answers('second', one, two, three)


def main(tests, functions, build):
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'apt-get', 'curl')
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        servers.download(Path(work, 'packages'))
        servers.pack_command(build, Path(work, 'packages'))
        net = Network(Path(work), build)
        try:
            servers.set_up(net)
            if not all(tests.run(function, net, *net.nodes.values()) for function in functions):
                for node in net.nodes.values():
                    print(node.run('journalctl -n 40 -u coterie-service', None))
        finally:
            net.clear()

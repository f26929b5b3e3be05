"""Each definition of docs/services.d, with Debian's package of its service, under systemd."""
import re
import tempfile
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import examples
import manual
import servers
from examples import BUSY, CURL, EXAMPLES, Example, eventually
from hosts import SOURCE, TREE
from network import FACTOR, Network, Node, on_all
from registry import volume
from roots import Tests, group_options, need_programs, test

group_options(__name__, steps=True, seconds=300, long=True)

# The examples that go through a typo, a package upgrade and a reboot.
SAMPLE = volume(('nginx', 'sshd'), tuple(EXAMPLES))

PAGE = manual.sections((manual.GUIDE / 'services.md').read_text())
DEFINITIONS = '/etc/coterie/services.d'


def together(*jobs: Callable[[], object]) -> None:
    """Rollouts mostly wait, and those of different services are independent."""
    with ThreadPoolExecutor(len(jobs)) as pool:
        futures = [pool.submit(job) for job in jobs]
    if errors := [future.exception() for future in futures if future.exception()]:
        raise AssertionError('\n\n'.join(map(str, errors))) from errors[0]


def for_each(function: Callable[[Example], object], names: Iterable[str] = EXAMPLES) -> None:
    together(*(lambda name=name: function(EXAMPLES[name]) for name in names))


def follow(node: Node, heading: str, number: int) -> str:
    """Runs a block of the guide as a script, in which an adoption needs --yes."""
    lines = PAGE[heading].blocks[number - 1]
    return node.run('\n'.join(line + ' --yes' * ('service adopt' in line) for line in lines))


def check_logins(one: Node, two: Node) -> None:
    one.run('ssh -o BatchMode=yes two.example.org true')
    two.run('ssh -o BatchMode=yes one.example.org true')


def fails(net: Network, example: Example, path: str, lines: str, cause: str) -> None:
    """Adds lines that must fail the rollout for that cause, and takes them out again."""
    node = net.nodes['one']
    before = node.run(f'cat {TREE}/{path}')
    put = f"coterie put {TREE}/{path} <<'END'\n{before}"
    node.run(f'{put}{lines}\nEND')
    said = example.wait(node, 1)
    assert re.search(cause, said) and '[notice]' not in said.lower(), said
    assert lines in node.run(f'cat {TREE}/{path}'), 'the change was not held'
    for name in example.runs_on:  # a service that has exited is started with its last good files
        eventually(net.nodes[name], example.question, 'release3')
    node.run(put + 'END')
    example.wait(node)


@test
def every_example_is_adopted_from_the_stock_files(net: Network, one: Node, two: Node) -> None:
    assert {path.stem for path in (SOURCE / 'docs/services.d').iterdir()} == set(EXAMPLES)
    follow(one, 'Keep a way in', 1)
    check_logins(one, two)
    one.run('postconf -X myhostname smtpd_banner')
    for name in EXAMPLES.keys() - {'sshd'}:
        one.run(f'coterie service adopt {name} --all --yes')
    for example in EXAMPLES.values():
        example.stock = one.run(f'cat {TREE}/{example.file} 2>/dev/null || true')
    on_all(lambda node: node.run(f'''sed -i '$a settle = 300ms' {DEFINITIONS}/*.conf
                                     echo timeout = {10 * FACTOR:.0f}s >>{DEFINITIONS}/sshd.conf
                                     systemctl restart coterie-service'''), (one, two))
    for_each(lambda example: example.wait(one))
    one.run('systemctl is-active apache2', 3)
    two.run('systemctl is-active nginx', 3)


@test
def a_good_change_is_loaded(net: Network, one: Node, two: Node) -> None:
    follow(one, 'Keep a way in', 2)
    assert 'clientaliveinterval 60' in two.run('sshd -T').lower()
    for page in (manual.GUIDE / 'services.md', SOURCE / 'docs/ansible/cluster.yml'):
        line = re.findall(r'(?m)^(?:echo "| +stdin: )(\w+ \w+;)', page.read_text())[0]
        one.run(f'echo "{line}" | coterie put {TREE}/nginx/conf.d/example.conf')
    bind = EXAMPLES['bind9']
    bind.put(one, bind.content(1))
    one.run('''echo 'zone "site.test" { type primary; file "/etc/bind/db.site";
                                       ixfr-from-differences yes; };' '''
            f'>>{TREE}/bind/named.conf.local')
    for_each(lambda example: example.release(net, 2))


@test
def a_directory_that_sudo_would_ignore_is_held(net: Network, one: Node, two: Node) -> None:
    sudoers = EXAMPLES['sudoers']
    for mistake, remedy in (('chown 2003', 'chown 0'), ('chmod o+w', 'chmod o-w')):
        one.run(f'{mistake} {TREE}/sudoers.d')
        assert 'visudo: /etc/sudoers.d is' in sudoers.wait(one, 1)
        for node in (one, two):
            eventually(node, sudoers.question, 'release2')
        one.run(f'{remedy} {TREE}/sudoers.d')
        sudoers.wait(one)


@test
def a_typo_is_refused_or_held(net: Network, one: Node, two: Node) -> None:
    def mistype(example: Example) -> None:
        text = example.content(3) + 'typo\n'
        assert 'check of the service' in example.put(one, text, status=1)
        example.put(one, text, '--no-check')
        assert 'check' in example.wait(one, 1)
        assert one.run(f'cat {TREE}/{example.file}') == text
        example.check_answers(net, 2)

    for_each(mistype, SAMPLE)
    for_each(lambda example: example.release(net, 3))


@test
def a_refused_reload_fails_the_rollout(net: Network, one: Node, two: Node) -> None:
    def refuse(example: Example) -> None:
        if example.refusal:
            fails(net, example, *example.refusal, 'has refused the reload|does not listen on port')
        else:  # sudo has no reload, but would skip this file
            one.run(f'chown nobody {TREE}/{example.file}')
            assert 'wrong owner' in example.wait(one, 1)
            example.check_answers(net, 3)
            one.run(f'chown root {TREE}/{example.file}')
            example.wait(one)
        example.check_answers(net, 3)

    for_each(refuse)


def nginx_takes_444_and_another_spelling_of_its_pid_file(net: Network, one: Node) -> None:
    nginx, main = EXAMPLES['nginx'], f'{TREE}/nginx/nginx.conf'
    master = one.run('cat /run/nginx.pid')
    said = one.run(f'sed s,/run/nginx.pid,/run/other.pid, {main} | coterie put {main}', 1)
    assert 'systemd waits for /run/nginx.pid' in said, said
    one.run(f"sed -i 's,/run/nginx.pid,/var/run/nginx.pid,' {main}")
    nginx.put(one, nginx.content(3) + 'server { listen 80; server_name localhost; return 444; }\n')
    nginx.wait(one)
    one.run('curl -4 --noproxy "*" http://localhost/', 52)
    assert one.run('cat /run/nginx.pid') == master
    fails(net, nginx, nginx.file, f'server {{ listen {BUSY}; }}', 'has refused the reload')


def named_must_read_and_load_its_zones(net: Network, one: Node) -> None:
    bind = EXAMPLES['bind9']
    one.run(f'chmod 600 {TREE}/{bind.file}')
    assert 'permission denied' in bind.wait(one, 1)
    bind.release(net, 3)
    fails(net, bind, bind.file, 'new A 192.0.2.1', 'refuses the file; raise the serial')
    # An old file is read again. named takes the same content, but no lower serial.
    one.run('touch -d 2001-01-01 /etc/bind/db.site; coterie-adapter bind9 reload')
    one.run("sed -i 's/root 3/root 2/' /etc/bind/db.site; touch -d 2001-01-01 /etc/bind/db.site")
    said = one.run('coterie-adapter bind9 reload', 1)
    assert 'has not loaded the zone site.test: it has the serial 3' in said, said
    one.run('coterie service discard bind9')
    bind.wait(one)
    said = one.run(r'''cd /etc/bind; cp named.conf.local named.conf.options /root
        echo 'zone "link.test" { type primary; file "/etc/bind/db.link"; };' >>named.conf.local
        for color in blue green; do
            printf '@ 1 %s\n' 'SOA . . 1 1 1 1 1' 'NS localhost.' "TXT $color" >$color
            touch -d 2001-01-01 $color; chmod 644 $color; ln -sf $color db.link
            coterie-adapter bind9 reload
            timeout 60 sh -c "until host -t TXT link.test 127.0.0.1 | grep $color; do sleep 1; done"
        done
        sleep 1; coterie-adapter bind9 reload
        touch -d 2001-01-01 blue; cp -p blue green; coterie-adapter bind9 reload
        timeout 60 sh -c "until host -t TXT link.test 127.0.0.1 | grep blue; do sleep 1; done"
        cp /root/named.conf.local .; rm blue green db.link
        sed -i 's/^options {/& listen-on { 127.0.0.1; 203.0.113.99; };/' named.conf.options
        coterie-adapter bind9 reload 2>&1 || true
        cp /root/named.conf.options .; coterie-adapter bind9 reload''')
    assert 'has stopped listening' in said, said


def postfix_is_restarted_only_if_it_must_be(net: Network, one: Node, two: Node) -> None:
    postfix, master = EXAMPLES['postfix'], 'cat /var/spool/postfix/pid/master.pid'
    before = two.run(master)
    greylist = 'smtpd_client_restrictions = check_client_access static:{451 4.7.1 Try later}\n'
    postfix.put(one, postfix.content(4) + greylist)
    postfix.wait(one)
    postfix.check_answers(net, 4)
    assert two.run(master) == before
    greet = f'head -n 1 </dev/tcp/{two.address}/25'
    one.run(greet, 1)
    postfix.stock = postfix.stock.replace('= loopback-only', '= all')
    postfix.release(net, 3)
    assert 'release3' in one.run(greet)
    # A table without postmap. A rollout would repeat the health test until its timeout.
    one.run('postconf virtual_alias_maps=hash:/etc/postfix/unmapped; postfix reload')
    eventually(one, 'coterie-adapter postfix health 25', 'Postfix defers mail: 451')
    one.run(f'cp {TREE}/{postfix.file} /etc/postfix; postfix reload')
    eventually(one, 'coterie-adapter postfix health 25 && echo sound', 'sound')


def haproxy_is_reloaded_through_its_unit(one: Node) -> None:
    one.write('etc/systemd/system/haproxy.service.d/state.conf',
              '[Service]\nExecReload=touch /run/haproxy/saved\n')
    one.run('systemctl daemon-reload; coterie-adapter haproxy reload; test -e /run/haproxy/saved')


def a2ensite_is_published(net: Network, one: Node, two: Node) -> None:
    two.write('etc/apache2/sites-available/shop.conf',
              'Listen 83\n<VirtualHost *:83>\nErrorDocument 404 "the shop"\n</VirtualHost>\n')
    parent = two.run('cat /run/apache2/apache2.pid')
    follow(two, 'Enable a site of Apache', 1)
    assert two.run('cat /run/apache2/apache2.pid') == parent
    assert 'the shop' in two.run(CURL + ':83/missing')
    assert 'the shop' in one.run('cd /etc/apache2/sites-enabled; test -L shop.conf; cat shop.conf')
    two.run("sed -i 's/^\\s*MaxRequestWorkers.*/ServerLimit 40\\nMaxRequestWorkers 1000/' "
            '/etc/apache2/mods-available/mpm_event.conf')  # only a restart applies that
    two.run('a2dissite shop; coterie service publish apache2; coterie service wait apache2')
    two.run(CURL + ':83/', 7)
    assert re.search(r'Scoreboard: \S{1000}\n', two.run(CURL + '/server-status?auto'))
    one.run('test ! -L /etc/apache2/sites-enabled/shop.conf')


def sshd_keeps_its_port_and_logs_no_health_test(net: Network, one: Node, two: Node) -> None:
    sshd = EXAMPLES['sshd']
    assert 'sshd ignores' in one.run('''grep -v ^Include /etc/ssh/sshd_config >plain
        unshare -m sh -c 'mount --bind plain /etc/ssh/sshd_config; coterie-adapter sshd check'
        ''', 1)
    for line, cause in (('Port 2222', 'does not listen on port 22'),
                        ('ListenAddress 127.0.0.1', 'only on a loopback address'),
                        (f'Port {BUSY}', 'has refused the reload')):
        sshd.put(one, line + '\n')
        said = sshd.wait(one, 1)
        assert cause in said, said
        for node in (one, two):
            eventually(node, sshd.question, 'release3')
    sshd.release(net, 3)
    log = 'journalctl --sync; journalctl -u ssh | grep -c "port [0-9]\\{5\\}"'
    before = two.run(log)
    for _ in range(3):
        sshd.wait(one)
    assert two.run(log) == before


@test
def each_service_has_its_own_ways(net: Network, one: Node, two: Node) -> None:
    haproxy_is_reloaded_through_its_unit(one)
    together(lambda: nginx_takes_444_and_another_spelling_of_its_pid_file(net, one),
             lambda: named_must_read_and_load_its_zones(net, one),
             lambda: postfix_is_restarted_only_if_it_must_be(net, one, two),
             lambda: a2ensite_is_published(net, one, two),
             lambda: sshd_keeps_its_port_and_logs_no_health_test(net, one, two))


@test
def a_failed_unit_is_left_to_a_cluster_manager(net: Network, one: Node, two: Node) -> None:
    one.run('systemctl kill -s KILL nginx')
    eventually(one, 'systemctl is-failed nginx', 'failed')
    one.run('coterie-adapter --no-start nginx standby; ! coterie-adapter nginx standby')
    assert '--no-start forbids' in one.run('coterie-adapter --no-start nginx reload', 1)
    one.run('systemctl is-failed nginx; coterie-adapter nginx reload')
    EXAMPLES['nginx'].check_answers(net, 3)


@test
def a_package_upgrade_stays_on_its_node(net: Network, one: Node, two: Node) -> None:
    on_all(lambda node: node.run(servers.INSTALL + '/upgrades/*.deb'), (one, two))
    two.run('systemctl disable --now ssh; systemctl enable --now ssh.socket')  # from now on
    for_each(lambda example: example.release(net, 5), SAMPLE)
    for package in ('apache2', 'bind9', 'sudo'):  # the tree has changed the others' conffiles
        assert examples.UPGRADED in two.run('cat ' + examples.CONFFILES[package])
    assert one.run(f'grep -r "{examples.UPGRADED}" {TREE}/*', 1) == ''
    check_logins(one, two)


@test
def a_reboot_during_a_held_typo_stops_nothing(net: Network, one: Node, two: Node) -> None:
    def mistype(example: Example) -> None:
        example.put(one, example.content(6) + 'typo\n', '--no-check')
        example.wait(one, 1)

    for_each(mistype, SAMPLE)
    on_all(Node.shut_down, (one, two))
    on_all(Node.boot, (one, two))
    two.run('systemctl is-active ssh', 3)
    two.run('coterie-adapter sshd health 22; ! coterie-adapter sshd standby')
    for_each(lambda example: example.check_answers(net, 5), SAMPLE)
    check_logins(one, two)
    for node in (one, two):
        node.wait_writable(2)
    for_each(lambda example: example.release(net, 6), SAMPLE)


def main(tests: Tests, functions: list[Callable[..., None]], build: Path) -> None:
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'apt-get', 'curl', 'ss')
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        examples.download(Path(work))
        net = Network(Path(work), build)
        try:
            nodes = examples.set_up(net)
            if not all(tests.run(function, net, *nodes) for function in functions):
                for node in nodes:
                    print(node.run('journalctl -n 30 -t coterie; systemctl --failed', None))
        finally:
            net.clear()

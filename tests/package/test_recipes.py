"""Runs every block of docs/guide/recipes.md and delegation.md on three machines, with the real
programs.

The machines have a network of their own, on which pebble is the certificate authority.
"""
import json
import os
import re
import shlex
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import roots
from hosts import SOURCE, TREE
from network import FACTOR, Network
from roots import group_options, need_programs, test
from test_purge import SCRIPTS, pack
from units import wait

group_options(__name__, steps=True, seconds=150)

CERTBOT, GIT, FIREWALL = 'Certificates from certbot', 'Deploy from git', 'A firewall'
CRON, RESTORE = 'A cron job that runs once in the cluster', 'Mark the state before an upgrade'
MAINTENANCE, COPY = 'Take a node down for maintenance', 'A distant read-only copy'
LEAVE = 'Leave Coterie'
HAND_OVER, DEPLOY, TAKE_BACK = 'Hand a directory over', 'Deploy, and undo', 'Take it back'
# The page's examples, and what takes their place here.
EXAMPLES = {'192.0.2.': '10.79.0.', '0 3 * * *': '* * * * *',
            'nftables.conf --all': 'nftables.conf --all --yes',  # there is no terminal
            'https://git.example.org/config.git': 'ssh://one.example.org/root/config'}

PEBBLE = {'pebble': {'listenAddress': '10.79.0.1:14000', 'httpPort': 80, 'tlsPort': 443,
                     'certificate': '/root/ca.pem', 'privateKey': '/root/ca.key'}}
CERTBOT_WITH_PEBBLE = '''#!/bin/sh
export REQUESTS_CA_BUNDLE=/root/ca.pem
exec /usr/bin/certbot.real --server https://10.79.0.1:14000/dir --non-interactive "$@"
'''
REPORT = '''#!/bin/sh
echo "${1:-$(date +%F)}" >>/root/reports
[ -z "$slow" ] || sleep 600
test ! -e /root/failing
'''
ARCHIVE = TREE + '/letsencrypt/archive/www.example.org'
REFERENCES = ('/etc/app', '/etc/nginx/conf.d/acme.conf', '/etc/systemd/system/certbot-tree.service',
              '/usr/local/sbin/deploy-nginx', '/usr/local/sbin/once')
FETCH = 'curl -sS --noproxy "*" http://127.0.0.1:81/'


class Page:
    def __init__(self, network):
        self.network = network
        text = ''.join((SOURCE / 'docs/guide' / name).read_text()
                       for name in ('recipes.md', 'delegation.md'))
        self.blocks = {(section.partition('\n')[0], number): block
                       for section in text.split('\n## ') for number, block in
                       enumerate(re.findall(r'```sh\n(.*?)```', section, re.S), 1)}
        self.left = set(self.blocks) - {('Certificates', 1)}  # package.guide runs that

    def block(self, heading, number):
        self.left.discard((heading, number))
        text = self.blocks[heading, number]
        for example, ours in EXAMPLES.items():
            text = text.replace(example, ours)
        return text

    def follow(self, heading, number, *nodes, status=0):
        """Runs a block, counted from 1, on all these nodes at once. Returns what each printed."""
        return at_once(nodes, self.block(heading, number), status)


def at_once(nodes, command, status=0):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda node: node.run(command, status), nodes))


def eventually(node, command):
    wait(lambda: node.run(f'if {command}; then echo yes; fi', None).endswith('yes\n'), 90 * FACTOR,
         lambda: f'{node.name}: `{command}`: {node.run(command, None)}', pause=0.3)


def served_certificates(nodes):
    return set(at_once(nodes, 'openssl s_client -connect 127.0.0.1:443 </dev/null 2>/dev/null | '
                              'openssl x509'))


def issued_certificate(node, number):
    return node.run(f'openssl x509 -in {ARCHIVE}/fullchain{number}.pem')


def reports(nodes):
    return [line for node in nodes for line in node.file('/root/reports').read_text().split()]


def references(page, node):
    """What the page's search finds, apart from the files of the system that the node copies."""
    said, = page.follow(LEAVE, 2, node, status=None)
    return {path for path in said.splitlines() if not os.path.lexists(path)}


def commit(node, changes):
    node.run(f'cd config/nginx; {changes}; git add -A; '
             'git -c user.name=admin -c user.email=admin@example.org commit -qm change')


def site(word):
    return f'echo "server {{ listen 81; return 200 {word}; }}"'


def as_user(node, script, status=0, user='deploy'):
    """In a login session of its own, as over ssh."""
    return node.run(f'setsid -w runuser -l {user} -c {shlex.quote("set -e; " + script)}', status)


@test
def a_user_deploys_and_sees_why_a_deployment_failed(page, *nodes):
    """It comes first, because the guide must also work where no runner has ever run."""
    one, two, three = nodes
    publish = 'git -C origin -c user.name=a -c user.email=a@example.org commit -qam next\n'
    served = 'cat /srv/shop/public/index.html'
    at_once(nodes, 'systemctl enable --now nginx; echo SECRET >site.key')
    for number, where in (1, nodes), (2, [one]), (3, nodes):
        page.follow(HAND_OVER, number, *where)
    as_user(two, f'git init -q origin; echo good >origin/index.html; git -C origin add .; {publish}'
                 'git clone -q origin site')
    assert '\n+good\n' in as_user(two, page.block(DEPLOY, 1))
    assert at_once(nodes, served) == ['good\n'] * 3

    said = as_user(two, f': >origin/index.html; {publish}' + page.block(DEPLOY, 1), 1)
    assert '\n-good\n' in said and '    index.html is empty or missing\n' in said, said
    for node in nodes:
        assert 'index.html is empty' in as_user(node, 'coterie service wait shop', 1)
    three.run('useradd --groups coterie --create-home monitor')
    said = as_user(three, 'coterie service wait shop', 1, 'monitor')
    assert 'is empty' not in said and 'members of the group deploy' in said, said
    assert at_once(nodes, served) == ['good\n'] * 3


@test
def that_user_undoes_and_locks_until_root_takes_the_directory_back(page, *nodes):
    one, two, three = nodes
    public = TREE + '/shop/public'
    # The guide's reader has a terminal, and agrees to undo the change of another login.
    undo = f'script -qec {shlex.quote("bash -eic " + shlex.quote(page.block(DEPLOY, 2)))} /dev/null'
    assert 'shop is current on 3 nodes' in as_user(two, 'PAGER=cat ' + undo)
    assert three.run(f'cat {public}/index.html') == 'good\n'

    lock, = re.findall('`(coterie lock /.*)`', (SOURCE / 'docs/guide/delegation.md').read_text())
    one.run(f'systemd-run --uid deploy --unit job {lock} sleep infinity')
    eventually(three, 'coterie locks | grep -q held')
    assert 'is held by' in as_user(three, f'coterie lock {public} -- true', 1)
    one.run('systemctl stop job')
    as_user(three, lock + ' true')

    three.run('echo "timeout = 1min" >>/etc/coterie/services.d/shop.conf')
    one.run('coterie service wait shop')  # the runners look when root asks
    said = as_user(two, 'coterie service wait shop')
    assert 'shop.conf on three has changed' in said and 'restart coterie-service' in said, said
    three.run('systemctl restart coterie-service')
    assert 'restart' not in one.run('coterie service wait shop')

    page.follow(TAKE_BACK, 1, one)
    as_user(two, page.block(DEPLOY, 1), 1)
    assert three.run(f'cat {public}/index.html') == 'good\n'
    at_once(nodes, 'rm /etc/coterie/services.d/shop.conf; systemctl stop coterie-service')


@test
def nginx_is_adopted_and_cron_is_started(page, *nodes):
    """The cron job comes early, so that its minute passes during the other tests."""
    page.follow(CRON, 1, *nodes)
    at_once(nodes, 'systemctl start cron; systemctl enable --now nginx')
    nodes[0].run('coterie service adopt nginx --all --yes')
    at_once(nodes, 'echo "settle = 300ms" >>/etc/coterie/services.d/nginx.conf\n'
                   'systemctl restart coterie-service')


@test
def a_certificate_reaches_all_nodes(page, *nodes):
    """One node asks for it, and the authority fetches the challenge from another."""
    one = nodes[0]
    one.write('root/pebble.json', json.dumps(PEBBLE))
    one.run('systemd-run --unit pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 '
            '-E PEBBLE_AUTHZREUSE=0 pebble -config /root/pebble.json')
    eventually(one, 'curl -sS --noproxy "*" --cacert ca.pem https://10.79.0.1:14000/dir')
    page.follow(CERTBOT, 1, one)
    page.follow(CERTBOT, 2, one)
    page.follow(CERTBOT, 3, *nodes)
    assert served_certificates(nodes) == {issued_certificate(one, 1)}
    for node in nodes:
        node.run('runuser -u nobody cat /etc/nginx/tls/privkey.pem', 1)
        node.run('systemctl stop certbot.timer')  # the next test decides when it is due


@test
def three_timers_renew_once_and_a_held_change_loses_nothing(page, *nodes):
    one, two, _ = nodes
    one.run(f'echo typo >{TREE}/nginx/conf.d/typo.conf; cd {ARCHIVE}\n'
            'openssl req -new -key privkey1.pem -subj /CN=www.example.org '
            '-addext subjectAltName=DNS:www.example.org | openssl x509 -req -key privkey1.pem '
            '-copy_extensions copy -days 0 -out cert1.pem')
    # The first attempt cannot reach the authority.
    two.run('nft "table ip down { chain output { type filter hook output priority 0; '
            'tcp dport 14000 reject with tcp reset; }; }"\n'
            'systemctl start certbot-tree || true; nft delete table ip down')
    assert two.machine.show('certbot-tree', 'Result') == 'exit-code'
    at_once(nodes, 'systemctl start certbot')
    for node in nodes:
        eventually(node, '! systemctl list-jobs | grep certbot-tree')
        assert node.machine.show('certbot-tree', 'Result') == 'success', node.name
        eventually(node, 'journalctl -u certbot-tree | grep -q Finished')
    assert one.run(f'cd {ARCHIVE}; echo cert*') == 'cert1.pem cert2.pem\n'
    one.run('coterie service wait nginx', 1)
    assert served_certificates(nodes) == {issued_certificate(one, 1)}
    one.run(f'rm {TREE}/nginx/conf.d/typo.conf; coterie service wait nginx')
    assert served_certificates(nodes) == {issued_certificate(one, 2)}


@test
def a_renewal_alone_starts_a_rollout(page, *nodes):
    nodes[2].run('certbot renew --force-renewal --no-random-sleep-on-renew '
                 f'--config-dir {TREE}/letsencrypt; coterie service wait nginx')
    assert served_certificates(nodes) == {issued_certificate(nodes[0], 3)}


@test
def git_deploys_whole_commits_with_removals_and_modes(page, *nodes):
    one, two, three = nodes
    page.follow(GIT, 1, two, three)
    one.run(f'git init -q config; cp -a {TREE}/nginx config')
    commit(one, 'echo "include /etc/nginx/site.inc;" >conf.d/site.conf')
    said, = page.follow(GIT, 2, two, status=1)
    assert 'site.inc' in said, said
    one.run(f'test ! -e {TREE}/nginx/conf.d/site.conf')
    commit(one, f'{site("first")} >site.inc; git rm -q koi-win; install /dev/null hook')
    at_once((two, three), 'umask 077; ' + page.block(GIT, 2))
    assert at_once(nodes, FETCH) == ['first'] * 3
    assert served_certificates(nodes) == {issued_certificate(one, 3)}
    for node in nodes:
        said = node.run('cd /etc/nginx; test ! -e koi-win; stat -c %a . hook site.inc')
        assert said.split() == ['755', '755', '644'], said
        node.run('runuser -u nobody cat /etc/nginx/tls/privkey.pem', 1)


@test
def a_commit_that_fails_after_the_check_is_held(page, *nodes):
    one, two, _ = nodes
    commit(one, f'{site("second")} >site.inc; echo "server {{ listen 22; }}" >conf.d/busy.conf')
    page.follow(GIT, 2, two, status=1)
    assert at_once(nodes, FETCH) == ['first'] * 3
    page.follow(GIT, 2, two, status=1)  # it changes nothing, and is still no success
    commit(one, 'rm conf.d/busy.conf')
    page.follow(GIT, 2, two)
    assert at_once(nodes, FETCH) == ['second'] * 3


@test
def a_directory_is_restored_exactly_or_not_at_all(page, one, two, _):
    listing = (f'cd {TREE}; find app -printf "%p %y %m %U:%G %T@ %l\\n" | sort\n'
               'find app | sort | xargs getfattr -h -d -m "^(user|system)"\n'
               'find app -type f | sort | xargs sha256sum')
    one.run(f'''cd {TREE}; mkdir -p app/empty app/private; chmod 700 app/private; cd app
                echo one >conf; echo key >private/key; ln -s conf link; head -c 1M /dev/urandom >big
                chown 12:34 conf; setfacl -m u:56:r private/key; setfacl -d -m g:78:rx empty
                setfattr -n user.note -v kept conf; touch -d 2020-01-01 big
                coterie repo init /var/backups/coterie''')
    page.follow(RESTORE, 1, one)
    before = two.run(listing)
    restore = page.block(RESTORE, 2)
    one.run(f'''cd {TREE}/app; echo two >conf; chown 0:0 conf; setfattr -n user.new -v x conf
                rm link; mkdir link; touch link/new new big; rmdir empty; chmod 755 private
                setfacl -b private/key; setfacl -d -m u:90:rwx .''')
    assert 'user 12 would own' in one.run(restore, 1)
    one.run(restore.replace('--exact', '--exact --expose'))
    assert two.run(listing) == before, (before, two.run(listing))
    chunks = [path for path in one.file('/var/backups/coterie').rglob('*') if path.is_file()]
    one.run('rm /' + str(max(chunks, key=lambda path: path.stat().st_size).relative_to(one.root)))
    one.run(restore, 1)
    assert two.run(listing) == before
    page.follow(RESTORE, 3, one)


@test
def cron_on_three_nodes_runs_the_job_once(page, *nodes):
    for node in nodes:
        eventually(node, 'journalctl -t CRON | grep -q "CMD.*once report"')
        node.run('rm /etc/cron.d/report')
    for node in nodes:
        eventually(node, '! pgrep -x -P "$(systemctl show -P MainPID cron)" cron')
    days = reports(nodes)  # two, if the test runs at midnight
    assert days and sorted(days) == nodes[0].run(f'cat {TREE}/once/report').split(), days


@test
def other_clocks_and_a_failing_job_repeat_no_success(page, *nodes):
    one, two, three = nodes
    job = 'once report {0} report {0}'.format
    for node, period in ((one, 'monday'), (one, 'tuesday'), (two, 'monday'), (two, 'tuesday'),
                         (three, 'next-year'), (one, 'wednesday'), (three, 'wednesday')):
        node.run(job(period))
    assert [reports(nodes).count(day) for day in ('monday', 'tuesday', 'wednesday')] == [1, 1, 1]
    one.run(f'touch failing; {job("thursday")}', 1)
    at_once((two, three), job('thursday'))
    one.run(f'rm failing; {job("thursday")}')
    assert (reports([one]).count('thursday'), reports([two, three]).count('thursday')) == (1, 1)


@test
def a_killed_job_is_repeated_unless_it_was_recorded_first(page, *nodes):
    one, two, _ = nodes
    *start, run, record = one.file('/usr/local/sbin/once').read_text().splitlines(keepends=True)
    for node in (one, two):
        node.write('root/at-most-once', ''.join((*start, record, run)))
        node.run('chmod 755 at-most-once')
    for script, day, runs in (('once', 'saturday', 2), ('/root/at-most-once', 'sunday', 1)):
        job = f'{script} report {day} report {day}'
        one.run(f'systemd-run -E slow=yes --collect --unit {day} {job}')
        eventually(one, f'grep {day} reports')
        one.run(f'systemctl kill --signal KILL {day}')
        two.run(job)
        assert reports(nodes).count(day) == runs, reports(nodes)


@test
def one_node_at_a_time_is_taken_down(page, *nodes):
    one, two, three = nodes
    one.run(f'ln -s two {TREE}/maintenance')
    page.follow(MAINTENANCE, 1, three, status=1)
    one.run(f'rm {TREE}/maintenance')
    page.follow(MAINTENANCE, 1, three)
    assert one.run(f'readlink {TREE}/maintenance; mv {TREE}/maintenance {TREE}/mark') == 'three\n'
    page.follow(MAINTENANCE, 1, two, status=1)  # a node is missing, with or without the link
    one.run(f'mv {TREE}/mark {TREE}/maintenance\n'
            f'{site("third")} | coterie put {TREE}/nginx/site.inc\n'
            'coterie service wait nginx')
    assert at_once(nodes, FETCH) == ['third', 'third', 'second']
    page.follow(MAINTENANCE, 2, three)
    assert three.run(FETCH) == 'third'

    page.follow(MAINTENANCE, 1, two)
    two.shut_down()
    one.run(f'{site("second")} | coterie put {TREE}/nginx/site.inc')
    two.boot()
    page.follow(MAINTENANCE, 2, two)
    assert at_once(nodes, FETCH) == ['second'] * 3
    one.run(f'test ! -L {TREE}/maintenance')


@test
def a_distant_copy_is_whole_and_holds_up_no_write(page, *nodes):
    one, two, three = nodes
    far, = page.network.install('four')
    far.run('rm /usr/bin/coterie /usr/sbin/coteried')
    page.follow(COPY, 1, far)
    for node in one, two:
        node.write('root/tree.pub', far.run('cat .ssh/tree.pub'))
    page.follow(COPY, 2, one, two)
    job = far.run('cat /etc/cron.d/copy-tree').split(maxsplit=6)[6]
    listing = ('find app -printf "%p %y %m %U:%G %l\\n" | sort; getfacl app/private/key\n'
               'stat -c %a .; find app -type f | sort | xargs sha256sum')
    one.run(f'head -c 12M /dev/urandom >{TREE}/large; echo old >{TREE}/note')
    far.run(job)
    assert far.run('cd /srv/tree/current; ' + listing) == one.run(f'cd {TREE}; ' + listing)
    far.run('ssh -i .ssh/tree -o IdentitiesOnly=yes one.example.org touch ran >/dev/null')
    assert not one.file('/root/ran').exists()

    # This tar stalls after the first byte, as a link would. The dump exceeds all buffers.
    far.write('root/slow/tar', '#!/bin/sh\nhead -c 1 >/root/begun; exec sleep infinity\n')
    far.run('chmod +x slow/tar; systemd-run --unit stalled -E PATH=/root/slow:$PATH ' + job)
    eventually(far, 'test -s begun')
    at_once(nodes, f'echo new | coterie put {TREE}/note; coterie sync')
    one.run('pgrep -f "^coterie dump"')
    far.run('systemctl stop stalled')
    assert far.run('cat /srv/tree/current/note') == 'old\n'

    one.run('systemctl stop corosync')
    three.run(f'echo newest | coterie put {TREE}/note; rm {TREE}/large')
    far.run(job.replace(' two.example.org', ''), 1)
    assert far.run('cat /srv/tree/current/note') == 'old\n'
    one.run('systemctl stop coterie')  # this spares the test the wait for a quorum
    far.run(job)
    assert far.run('cd /srv/tree/current; test ! -e large; cat note') == 'newest\n'
    one.run('systemctl start corosync coterie')
    one.wait_writable(3)
    far.run(job)
    assert len(far.run('ls /srv/tree').split()) == 3  # the link, and the last two copies
    page.network.lose('four')


@test
def a_firewall_is_adopted(page, *nodes):
    page.follow(FIREWALL, 1, nodes[0])
    page.follow(FIREWALL, 2, *nodes)
    for node, other in zip(nodes, (*nodes[1:], nodes[0])):
        node.run(f'ssh {other.address} true')
        node.run(FETCH.replace('127.0.0.1', other.address) + ' --connect-timeout 0.2', 28)


@test
def a_rule_that_cuts_a_node_off_is_held_and_that_node_repeats_no_job(page, *nodes):
    rules = at_once(nodes, 'nft list ruleset')
    nodes[0].run(f'EDITOR="sed -i s/10.79.0.0/10.97.0.0/" coterie edit {TREE}/nftables.conf')
    cut = wait(lambda: next((node for node in nodes if '10.97.' in node.run('nft list ruleset')),
                            None), 60 * FACTOR, 'a node loads the rules', pause=0.2)
    other = next(node for node in nodes if node is not cut)
    other.wait_writable(2)
    other.run('once report friday report friday')
    eventually(cut, 'once report friday report friday')  # as soon as it is back
    assert (reports([other]).count('friday'), reports(nodes).count('friday')) == (1, 1)
    other.wait_writable(3)
    said = other.run('coterie service wait nftables', 1)
    assert 'confirm' in said or 'cut off' in said, said
    assert at_once(nodes, 'nft list ruleset') == rules
    other.run(f'EDITOR="sed -i s/10.97.0.0/10.79.0.0/" coterie edit {TREE}/nftables.conf\n'
              'coterie service wait nftables')


@test
def services_outlive_coterie(page, *nodes):
    one, two, three = nodes
    certificate, rules = issued_certificate(one, 3), three.run('nft list ruleset')
    three.run('ln -s cluster.d/app /etc/app; dpkg --force-unsafe-io -i /packages/*.deb')
    page.follow(LEAVE, 1, *nodes)
    assert references(page, three) == set(REFERENCES)
    three.run('rm ' + ' '.join(REFERENCES))
    assert not references(page, three)
    retire, purge = page.block(LEAVE, 3).splitlines()
    one.run(retire + ' --keep-corosync; systemctl is-active corosync')
    at_once((two, three), retire)
    said = three.run(purge + ' --yes')
    kept = three.run('grep -rl "PRIVATE KEY" /var/lib/coterie* | cut -d/ -f-4 | sort -u').split()
    assert kept and all(place + ' was kept' in said for place in kept), (kept, said)
    assert three.run('tar -xOf tree.tar ./app/conf; stat -c %a tree.tar') == 'one\n600\n'
    three.shut_down()
    three.boot()
    assert three.run('systemctl --failed --no-legend; grep fuse.coterie /proc/mounts', 1) == ''
    assert three.run('nft list ruleset') == rules
    assert at_once(nodes, FETCH) == ['second'] * 3
    assert served_certificates(nodes) == {certificate}
    assert not page.left, page.left


def set_up(net):
    one, *others = nodes = net.install('one', 'two', 'three')
    roots.run('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256',
              '-nodes', '-subj', '/CN=pebble', '-addext', 'subjectAltName=IP:10.79.0.1',
              '-keyout', one.file('/root/ca.key'), '-out', net.work / 'ca.pem')
    for node in nodes:
        node.write('root/ca.pem', (net.work / 'ca.pem').read_text())
        node.write('root/reports', '')
        node.write('usr/lib/sysusers.d/coterie.conf',
                   (SOURCE / 'systemd/coterie.sysusers').read_text())
        node.run('systemd-sysusers coterie.conf')
        node.write('root/certbot', CERTBOT_WITH_PEBBLE)
        node.write('root/report', REPORT)
        node.run('''mv /usr/bin/certbot /usr/bin/certbot.real; install certbot /usr/bin
                    install report /usr/local/sbin
                    rm -rf /etc/letsencrypt/renewal /var/lib/apt/lists/*
                    rm -f /etc/crontab /etc/cron.d/* /var/spool/cron/crontabs/*
                    echo 10.79.0.3 www.example.org >>/etc/hosts''')
    nodes[2].mkdir('/packages')
    for name in SCRIPTS:  # without coterie-doc, which is optional
        shutil.copy(pack(net.work, name), nodes[2].file('/packages'))
    one.run('coterie cluster create demo')
    for node in others:
        one.run('coterie cluster add ' + node.address)
    return nodes


def main(tests, functions, build):
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'apt', 'certbot', 'cron',
                  'curl', 'git', 'jq', 'nft', 'nginx', 'openssl', 'pebble', 'setfacl', 'setfattr')
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        net = Network(Path(work), build)
        page = Page(net)
        try:
            nodes = set_up(net)
            if not all(tests.run(function, page, *nodes) for function in functions):
                for node in nodes:
                    print(node.run('journalctl -n 30 -u coterie-service -u certbot-tree', None))
        finally:
            net.clear()

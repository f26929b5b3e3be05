"""A new switch from pmxcfs sets lazy_paths, and an existing installation is left alone."""
import json
import sys
from pathlib import Path

from harness import eq, test
from hosts import DATABASE, Host

sys.path.append(str(Path(__file__).resolve().parents[1] / 'amplification'))

from proxmox_idle import Pattern  # noqa: E402

CONFIG = '/etc/coterie/pmxcfs.conf'
MARK = '/var/lib/pve-cluster/.coterie-started'
OF_0_7_0 = ('/nodes/*/lrm_status,/ha/manager_status,/ha/crm_commands,'
            '/priv/lock/ha_*,/priv/lock/domain-ha')
SET = (True, OF_0_7_0 + ',/priv/lock/file-jobs_cfg,/priv/lock/file-replication_cfg')


def start(host, *flags):
    """Whether the start announces the option, and its value."""
    said = 'added `lazy_paths' in host.start(*flags).stderr
    value = json.loads(host.coterie('get', 'lazy_paths', '--json').stdout)[0]['value']
    host.stop()
    return said, value


@test
def the_importing_node_gets_it_beside_its_own_options(t):
    host = Host(t.dir)
    host.path(CONFIG).write_text('commit_interval = 7s')
    host.import_sample()
    host.coterie('cluster', 'init', '--db', DATABASE)
    eq(start(host), SET)
    eq(host.path(CONFIG).read_text().splitlines()[0], 'commit_interval = 7s')
    eq(start(host), (False, SET[1]))


@test
def only_the_first_start_sets_it(t):
    host = Host(t.dir)
    eq(start(host, '-l'), SET)
    # A wiped node; then one of an earlier release, with its database and after a join.
    for change in (f'rm -r {CONFIG} {DATABASE}*', f'rm {MARK}',
                   f'rm {MARK}; mv {DATABASE} {DATABASE}-link'):
        host.run('sh', '-ec', change)
        eq(start(host, '-l'), (False, ''), change)


@test
def an_administrator_can_decline_it(t):
    host = Host(t.dir)
    host.path(CONFIG).write_text('# no lazy_paths\n')
    eq(start(host, '-l'), (False, ''))


@test
def a_prepared_founder_gets_it(t):
    host = Host(t.dir)
    host.coterie('cluster', 'init', '--db', DATABASE)
    eq(start(host, '-l'), SET)


@test(tier='standard')
def nothing_that_idle_daemons_write_reaches_the_log(t):
    def written():
        counters = json.loads(host.coterie('metrics', '--json').stdout)
        return {name: n for name, n in counters.items() if 'log' in name and 'bytes' in name}

    for ha in False, True:
        host, pattern = Host(t.dir), Pattern(ha=ha, edits=False)
        host.path(CONFIG).write_text('lazy_interval = 1h\n')
        host.start()
        pattern.prepare(host.tree)
        host.coterie('sync', '--checkpoint')
        before = written()
        for second in range(20):
            pattern.update(host.tree, second)
        eq(written(), before)
        pattern.edit(host.tree, 0)
        host.coterie('sync')
        assert written() != before
        host.stop()


@test
def doctor_gives_an_earlier_switch_the_line(t):
    def examine():
        done = host.coterie('doctor', '--json', check=False)
        return done.returncode, [f for f in json.loads(done.stdout) if f['check'] == 'lazy paths']

    host = Host(t.dir)
    host.start()
    status, findings = examine()
    eq(findings, [])
    for own, wanted in ((OF_0_7_0, SET[1]), ('', SET[1]),
                        ('/ha,/priv/lock', '/ha,/priv/lock,/nodes/*/lrm_status')):
        host.path(CONFIG).write_text(f'lazy_paths = {own}\n')
        host.coterie('restart')
        same, (finding,) = examine()
        line = finding['remedy'].split('`')[1]
        eq((same, finding['level'], line), (status, 'advice', 'lazy_paths = ' + wanted))
        host.path(CONFIG).write_text(line + '\n')
        host.coterie('restart')
        eq(examine(), (status, []))
    host.stop()

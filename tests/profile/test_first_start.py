"""A new switch from pmxcfs sets lazy_paths, and an existing installation is left alone."""
import json

from harness import eq, test
from hosts import DATABASE, Host

CONFIG = '/etc/coterie/pmxcfs.conf'
MARK = '/var/lib/pve-cluster/.coterie-started'
SET = (True, '/nodes/*/lrm_status,/ha/manager_status,/ha/crm_commands,'
             '/priv/lock/ha_*,/priv/lock/domain-ha')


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

"""What the released profile stored opens whole. tests/data/released/README.md lists the files."""
import gzip
import json
import os
import shutil
from functools import partial

from harness import eq, group_options
from hosts import DATABASE, PATIENCE, Host, Network, wait_until
from machine import need_program, run
from registry import test_release
from releases import since
from released_files import as_archived, same_lines, stop_and_check, unpack

group_options(__name__, tier='standard')

STATE = '/var/lib/pve-cluster'


def configure(t, host):
    """From 0.8.0 on, the unpacked files include the release's options."""
    released = t.dir / 'pmxcfs.conf'
    options = released.read_text() if released.exists() else 'log_size = 1M\n'
    host.path('/etc/coterie/pmxcfs.conf').write_text(options)


def empty_host(t):
    host = Host(t.dir)
    configure(t, host)
    return host


def same_files(tree, manifest):
    """The top directory is left out, because it has the virtual files."""
    same_lines(as_archived(tree / 'nodes') + as_archived(tree / 'priv'),
               manifest.read_text().splitlines())


def serves(host, manifest, lock=None):
    """Checks the files, settings, log and rules, and then deletes the host's database.

    `lock` is a lock directory that the host held, and so can renew."""
    host.start()
    same_files(host.tree, manifest)
    eq((host.coterie('get', 'locks_max').stdout, host.status()['feature_level']), ('1234\n', 4))
    age, = json.loads(host.coterie('get', 'history_age_max', '--json').stdout)
    eq(age['value'], 3650 * 86400)
    log = json.loads(host.coterie('log', '--json').stdout)
    eq([entry['text'] for entry in log if entry['tag'] == 'fixture'], ['kept'])
    host.wait_quorate()
    under_a_rule = host.tree / 'nodes/fixture/own'
    under_a_rule.touch()
    eq(under_a_rule.stat().st_mode & 0o7777, 0o600)
    if lock:
        os.utime(host.tree / 'priv/lock' / lock)
    host.stop()
    host.coterie('check', DATABASE)
    host.run('find', STATE, '-mindepth', '1', '-delete')
    host.run('rm', '-rf', '/run/coterie')


def each_kind_of_copy_of_config_db_is_a_backup(t, version, lock=None):
    need_program('sqlite3')
    expected, host = unpack(t.dir, version), empty_host(t)
    run('sqlite3', t.dir / 'alone/loaded.db', f".read '{t.dir}/alone/dump.sql'")
    for name, manifest in (('clean', 'clean'), ('live', 'live'), ('online', 'live'),
                           ('loaded', 'live')):
        shutil.copy(t.dir / f'alone/{name}.db', host.path(DATABASE))
        host.coterie('check', DATABASE)
        serves(host, expected / manifest, lock)


def a_killed_host_replays_its_log(t, version):
    expected, host = unpack(t.dir, version), empty_host(t)
    run('cp', '-aT', t.dir / 'host', host.path(STATE))
    serves(host, expected / 'host')


def an_older_copy_replaces_the_tree_of_a_killed_host(t, version):
    expected, host = unpack(t.dir, version), empty_host(t)
    run('cp', '-aT', t.dir / 'host', host.path(STATE))
    shutil.copy(t.dir / 'alone/previous.db', host.path(DATABASE))
    serves(host, expected / 'previous')


def the_files_that_a_restore_has_replaced_are_a_database(t, version):
    expected = unpack(t.dir, version)
    db, = t.dir.glob('host/replaced-*/config.db')
    d = t.daemon(db=db)
    same_files(d.mnt, expected / 'clean')
    stop_and_check(d)


def a_member_keeps_its_tree_and_its_mark_of_a_new_node(t, version):
    expected, host = unpack(t.dir, version), empty_host(t)
    shutil.copy(t.dir / 'alone/member.db', host.path(DATABASE))
    host.start()
    same_files(host.tree, expected / 'member')
    mark = host.tree / 'nodes/node2/.coterie-new'
    assert mark.stat().st_mtime_ns % 10**9, 'the mark counts only with its nanoseconds'
    status = host.status()
    eq((status['mode'], status['tree_id']),
       ('cluster', (expected / 'member-id').read_text().strip()))
    host.stop()
    host.coterie('check', DATABASE)


def lock_directories_come_from_the_run_directory(t, version):
    expected, host = unpack(t.dir, version), empty_host(t)
    run('cp', '-aT', t.dir / 'host', host.path(STATE))
    serves(host, expected / 'host-on-disk', 'ha_old')  # as after a power cut
    run('cp', '-aT', t.dir / 'host', host.path(STATE))
    host.path('/run/coterie').mkdir()
    shutil.copy(t.dir / 'lazy-log', host.path('/run/coterie'))
    serves(host, expected / 'host', 'ha_manager_lock')


def the_copy_that_a_restore_has_kept_is_a_backup(t, version):
    expected, host = unpack(t.dir, version), empty_host(t)
    placed, = t.dir.glob('host/replaced-*/placed.db')
    shutil.copy(placed, host.path(DATABASE))
    serves(host, expected / 'live', 'held')


def what_a_join_leaves_of_a_killed_host_is_its_tree(t, version):
    need_program('sqlite3')
    expected, host = unpack(t.dir, version), empty_host(t)
    dump, joined = t.dir / 'joined.sql', t.dir / 'joined.db'
    dump.write_bytes(gzip.decompress((t.dir / 'join/config.sql.gz').read_bytes()))
    run('sqlite3', joined, f".read '{dump}'",
        'PRAGMA application_id = 0x436f5465; PRAGMA user_version = 2')  # a dump lacks both
    shutil.copy(joined, host.path(DATABASE))
    for suffix in '-oplog', '-content':
        kept, = t.dir.glob('join/config-*.db' + suffix)
        shutil.copy(kept, host.path(DATABASE + suffix))
    serves(host, expected / 'host-on-disk', 'ha_old')


def released_pair(t):
    """Two hosts with the names and files that the release had. Only corosync runs."""
    hosts = Network(t.dir, 2).hosts
    for host in hosts:
        host.run('hostname', f'node{host.number}')
        host.path('/etc/hosts').write_text('192.0.2.1 node1\n192.0.2.2 node2\n')
        configure(t, host)
        for name in 'corosync.conf', 'authkey':
            shutil.copy(t.dir / 'pair' / name, host.path('/etc/corosync'))
        run('cp', '-aT', t.dir / f'pair/{host.number}/pve-cluster', host.path(STATE))
        host.start_corosync()
    return hosts


def a_stale_partner_waits_for_the_host_that_wrote_alone(t, version):
    expected = unpack(t.dir, version)
    hosts = survivor, partner = released_pair(t)
    partner.start()
    same_files(partner.tree, expected / 'partner')
    wait_until(lambda: 'which may have newer changes' in partner.status()['reason'], PATIENCE,
               'the partner waits for the survivor')
    status = partner.status()
    eq((status['cluster']['quorate'], status['writable']), (True, False))
    survivor.start()
    for host in hosts:
        host.coterie('status', '--wait', f'{PATIENCE:.0f}s')
        same_files(host.tree, expected / 'survivor')
        status = host.status()
        eq((status['tree_id'], status['conflicts']['records']),
           ((expected / 'pair-id').read_text().strip(), 0))
    for host in hosts:
        host.stop()
        host.coterie('check', DATABASE)


CHECKS = {
    '0.7.0': [each_kind_of_copy_of_config_db_is_a_backup,
              a_killed_host_replays_its_log,
              an_older_copy_replaces_the_tree_of_a_killed_host,
              the_files_that_a_restore_has_replaced_are_a_database,
              a_member_keeps_its_tree_and_its_mark_of_a_new_node],
    '0.8.0': [partial(each_kind_of_copy_of_config_db_is_a_backup, lock='held'),
              lock_directories_come_from_the_run_directory,
              the_copy_that_a_restore_has_kept_is_a_backup,
              what_a_join_leaves_of_a_killed_host_is_its_tree,
              a_stale_partner_waits_for_the_host_that_wrote_alone],
}

for release in since('0.7.0'):  # so every release needs its row
    for check in CHECKS[release]:
        test_release(__name__, release, check)

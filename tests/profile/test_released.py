"""What the released profile stored opens whole. tests/data/released/README.md lists the files."""
import gzip
import json
import os
import shutil
from functools import partial

from harness import eq
from hosts import DATABASE, PATIENCE, Host, Network, corosync_conf, wait_until
from machine import need_program, run
from registry import test_release
from released_files import as_archived, cksum, same_lines, same_settings, stop_and_check, unpack

STATE = '/var/lib/pve-cluster'


def configure(t, host):
    """The unpacked files of 0.8.0 include the release's options."""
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
    goes_on(host, lock)


def goes_on(host, lock=None):
    """Writes under the stored rule, and then deletes the host's database."""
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


def released_pair(t, stored):
    """Two hosts with the names and files that the release had. Only corosync runs."""
    hosts = Network(t.dir, 2).hosts
    for host in hosts:
        host.run('hostname', f'node{host.number}')
        host.path('/etc/hosts').write_text('192.0.2.1 node1\n192.0.2.2 node2\n')
        configure(t, host)
        for path in stored.iterdir():
            if path.is_file():
                shutil.copy(path, host.path('/etc/corosync'))
        run('cp', '-aT', stored / f'{host.number}/pve-cluster', host.path(STATE))
        host.start_corosync()
    return hosts


def a_stale_partner_waits_for_the_host_that_wrote_alone(t, version):
    expected = unpack(t.dir, version)
    hosts = survivor, partner = released_pair(t, t.dir / 'pair')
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


def serves_across_a_restart(host, expected, name, files):
    host.start()
    same_files(host.tree, expected / f'{name}-{files}')
    host.stop()
    host.coterie('check', DATABASE)
    host.start()
    same_files(host.tree, expected / f'{name}-{files}')
    same_settings(host.coterie, expected / f'{name}-settings')


def each_kind_of_copy_keeps_its_tail(t, version, copies):
    """`copies` has the path of each copy, and the name of the files that it must have."""
    need_program('sqlite3')
    expected, host = unpack(t.dir, version), empty_host(t)
    for stored in t.dir.glob('profile*'):
        run('sqlite3', stored / 'loaded.db', f".read '{stored}/dump.sql'")
    for copy, files in copies.items():
        shutil.copy(t.dir / copy, host.path(DATABASE))
        host.coterie('check', DATABASE)
        serves_across_a_restart(host, expected, copy.split('/')[0], files)
        goes_on(host)


def a_host_replays_its_log_beyond_the_tail(t, version, directories):
    expected, host = unpack(t.dir, version), empty_host(t)
    for directory in directories:
        name, files = directory.split('/')
        run('cp', '-aT', t.dir / directory, host.path(STATE))
        serves_across_a_restart(host, expected, name, files)
        at, content = (expected / f'{name}-version').read_text().strip().split(' ', 1)
        guest = '/etc/pve/nodes/fixture/qemu-server/104.conf'
        eq(cksum(host.coterie('show', guest, '--at', at).stdout), content)
        goes_on(host)


def has_kept(host, path, text):
    """In the tree, or in a conflict record."""
    file = host.tree / path
    return (file.exists() and file.read_text() == text) or text == host.coterie(
        'conflicts', 'show', '/' + path, '--content', check=False).stdout


def a_split_pair_meets_and_loses_nothing(t, version):
    """Host 1 wrote alone and then in local mode. Host 2 was forced later, and was killed."""
    unpack(t.dir, version)
    conf = corosync_conf(1, 2).replace('grove', 'fixture')
    (t.dir / 'hosts/corosync.conf').write_text(
        conf.replace('alder', 'node1').replace('birch', 'node2'))
    hosts = alone, forced = released_pair(t, t.dir / 'hosts')
    for host in forced, alone:
        host.start()
    for host in hosts:
        wait_until(lambda: [m['synced'] for m in host.status()['members']] == [True, True]
                   and host.status()['writable'], PATIENCE, 'the pair has met')
    guests = [f'nodes/node1/qemu-server/{number}.conf' for number in range(100, 130)]
    for host, text, paths in ((alone, 'alone\n', ['priv/both', *guests]),
                              (alone, 'local\n', ['priv/local']),
                              (forced, 'forced\n',
                               ['priv/both', 'nodes/node2/qemu-server/200.conf'])):
        for path in paths:
            wait_until(lambda: has_kept(host, path, text), PATIENCE, f'{path} on {host.name}')
    forced.wait_quorate()
    forced.write('priv/both', 'met')
    eq((alone.tree / 'priv/both').read_text(), 'met')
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
    '0.9.0': [partial(each_kind_of_copy_keeps_its_tail,
                      copies={f'profile{level}/{copy}': 'copy' for level in (2, 4) for copy in
                              ('live.db', 'online.db', 'loaded.db', 'host/config.db')}),
              partial(a_host_replays_its_log_beyond_the_tail,
                      directories=['profile2/host', 'profile4/host']),
              a_split_pair_meets_and_loses_nothing],
    '0.10.0': [partial(each_kind_of_copy_keeps_its_tail,
                       copies={'profile/live.db': 'copy', 'profile/online.db': 'copy',
                               'profile/loaded.db': 'copy', 'profile/killed/config.db': 'copy',
                               'profile/read/config.db': 'read', 'profile/long.db': 'long'}),
               partial(a_host_replays_its_log_beyond_the_tail,
                       directories=['profile/killed', 'profile/read'])],
}

for release, checks in CHECKS.items():
    for check in checks:
        test_release(__name__, release, check)

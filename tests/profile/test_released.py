"""What the released profile stored opens whole. tests/data/released/README.md lists the files."""
import json
import shutil

from harness import eq, group_options, test
from hosts import DATABASE, Host
from machine import run
from released_files import as_archived, same_lines, stop_and_check, unpack

group_options(__name__, tier='standard')

VERSION = '0.7.0'
STATE = '/var/lib/pve-cluster'


def empty_host(t):
    host = Host(t.dir)
    host.path('/etc/coterie/pmxcfs.conf').write_text('log_size = 1M\n')
    return host


def same_files(tree, manifest):
    """The top directory is left out, because it has the virtual files."""
    same_lines(as_archived(tree / 'nodes') + as_archived(tree / 'priv'),
               manifest.read_text().splitlines())


def serves(host, manifest):
    """Checks the files, settings, log and rules, and then deletes the host's database."""
    host.start()
    same_files(host.tree, manifest)
    eq((host.coterie('get', 'locks_max').stdout, host.status()['feature_level']), ('1234\n', 4))
    log = json.loads(host.coterie('log', '--json').stdout)
    eq([entry['text'] for entry in log if entry['tag'] == 'fixture'], ['kept'])
    host.wait_quorate()
    under_a_rule = host.tree / 'nodes/fixture/own'
    under_a_rule.touch()
    eq(under_a_rule.stat().st_mode & 0o7777, 0o600)
    host.stop()
    host.coterie('check', DATABASE)
    host.run('find', STATE, '-mindepth', '1', '-delete')


@test(programs=['sqlite3'])
def each_kind_of_copy_of_config_db_is_a_backup(t):
    expected, host = unpack(t.dir, VERSION), empty_host(t)
    run('sqlite3', t.dir / 'alone/loaded.db', f".read '{t.dir}/alone/dump.sql'")
    for name, manifest in (('clean', 'clean'), ('live', 'live'), ('online', 'live'),
                           ('loaded', 'live')):
        shutil.copy(t.dir / f'alone/{name}.db', host.path(DATABASE))
        host.coterie('check', DATABASE)
        serves(host, expected / manifest)


@test
def a_killed_host_replays_its_log(t):
    expected, host = unpack(t.dir, VERSION), empty_host(t)
    run('cp', '-aT', t.dir / 'host', host.path(STATE))
    serves(host, expected / 'host')


@test
def an_older_copy_replaces_the_tree_of_a_killed_host(t):
    expected, host = unpack(t.dir, VERSION), empty_host(t)
    run('cp', '-aT', t.dir / 'host', host.path(STATE))
    shutil.copy(t.dir / 'alone/previous.db', host.path(DATABASE))
    serves(host, expected / 'previous')


@test
def the_files_that_a_restore_has_replaced_are_a_database(t):
    expected = unpack(t.dir, VERSION)
    db, = t.dir.glob('host/replaced-*/config.db')
    d = t.daemon(db=db)
    same_files(d.mnt, expected / 'clean')
    stop_and_check(d)


@test
def a_member_keeps_its_tree_and_its_mark_of_a_new_node(t):
    expected, host = unpack(t.dir, VERSION), empty_host(t)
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

"""config.db has one name, so an archive of its directory and the dump of a join hold the tree."""
import os
import signal

import faults
from copies import (ONLY_TIMER, PLACED, STATE, checkpoints, copy, files, fill, put, serves,
                    start_with, stopped_host)
from harness import eq, test
from hosts import DATABASE, PATIENCE, Host, wait_until
from machine import run
from released_files import same_as_archived, unpack

LINK = DATABASE + '-link'
DUMP = STATE + '/backup/config-1.sql.gz'


def names(host):
    return host.path(DATABASE).stat().st_nlink, host.path(LINK).exists()


def join(host):
    """What Proxmox VE does to the files of a daemon that has ended."""
    host.run('bash', '-ec', f'set -o pipefail; mkdir -p {STATE}/backup; '
             f'sqlite3 {DATABASE} .dump | gzip >{DUMP}; rm {DATABASE}')


def load_dump(host):
    host.run('bash', '-ec', f'set -o pipefail; rm -r {DATABASE}*; zcat {DUMP} | sqlite3 {DATABASE}')


@test(tier='standard')
def config_db_alone_is_extracted_whatever_the_order(t):
    host, wanted, _ = stopped_host(t)
    for order in '', '-r':
        host.run('sh', '-ec', f'cd {STATE}; ls {order} | tar -cf /run/saved.tar -T -')
        host.start()
        eq(names(host), (1, False))
        (host.tree / 'priv/9000').unlink()
        host.stop()
        host.run('tar', '-xf', '/run/saved.tar', '-C', STATE, 'config.db')
        serves(host, wanted)
        wanted = files_after_start(host)
        eq(names(host), (1, False))


def files_after_start(host):
    host.start()
    found = files(host)
    host.stop()
    return found


@test(programs=('sqlite3',))
def the_dump_of_a_join_restores_the_former_tree(t):
    host = Host(t.dir)
    host.start()
    for name in b"a'\"b", b'line\r\nfeed\\n', b'\xff\xfe', b'007':
        host.write(os.fsdecode(name), 'odd')
    wanted = fill(host)
    host.stop()
    join(host)
    eq(list(files_after_start(host)), ['cluster-id'])
    load_dump(host)
    host.coterie('check', DATABASE)
    serves(host, wanted)


@test(programs=('sqlite3',))
def a_join_after_a_crash_keeps_the_log_for_the_dump(t):
    host, dumped, _ = stopped_host(t)
    start_with(host, ONLY_TIMER)
    wait_until(lambda: checkpoints(host) > 0, PATIENCE, 'the checkpoint at the start')
    logged = fill(host, 5)
    host.stop(signal.SIGKILL)
    join(host)
    eq(list(files_after_start(host)), ['cluster-id'])
    load_dump(host)
    serves(host, dumped)

    load_dump(host)  # and then as in docs/internals/format.md
    host.run('sqlite3', DATABASE, 'PRAGMA application_id = 0x436f5465; PRAGMA user_version = 2')
    for suffix in '-oplog', '-content':
        kept, = host.path(STATE).glob('backup/config-*.db' + suffix)
        host.run('cp', f'{STATE}/backup/{kept.name}', DATABASE + suffix)
    serves(host, logged, placed=False)


@test
def the_first_start_removes_the_link_of_0_7_0(t):
    expected, host = unpack(t.dir, '0.7.0', 'linked'), Host(t.dir)
    for name in 'stopped', 'killed':
        run('cp', '-aT', t.dir / name, host.path(STATE))
        eq(names(host), (2, True))
        eq(PLACED in host.start('-l').stderr, False)
        same_as_archived(host.tree / 'priv', expected / name)
        host.write('later', 'writable')
        host.stop()
        eq(names(host), (1, False))
        host.run('find', STATE, '-mindepth', '1', '-delete')
        faults.forget_versions('other files of the same database follow')


@test
def a_link_that_has_outlived_config_db_is_kept(t):
    host, wanted, saved = stopped_host(t)
    host.start()
    newer = fill(host, 5)
    host.stop()
    host.run('mv', DATABASE, LINK)  # as after a removal under version 0.7.0
    put(host, saved)
    serves(host, wanted)
    eq(names(host), (1, False))
    former, = host.path(STATE).glob('replaced-*/config.db')
    put(host, former.read_bytes())
    eq(files_after_start(host) == newer, True)

    joined = copy(host)
    host.run('mv', DATABASE, LINK)
    host.run('mount', '--bind', LINK, LINK)  # its rename fails
    eq(host.start(check=False).returncode, 1)
    host.run('umount', LINK)
    eq(list(files_after_start(host)), ['cluster-id'])
    kept, = host.path(STATE).glob('backup/config-*.db')
    eq((kept.read_bytes() == joined, os.path.exists(f'{kept}-oplog')), (True, True))

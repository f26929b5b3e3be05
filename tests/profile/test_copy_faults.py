"""Copies and restores of config.db under faults. Several tests only set up a fault, and leave the
verdict to the shared checks (tests/lib/fault_checks.py)."""
import contextlib
import os
import random
import signal
import subprocess

import faults
import releases
from copies import (HURRY, ONLY_TIMER, PLACED, STATE, checkpoints, copy, counter, files, is_fresh,
                    put, serves, start_with, text)
from daemon import BIN, process_state, wait_until
from filler import leave_free, release, runaway_writer
from harness import at_most, eq, test
from hosts import DATABASE, PATIENCE, Host, Network

GUESTS = 'nodes/alder/qemu-server'
SAVED = '/run/saved.db'
FEW_SECONDS = 10  # of edits that a copy may lack after a pause; the timer's period is 50 s
KIB, MIB = 1 << 10, 1 << 20
NO_ROOM = 'store.readers.room=ENOSPC@1+'  # for a copy, so a reader cannot keep the old file


def start(host, failpoints=''):
    start_with(host, failpoints)
    wait_until(lambda: checkpoints(host) > 0, PATIENCE, 'the checkpoint at the start')


def started_host(t, failpoints='', disk=None):
    """With an empty tail."""
    host = Host(t.dir)
    if disk:
        host.run('mount', '--bind', disk.directory, STATE)
    start(host, failpoints)
    host.coterie('sync', '--checkpoint')
    return host


def edit(host, path, content):
    host.write(path, content)
    wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')


def take_reserve(host):
    """Another program gets the room of the reserve, without a race with the daemon."""
    host.path(DATABASE + '-ballast').rename(host.path(STATE + '/taken'))


def replace_database(host, data):
    """As Proxmox VE's manual says, which leaves the other files alone."""
    host.path(DATABASE).unlink()
    put(host, data)


@test(programs=('sqlite3',))
def a_backup_after_a_pause_has_the_edits(t):
    host = started_host(t)
    (host.tree / GUESTS).mkdir(parents=True)
    host.stop()
    start(host)  # so that the period of the timer begins now, and has no change yet
    edit(host, GUESTS + '/100.conf', 'scsi0: old-storage')
    host.write(GUESTS + '/100.conf', 'scsi0: new-storage')
    host.write(GUESTS + '/101.conf', 'cores: 2')
    with contextlib.suppress(AssertionError):
        wait_until(lambda: is_fresh(host), FEW_SECONDS, 'the refresh')
    host.run('sqlite3', DATABASE, '.backup ' + SAVED)
    faults.copied(host.node, SAVED)


@test(programs=('sqlite3',))
def a_connection_that_stays_open_copies_the_present_tree(t):
    host = started_host(t)
    with subprocess.Popen([*host.prefix, 'sqlite3', '-bail', DATABASE], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        for day in range(3):
            host.write(f'{GUESTS}/{100 + day}.conf', 'memory: 2048')
            host.coterie('sync', '--checkpoint')
            print(f'.backup /run/day{day}.db\n.print saved', file=shell.stdin, flush=True)
            eq(shell.stdout.readline(), 'saved\n')
            faults.copied(host.node, f'/run/day{day}.db')


@test
def a_copy_with_a_damaged_frame_is_refused(t):
    host = started_host(t, HURRY)
    earlier = copy(host)
    edit(host, 'storage.cfg', text(0, 3000))
    saved = bytearray(copy(host))
    appended = [offset for offset, (old, new) in enumerate(zip(earlier, saved)) if old != new]
    saved[appended[len(appended) // 2]] ^= 1
    host.path(SAVED).write_bytes(saved)
    faults.copied(host.node, SAVED)


@test(programs=('sqlite3',))
def a_slow_dump_that_succeeds_restores(t):
    host = started_host(t)
    for n in range(300):
        host.write(f'{n}.conf', text(n, 400))
    host.coterie('sync', '--checkpoint')
    with subprocess.Popen([*host.prefix, 'sqlite3', DATABASE, '.dump'],
                          stdout=subprocess.PIPE) as reader:
        dump = reader.stdout.read(60000)
        host.write('299.conf', 'changed')
        before = checkpoints(host)
        with host.spawn(BIN / 'coterie', '--timeout=1h', 'sync', '--checkpoint') as checkpoint:
            for name in '299.conf', '298.conf':  # other copies stay current meanwhile
                edit(host, name, 'changed again')
            eq((checkpoints(host), checkpoint.poll()), (before, None))
            dump += reader.stdout.read()
    eq((reader.returncode, checkpoint.returncode), (0, 0))
    host.path('/run/dump.sql').write_bytes(dump)
    host.run('sh', '-c', f'sqlite3 {SAVED} </run/dump.sql', check=False)
    host.stop()
    put(host, host.path(SAVED).read_bytes(), wipe=True)
    eq(host.start('-l', check=False).returncode, 0, 'the start from a dump that has succeeded')
    eq(len(files(host)), 301, 'restored files, with cluster-id')


@contextlib.contextmanager
def endless_reader(host):
    with subprocess.Popen([*host.prefix, 'sqlite3', DATABASE], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as shell:
        print('BEGIN; SELECT count(*) FROM meta;', file=shell.stdin, flush=True)
        eq(shell.stdout.readline(), '1\n')
        yield


@contextlib.contextmanager
def slow_dump(host):
    """It stands still among the rows of the tree, and is loaded into SAVED at the end."""
    for n in range(300):
        host.write(f'{n}.conf', text(n, 400))
    host.coterie('sync', '--checkpoint')
    with subprocess.Popen([*host.prefix, 'sqlite3', DATABASE, '.dump'],
                          stdout=subprocess.PIPE) as reader:
        begin = reader.stdout.read(60000)
        yield
        host.path('/run/dump.sql').write_bytes(begin + reader.stdout.read())
    host.run('sh', '-c', f'rm -f {SAVED}; sqlite3 {SAVED} </run/dump.sql')


@test(programs=('sqlite3',), timeout=600)
def a_dump_outlasts_what_the_tail_cannot_hold(t):
    host = started_host(t)
    host.run('chmod', '640', DATABASE)

    def forget():
        host.write('secret', 'a secret')
        (host.tree / 'secret').unlink()
        host.coterie('history', 'forget', '/etc/pve/secret')

    def set_and_stop():
        host.coterie('set', 'history_versions_max=78')
        host.stop()
        start(host)

    for event in (lambda: host.coterie('log', '--append', '--tag', 'backup', 'started'),
                  lambda: host.coterie('set', 'history_versions_max=77'),
                  lambda: host.write('large', text(0, 400 * KIB)),
                  lambda: host.coterie('restart', '--within', '1h'), set_and_stop, forget):
        eq(host.path(DATABASE).stat().st_mode & 0o777, 0o640)
        with slow_dump(host):
            event()
            edit(host, '299.conf', 'other copies stay current')
        host.coterie('check', SAVED)
    eq([word for word in ('repair', 'damage') if word in host.log()], [], host.log())
    host.stop()
    put(host, host.path(SAVED).read_bytes(), wipe=True)
    host.start('-l')
    eq([(host.tree / f'{n}.conf').read_text() for n in range(299)],
       [text(n, 400) for n in range(299)])


@test(programs=('sqlite3',), timeout=600)
def a_dump_outlasts_a_node_that_leaves_and_joins(t):
    network = Network(t.dir)
    alder, birch, _ = network.start_from_sample()
    with slow_dump(alder):
        birch.stop()
        edit(alder, '299.conf', 'without birch')
    alder.coterie('check', SAVED)
    with slow_dump(alder):
        birch.start()
        network.wait_complete()
        edit(alder, '299.conf', 'with birch')
    alder.coterie('check', SAVED)


@test(programs=('sqlite3',))
def dumps_in_a_row_restore_beside_checkpoints(t):
    host = started_host(t, HURRY)
    changes = 'until [ -e /run/done ]; do $0 log --append entry; echo $((++n)) >/etc/pve/n; done'
    with host.spawn('bash', '-ec', changes, BIN / 'coterie'):
        try:
            for number in range(30):
                host.run('sh', '-c', f'sqlite3 {DATABASE} .dump >/run/{number}.sql')
                host.run('sqlite3', DATABASE, '.backup ' + SAVED)
        finally:
            host.path('/run/done').touch()
    for number in range(30):
        host.coterie('check', f'/run/{number}.sql')
    host.coterie('check', SAVED)


@test(programs=('sqlite3',))
def a_dump_that_begins_during_a_commit_waits_for_its_pages(t):
    host = Host(t.dir)
    host.run('env', 'COTERIE_FAILPOINTS=store.readers.in_place=EIO@1+', 'COTERIE_PAUSE_DIR=/run',
             BIN / 'coteried-pmxcfs', '-l')
    host.coterie('sync', '--checkpoint')
    pause = host.path('/run/store.readers.in_place')
    pause.touch()
    host.coterie('set', 'history_versions_max=77')
    wait_until(lambda: pause.name in host.log(), PATIENCE, 'the commit')
    with subprocess.Popen([*host.prefix, 'sh', '-c', f'sqlite3 {DATABASE} .dump >{SAVED}']) as dump:
        try:
            wait_until(lambda: 'BREAKER' in host.run('cat', '/proc/locks').stdout, PATIENCE,
                       'sqlite3 waits in open(2)')
        finally:
            pause.unlink()
    eq(dump.returncode, 0)
    host.coterie('check', SAVED)


@test(programs=('sqlite3',))
def a_kill_while_a_reader_gets_the_old_file_loses_nothing(t):
    host = started_host(t)
    for step in 1, 2:  # before and after the rename
        host.stop()
        start(host, f'{ONLY_TIMER};store.readers.kill=EIO@{step}')
        pid = host.pid()
        with slow_dump(host):
            host.write('299.conf', f'step {step}')
            host.coterie('set', f'history_versions_max=7{step}')
            wanted = files(host)
            faults.before(host.node)
            os.kill(pid, signal.SIGTERM)
            wait_until(lambda: process_state(pid) is None, PATIENCE, 'the kill')
        eq(host.path(DATABASE + '-next').exists(), step == 1)
        host.coterie('check', SAVED)
        eq((PLACED in start_with(host, '').stderr, files(host) == wanted), (False, True))
        eq(host.path(DATABASE + '-next').exists(), False)


@test(programs=('sqlite3',))
def a_connection_that_has_kept_the_old_file_copies_the_present_tree(t):
    host = started_host(t)
    with subprocess.Popen([*host.prefix, 'sqlite3', DATABASE], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as shell:
        def ask(commands):
            print(commands, file=shell.stdin, flush=True)
            return shell.stdout.readline()

        def is_current():
            eq(ask('.once /run/old.sql\n.dump\n.print done'), 'done\n')
            present = host.run('sqlite3', DATABASE, '.dump').stdout
            return host.path('/run/old.sql').read_text() == present

        inodes = ask('BEGIN; SELECT count(*) FROM inodes;')
        host.coterie('set', 'history_versions_max=77')
        edit(host, 'user.cfg', 'after a setting')
        host.coterie('sync', '--checkpoint')
        eq(ask('SELECT count(*) FROM inodes; COMMIT;'), inodes)
        wait_until(is_current, PATIENCE, 'the update, which no further change prompts')
        for size in 100, 400 * KIB:  # a frame; a checkpoint that makes the file grow
            edit(host, 'user.cfg', text(0, size))
            wait_until(is_current, PATIENCE, 'the update')
        eq(ask(f'.backup {SAVED}\n.print done'), 'done\n')
        faults.copied(host.node, SAVED)
        host.stop()  # nobody updates the old file any more
        eq('not a database' in ask('SELECT count(*) FROM inodes;'), True)


@test(programs=('sqlite3',))
def a_dump_outlasts_a_setting_if_the_database_is_a_symlink(t):
    host = started_host(t)
    host.stop()
    host.run('sh', '-ec', f'mkdir {STATE}/real; mv {DATABASE} {STATE}/real; '
             f'ln -s real/config.db {DATABASE}; touch {STATE}/real/config.db-next')
    start(host)
    eq(os.listdir(host.path(STATE + '/real')), ['config.db'])
    with slow_dump(host):
        host.coterie('set', 'history_versions_max=77')
        edit(host, '299.conf', 'changed')
    host.coterie('check', SAVED)
    wanted = files(host)
    host.stop(signal.SIGKILL)
    eq((PLACED in start_with(host, '').stderr, files(host) == wanted), (False, True))
    eq(host.path(DATABASE).is_symlink(), True)


@test(programs=('sqlite3',))
def a_dump_that_a_stop_has_torn_on_a_full_disk_is_refused(t):
    """The tail cannot hold a setting, and config.db must have it after the stop."""
    host = started_host(t, f'{ONLY_TIMER};{NO_ROOM}')
    with slow_dump(host):
        host.write('299.conf', 'changed')
        host.coterie('set', 'history_versions_max=77')
        host.stop()
        start_with(host, '')
    eq(host.coterie('check', SAVED, check=False).returncode, 1)
    host.stop()
    put(host, host.path(SAVED).read_bytes(), wipe=True)
    eq(host.start('-l', check=False).returncode, 1)


@test(programs=('sqlite3',))
def a_dump_outlasts_restarts_while_nothing_changes(t):
    host = started_host(t, NO_ROOM)
    with slow_dump(host):
        host.coterie('restart')
        wait_until(lambda: counter(host, 'refreshes') > 0, PATIENCE, 'the refresh')
    host.coterie('check', SAVED)
    with slow_dump(host):
        host.stop()
        start_with(host, NO_ROOM)
        wait_until(lambda: counter(host, 'refreshes') > 0, PATIENCE, 'the refresh')
    host.coterie('check', SAVED)


@test(programs=('sqlite3',))
def a_restart_neither_waits_for_a_dump_nor_tears_it(t):
    host = started_host(t, NO_ROOM)
    with slow_dump(host):
        for number in range(3):
            host.write('299.conf', f'changed {number}')
            wanted = files(host)
            host.coterie('restart', '--within', '1h')
            eq(files(host) == wanted, True)
            edit(host, '298.conf', text(number, 40000))
        wanted = files(host)
    host.stop()
    put(host, host.path(SAVED).read_bytes(), wipe=True)
    serves(host, wanted)


@test(programs=('sqlite3',))
def a_dump_that_stands_in_a_long_tail_keeps_its_changes(t):
    """It has read the first row of the tail, and the frames go on in the second."""
    host = started_host(t, f'{HURRY};{NO_ROOM}')
    for number in range(7):
        edit(host, f'{number}.conf', text(number, 100 * KIB))
    wanted = files(host)
    with subprocess.Popen([*host.prefix, 'sqlite3', DATABASE, '.dump'],
                          stdout=subprocess.PIPE) as reader:
        dump = b''
        while b'INSERT INTO tail' not in dump:
            dump += reader.stdout.read(4096)
        host.coterie('restart')
        edit(host, '0.conf', 'changed')
        host.path('/run/dump.sql').write_bytes(dump + reader.stdout.read())
    host.run('sh', '-c', f'sqlite3 {SAVED} </run/dump.sql')
    host.stop()
    put(host, host.path(SAVED).read_bytes(), wipe=True)
    serves(host, wanted)


@test(programs=('sqlite3',))
def a_stop_leaves_a_dump_whole_and_the_file_current(t):
    host = started_host(t, f'{ONLY_TIMER};{NO_ROOM}')
    with slow_dump(host):
        for number in range(3):
            host.write('299.conf', text(number, 40000))
            wanted = files(host)
            host.stop()
            eq(start_with(host, f'{ONLY_TIMER};{NO_ROOM}').stderr, '')
            eq(files(host) == wanted, True)
        host.stop()
    for saved in copy(host), host.path(SAVED).read_bytes():
        put(host, saved, wipe=True)
        serves(host, wanted)


@test(programs=('sqlite3',))
def a_restore_takes_effect_after_a_stop_beside_a_reader(t):
    host = started_host(t, ONLY_TIMER)
    host.write('user.cfg', 'saved')
    host.coterie('sync', '--checkpoint')
    wanted, saved = files(host), copy(host)
    with endless_reader(host):
        host.write('user.cfg', 'a mistake')
        host.stop()
    put(host, saved)
    serves(host, wanted)


@test(programs=('sqlite3',), timeout=600)
def a_member_that_stopped_beside_a_reader_vouches_after_a_reboot(t):
    """Two members of three, of which one has forgotten, would wait for the third."""
    alder, birch, cedar = Network(t.dir).start_from_sample()
    with slow_dump(alder):
        alder.write('299.conf', 'changed')
        alder.coterie('restart', '--within', '1h')
        edit(alder, '298.conf', 'changed')
        alder.stop()
    alder.coterie('check', SAVED)
    birch.stop()
    cedar.stop()
    (t.dir / 'boot_id').write_text('00000000-0000-0000-0000-000000000001\n')
    alder.run('mount', '--bind', t.dir / 'boot_id', '/proc/sys/kernel/random/boot_id')
    alder.run('rm', '-r', '/run/coterie')
    for host in alder, birch:
        host.start()
    alder.wait_quorate()
    eq((alder.tree / '298.conf').read_text(), 'changed')
    eq('does not vouch' in alder.log(), False, alder.log())


@test(programs=('sqlite3',), timeout=900)
def the_last_release_goes_on_after_a_stop_beside_a_reader(t):
    old = releases.programs(BIN.parent)
    host = started_host(t)
    with endless_reader(host):
        host.write('user.cfg', text(0))
        wanted = files(host)
        host.stop()
    eq(PLACED in host.run(old / 'coteried-pmxcfs', '-l').stderr, False)
    eq(files(host) == wanted, True)


@test(programs=('sqlite3',))
def a_checkpoint_on_request_gives_up_on_a_reader_and_names_it(t):
    host = started_host(t)
    with endless_reader(host):
        edit(host, 'user.cfg', 'changed')
        done = host.coterie('--timeout=2s', 'sync', '--checkpoint', check=False)
        eq((done.returncode, 'is reading' in done.stderr), (1, True), done.stderr)
        host.coterie('sync')
    host.coterie('sync', '--checkpoint')


@contextlib.contextmanager
def waiting_checkpoint(host, programs):
    host.write('user.cfg', 'changed')
    with host.spawn(programs / 'coterie', '--timeout=1h', 'sync', '--checkpoint') as command:
        wait_until(lambda: 'waits for another program' in host.log(), PATIENCE, 'the first attempt')
        edit(host, 'user.cfg', 'changed again')
        try:
            yield command
            command.wait(PATIENCE)
        finally:
            command.kill()


@test(programs=('sqlite3',), timeout=900)
def a_checkpoint_that_the_last_release_asks_for_waits_for_a_reader(t):
    old = releases.programs(BIN.parent)
    host = started_host(t)
    with contextlib.ExitStack() as reader:
        reader.enter_context(endless_reader(host))
        with waiting_checkpoint(host, old) as command:
            eq(command.poll(), None)
            reader.close()
    eq(command.returncode, 0)


@test(programs=('sqlite3',))
def a_checkpoint_that_waits_for_a_reader_holds_up_no_restart(t):
    host = started_host(t)
    with endless_reader(host), waiting_checkpoint(host, BIN) as command:
        host.coterie('restart', '--within', '1h')
    eq((command.returncode, 'is reading' in host.output.read_text()), (1, True))


@test(programs=('sqlite3',))
def a_reader_that_never_ends_spoils_no_other_copy(t):
    """Neither of these changes fits into the tail."""
    host = started_host(t)
    with endless_reader(host):
        host.coterie('set', 'history_versions_max=77')
        edit(host, 'user.cfg', 'after a setting')
        for number in range(6):
            edit(host, f'{number}.conf', text(number, 400 * KIB))


@test(programs=('sqlite3',))
def a_reader_that_never_ends_holds_up_neither_writes_nor_the_stop(t):
    host = started_host(t)
    with endless_reader(host):
        for size, count in (MIB, 160), (2000, 4500):  # too much for the content file; for the log
            before = checkpoints(host)
            for number in range(count):
                with open(host.tree / f'{number % 10}.conf', 'wb', 0) as file:
                    file.write(random.randbytes(size))
                    os.fsync(file.fileno())
            wait_until(lambda: checkpoints(host) > before, PATIENCE, 'the checkpoint')
        host.stop()


@test
def a_scrub_mends_a_damaged_copy_of_a_large_file(t):
    host = started_host(t)
    content = random.Random(0).randbytes(50000)
    (host.tree / 'user.cfg').write_bytes(content)
    host.coterie('sync', '--checkpoint')
    put(host, copy(host).replace(content[20000:20008], bytes(8)))
    host.coterie('scrub', check=False)
    eq(is_fresh(host), True)


@test
def a_copy_is_good_again_when_space_returns(t):
    disk = t.image(size=256 * MIB)
    host = started_host(t, disk=disk)
    for n in range(4):  # so that the content file has little to spare
        (host.tree / f'large.{n}').write_bytes(random.Random(n).randbytes(1004 * KIB))
    host.stop()
    start(host, HURRY)
    (host.tree / 'user.cfg').write_bytes(random.Random(4).randbytes(60000))
    host.coterie('sync')
    wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')
    filler = leave_free(disk.directory)
    take_reserve(host)
    release(filler, 24 * KIB)
    host.coterie('sync', '--checkpoint')
    os.unlink(filler)
    disk.settle()


@test
def a_copy_from_a_full_disk_is_current_or_refused(t):
    disk = t.image(size=128 * MIB, mkfs_options=('-m', '0'))
    host = started_host(t, disk=disk)
    with runaway_writer(disk.directory):
        take_reserve(host)
        for number in range(100, 300):
            host.write(f'{GUESTS}/{number}.conf', text(number, 1500))
        host.stop(signal.SIGKILL)
        # Otherwise a checkpoint could win the race with the writer for a freed block.
        start_with(host, HURRY + ';store.home.commit=ENOSPC@1+')
        with contextlib.suppress(OSError):  # a refusal is right too
            host.write(GUESTS + '/999.conf', 'name: newest')
        host.coterie('sync', check=False)
    host.stop(signal.SIGKILL)
    start(host, HURRY)


@test
def a_scrub_mends_an_overwritten_tail(t):
    host = started_host(t, HURRY)
    edit(host, GUESTS + '/100.conf', 'name: first')
    earlier = copy(host)
    edit(host, GUESTS + '/101.conf', 'name: second')
    put(host, earlier)
    host.coterie('scrub', check=False)
    host.write(GUESTS + '/102.conf', 'name: third')


@test
def a_start_from_the_tail_keeps_the_history_true(t):
    host = started_host(t)
    for memory in 1024, 2048:
        (host.tree / 'guest.cfg').write_text(f'memory: {memory}')
    host.stop()
    start(host, HURRY)
    log = host.path(DATABASE + '-oplog')
    earlier = log.read_bytes()
    (host.tree / 'guest.cfg').write_text('memory: 9999')
    wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')
    host.stop(signal.SIGKILL)
    with open(log, 'r+b') as file:  # all but the header
        file.seek(4096)
        file.write(earlier[4096:])
    host.start()
    eq((host.tree / 'guest.cfg').read_text(), 'memory: 9999')


@test
def a_restore_after_a_crash_takes_effect_or_is_refused(t):
    host = started_host(t, HURRY)
    host.write('user.cfg', 'user:alice')
    host.coterie('sync', '--checkpoint')
    saved = copy(host)
    (host.tree / 'user.cfg').unlink()
    host.coterie('sync')
    wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')
    host.stop(signal.SIGKILL)
    replace_database(host, saved)
    if host.start(check=False).returncode == 0 and host.status()['writable']:
        eq(sorted(files(host)), ['cluster-id', 'user.cfg'], 'the files after the restore')


@test
def the_last_copy_restores_a_host_with_damaged_contents(t):
    host = started_host(t)
    host.write('user.cfg', text(0, 15000))
    wanted = files(host)
    host.stop()
    with open(host.path(DATABASE + '-content'), 'r+b') as contents:
        contents.seek(4096)
        contents.write(bytes(4096))
    replace_database(host, copy(host))
    host.start()
    eq(host.status()['writable'], True, 'writable after the restore')
    eq(files(host) == wanted, True, 'the tree is back')


def bytes_for_an_edit(t, size):
    """On the device, with a later small edit and a checkpoint. ext4's journal is not counted,
    because its timer would decide the result."""
    disk = t.image(f'disk{size}', 512 * MIB, journal_mib=16)
    host = started_host(t, HURRY, disk)

    def written():
        host.coterie('sync', '--checkpoint')
        disk.settle()
        return disk.counters().written

    def save(name, count):
        (host.tree / name).write_bytes(random.Random(name).randbytes(count))
        wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')

    save('warm.cfg', size)
    before = written()
    save('large.cfg', size)
    save('small.cfg', 100)
    return written() - before


@test
def a_middle_sized_edit_is_written_three_times(t):
    """To the content file, to the tail, and to the database's own copy."""
    small = bytes_for_an_edit(t, KIB)
    copies = {size: round((bytes_for_an_edit(t, size) - small) / (size - KIB), 1)
              for size in (50000, 65000, 75000)}
    t.note(f'copies by size: {copies}')
    at_most(max(copies.values()), 3.7, 'copies of an edit that reach the device')

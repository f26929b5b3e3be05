"""A config.db that is put in place after a crash takes effect, although the other files stay."""
import errno
import itertools
import json
import os
import random
import signal
import threading

import daemon
import faults
from copies import (ONLY_TIMER, PLACED, STATE, checkpoints, counter, files, is_fresh, serves,
                    start_with, text)
from daemon import wait_until
from harness import eq, test
from hosts import DATABASE, PATIENCE, Host

SAVED = '/run/saved/config.db'
IN_PLACE = (f'cp {SAVED} {DATABASE}', f'cp -p {SAVED} {DATABASE}', f'cat {SAVED} >{DATABASE}',
            f'dd if={SAVED} of={DATABASE} conv=notrunc', f'rsync -aI --inplace {SAVED} {DATABASE}')
AS_NEW_FILE = (f'rm {DATABASE}; cp {SAVED} {DATABASE}',
               f'cp -p {SAVED} {STATE}/new; mv {STATE}/new {DATABASE}',
               f'install -m 600 {SAVED} {DATABASE}', f'rsync -aI {SAVED} {DATABASE}',
               f'tar -cf - -C /run/saved config.db | tar -xf - -C {STATE}',
               f'rm {DATABASE}; sqlite3 {SAVED} ".backup {DATABASE}"',
               f'rm {DATABASE}; sqlite3 {SAVED} .dump | sqlite3 {DATABASE}')
PROGRAMS = ('rsync', 'sqlite3', 'tar')


def started_host(t, disk=None):
    """On a filesystem that knows when a file was born."""
    host = Host(t.dir)
    host.run('mount', '--bind', (disk or t.image(size=256 << 20)).directory, STATE)
    host.run('mkdir', '/run/saved')
    start(host)
    return host


def start(host):
    said = host.start('-l').stderr
    wait_until(lambda: checkpoints(host) > 0, PATIENCE, 'the checkpoint at the start')
    return said


def refreshed(host, change):
    before = counter(host, 'refreshes')
    change()
    wait_until(lambda: counter(host, 'refreshes') > before, PATIENCE, 'the refresh')
    wait_until(lambda: is_fresh(host), PATIENCE, 'the last refresh')
    host.coterie('sync')


def save(host, number):
    host.coterie('sync', '--checkpoint')
    refreshed(host, lambda: host.write('user.cfg', f'user:alice{number}'))
    host.run('cp', '-p', DATABASE, SAVED)
    return files(host)


def restore(host, command, wanted):
    host.run('sh', '-ec', command)
    eq((PLACED in start(host), files(host) == wanted), (True, True), command)
    host.run('sh', '-c', f'rm -r {STATE}/replaced-*')


@test(programs=PROGRAMS, timeout=600)
def every_way_takes_effect_after_a_kill(t):
    host = started_host(t)
    for number, command in enumerate(IN_PLACE + AS_NEW_FILE):
        wanted = save(host, number)
        refreshed(host, (host.tree / 'user.cfg').unlink)
        host.stop(signal.SIGKILL)
        restore(host, command, wanted)


@test(programs=PROGRAMS)
def another_file_takes_effect_even_if_it_has_the_same_bytes(t):
    host = started_host(t)
    wanted, pid = save(host, 0), host.pid()
    faults.before(host.node)
    (host.tree / 'user.cfg').unlink()
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: daemon.process_state(pid) is None, PATIENCE, 'the daemon ends')
    restore(host, AS_NEW_FILE[0], wanted)


def kill_before_the_refresh(host, content):
    pid = host.pid()
    faults.before(host.node)
    (host.tree / 'user.cfg').write_text(content)
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: daemon.process_state(pid) is None, PATIENCE, 'the daemon ends')


@test(programs=PROGRAMS, timeout=600)
def the_newest_copy_takes_effect_in_the_same_inode(t):
    host = started_host(t)
    for number, command in enumerate(IN_PLACE):
        if number % 2:  # the tail is empty
            host.write('user.cfg', f'user:bob{number}')
            host.coterie('sync', '--checkpoint')
            host.run('sqlite3', DATABASE, '.backup ' + SAVED)
        else:
            save(host, number)
        wanted = files(host)
        kill_before_the_refresh(host, 'a mistake')
        restore(host, command, wanted)


@test
def a_copy_between_two_changes_takes_effect(t):
    host = started_host(t)
    host.stop()
    start_with(host, ONLY_TIMER)
    wait_until(lambda: checkpoints(host) > 0, PATIENCE, 'the checkpoint at the start')
    host.write('user.cfg', 'saved')
    host.coterie('sync', '--checkpoint')
    wanted = files(host)
    host.write('other.cfg', 'too late for the copy')
    host.run('cp', DATABASE, SAVED)
    kill_before_the_refresh(host, 'a mistake')
    restore(host, IN_PLACE[0], wanted)


@test
def a_disk_that_loses_its_cache_without_a_reboot_is_no_restore(t):
    disk = t.image(size=256 << 20)
    host = started_host(t, disk)
    host.stop()
    start_with(host, ONLY_TIMER)
    wait_until(lambda: checkpoints(host) > 0, PATIENCE, 'the checkpoint at the start')
    host.coterie('sync', '--checkpoint')
    host.write('user.cfg', 'flushed')
    host.coterie('sync')
    wanted = files(host)
    disk.snapshot(t.dir / 'lost.img')
    host.stop(signal.SIGKILL)
    host.run('umount', STATE)
    host.run('mount', '-o', 'loop', t.dir / 'lost.img', STATE)
    serves(host, wanted, placed=False)
    host.run('umount', STATE)


@test
def a_copy_that_is_moved_over_a_running_host_is_kept(t):
    host = started_host(t)
    wanted = []
    for number in 1, 2:
        wanted.append(save(host, number))
        host.write('user.cfg', 'acknowledged')
        host.run('sh', '-ec', f'mv {SAVED} {STATE}/new; mv {STATE}/new {DATABASE}')
        host.stop()
        eq(f'is kept as {DATABASE}-displaced-{number}' in host.log(), True, host.log())
        eq((PLACED in start(host), (host.tree / 'user.cfg').read_text()), (False, 'acknowledged'))
    for number in 1, 2:
        host.stop()
        restore(host, f'mv {DATABASE}-displaced-{number} {DATABASE}', wanted[number - 1])


def new_files(host, *suffixes):
    """Returns their contents by suffix."""
    moved = {suffix: os.urandom(5000) for suffix in suffixes}
    for suffix, data in moved.items():
        host.path(f'{STATE}/new{suffix}').write_bytes(data)
    return moved


def stop_under(host, moved, number):
    """Moves the files over the running ones, and expects them under that number."""
    host.write('user.cfg', f'acknowledged {number}')
    pid = host.pid()
    faults.before(host.node)
    os.kill(pid, signal.SIGSTOP)
    for suffix in moved:
        host.path(f'{STATE}/new{suffix}').rename(host.path(DATABASE + suffix))
    os.kill(pid, signal.SIGCONT)
    host.stop()
    for suffix, data in moved.items():
        kept = f'{DATABASE}-displaced-{number}{suffix}'
        eq(host.path(kept).read_bytes() == data, True, kept)
        eq(f'is kept as {kept};' in host.log(), True, host.log())
    eq((PLACED in start(host), (host.tree / 'user.cfg').read_text()),
       (False, f'acknowledged {number}'))


@test
def the_tenth_file_that_is_moved_over_a_running_host_is_kept(t):
    host = started_host(t)
    for number in range(1, 10):
        host.path(f'{DATABASE}-displaced-{number}').write_text('earlier')
    stop_under(host, new_files(host, ''), 10)
    eq(host.path(f'{DATABASE}-displaced-9').read_text(), 'earlier')


@test
def a_moved_file_that_can_get_no_further_link_is_kept(t):
    host = started_host(t)
    moved, new, links = new_files(host, ''), host.path(STATE + '/new'), host.path(STATE + '/links')
    links.mkdir()
    try:
        for number in itertools.count():
            os.link(new, links / str(number))
    except OSError as error:
        eq(error.errno, errno.EMLINK)
    stop_under(host, moved, 1)


@test
def a_log_and_contents_that_are_moved_with_a_database_are_kept_with_it(t):
    host = started_host(t)
    host.path(f'{DATABASE}-displaced-1').write_text('earlier')
    stop_under(host, new_files(host, '', '-oplog', '-content'), 2)


@test
def a_file_that_is_moved_there_during_the_repair_is_kept(t):
    host = Host(t.dir)
    host.run('env', 'COTERIE_FAILPOINTS=history.scrub=EIO@1+', 'COTERIE_PAUSE_DIR=/run',
             daemon.BIN / 'coteried-pmxcfs', '-l')
    host.coterie('sync', '--checkpoint')
    moved, pause = new_files(host, ''), host.path('/run/history.scrub')
    pause.touch()
    before = host.log().count('history.scrub')
    faults.before(host.node)
    host.path(DATABASE).unlink()
    with host.spawn(daemon.BIN / 'coterie', 'scrub'):
        wait_until(lambda: host.log().count('history.scrub') > before, PATIENCE, 'the reading back')
        host.path(STATE + '/new').rename(host.path(DATABASE))
        pause.unlink()
    host.stop()
    eq(host.path(DATABASE + '-displaced-1').read_bytes() == moved[''], True)


@test(programs=('sqlite3',))
def a_crash_drops_nothing_whatever_happens_to_times_and_places(t):
    host = started_host(t)
    for number, command in enumerate((
            f'touch {DATABASE}', f'chmod 640 {DATABASE}; ln {DATABASE} /run/link || true',
            f'sqlite3 {DATABASE} VACUUM',
            f'cp -a {STATE} /run/all; rm -r {DATABASE}*; mv /run/all/config.db* {STATE}')):
        save(host, number)
        pid = host.pid()
        faults.before(host.node)
        host.write('last.cfg', str(number))
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: daemon.process_state(pid) is None, PATIENCE, 'the daemon ends')
        host.run('sh', '-ec', command)
        eq((PLACED in start(host), (host.tree / 'last.cfg').read_text()), (False, str(number)))


@test
def a_restore_takes_effect_after_a_power_cut(t):
    disk = t.image(size=256 << 20)
    host = started_host(t, disk)
    wanted = save(host, 0)
    refreshed(host, (host.tree / 'user.cfg').unlink)
    faults.before(host.node)
    for name in 'own', 'restored':
        disk.snapshot(t.dir / f'{name}.img')
    host.stop(signal.SIGKILL)
    host.run('umount', STATE)
    (t.dir / 'boot_id').write_text('00000000-0000-0000-0000-000000000001\n')
    host.run('mount', '--bind', t.dir / 'boot_id', '/proc/sys/kernel/random/boot_id')

    host.run('mount', '-o', 'loop', t.dir / 'own.img', STATE)
    serves(host, {'cluster-id': wanted['cluster-id']}, placed=False)
    host.run('umount', STATE)
    host.run('mount', '-o', 'loop', t.dir / 'restored.img', STATE)
    restore(host, IN_PLACE[0], wanted)
    host.stop()
    host.run('umount', STATE)


@test
def damaged_contents_are_taken_from_the_database(t):
    host = started_host(t)
    host.write('user.cfg', 'an old version')
    host.write('user.cfg', text(0, 15000))
    wanted = files(host)
    host.stop()
    with open(host.path(DATABASE + '-content'), 'r+b') as contents:
        contents.seek(4096)
        contents.write(bytes(4096))
    eq(host.coterie('check', DATABASE, check=False).returncode, 1)
    serves(host, wanted, placed=False)
    host.coterie('check', DATABASE)


@test
def a_copy_of_the_directory_from_different_moments_restores_its_database(t):
    """A backup program reads the files one after the other, in any order."""
    host = started_host(t)
    for order in ('', '-content', '-oplog'), ('-content', '', '-oplog'), ('-oplog', '-content', ''):
        host.coterie('sync', '--checkpoint')  # the one at the start is counted before it has ended
        for suffix in order:
            host.run('cp', '-a', DATABASE + suffix, '/run/saved')
            if not suffix:
                least = set(files(host))
            name = f'{order.index("")}{suffix}{order[0]}.cfg'
            refreshed(host, lambda: host.write(name, text(name, 40000)))
        host.stop(signal.SIGKILL)
        host.run('sh', '-ec', f'rm -r {STATE}/config.db*; mv /run/saved/* {STATE}')
        start(host)
        eq((host.status()['writable'], least - set(files(host))), (True, set()), str(order))


@test(programs=('sqlite3',), timeout=600)
def a_backup_beside_edits_and_checkpoints_is_right_or_refused(t):
    host = started_host(t)
    rng, done = random.Random(1), threading.Event()

    def edit():
        while not done.wait(rng.uniform(0, 0.3)):
            host.write(f'{rng.randrange(20)}.cfg', text(rng.random(), rng.choice((10, 9000))))
            if rng.random() < 0.2:
                host.coterie('sync', '--checkpoint')

    editor = threading.Thread(target=edit)
    editor.start()
    passed = 0
    try:
        for number in range(30):
            host.coterie('sync')
            before = host.status()['sequence']
            wait_until(lambda: position_in(host, DATABASE) >= before, PATIENCE, 'the refresh')
            host.run('sh', '-c', f'rm -f {SAVED}; ' + (
                f'sqlite3 {DATABASE} .dump | sqlite3 {SAVED}' if number % 2
                else f'sqlite3 {DATABASE} ".backup {SAVED}"'))
            found = position_in(host, SAVED)
            eq(found == 0 or found >= before, True, f'{found} after {before}')
            passed += found > 0
    finally:
        done.set()
        editor.join()
    eq(passed >= 25, True, f'{passed} of 30 copies pass')


def position_in(host, path):
    """0: the copy is refused."""
    host.run('cp', path, '/run/probe.db')
    done = host.coterie('check', '/run/probe.db', '--json', check=False)
    return json.loads(done.stdout)['sequence'] if done.returncode == 0 else 0

"""Commands that want only the newest versions print the same as those that read all, for less."""
import io
import os
import re
import subprocess
import tarfile

from daemon import BIN
from harness import at_least, at_most, eq, test
from history_queries import history, now
from machine import need_program
from versions import listing

KIB = 1 << 10
GUESTS = 600


def rewrite(t, d, rounds):
    for number in range(rounds):
        content = b'serial: %d\n' % number
        with tarfile.open(t.dir / 'guests.tar', 'w', format=tarfile.USTAR_FORMAT) as tar:
            for guest in range(GUESTS):
                entry = tarfile.TarInfo(f'guests/{guest}.conf')
                entry.size = len(content)
                tar.addfile(entry, io.BytesIO(content))
        d.coterie('load', '--merge', t.dir / 'guests.tar')
    d.sync(checkpoint=True)


def assert_is_the_end(d, *words):
    whole = listing(history(d, *words))
    for count in 1, 5, 1500:
        eq(listing(history(d, '-n', count, *words)),
           whole | {'versions': whole['versions'][-count:]}, f'-n {count}')


def bytes_received(t, d, *words):
    """By the command, from the daemon."""
    trace = t.dir / 'trace'
    subprocess.run(['strace', '-o', trace, '-e', 'trace=recvfrom', '-s', '0', BIN / 'coterie',
                    '--run-dir', d.run_dir, *words], check=True, capture_output=True,
                   env=os.environ | {'ASAN_OPTIONS': 'detect_leaks=0'})
    return sum(map(int, re.findall(r'(?m)= (\d+)$', trace.read_text())))


@test
def the_newest_are_the_end_of_the_whole_list(t):
    d = t.daemon()
    for name in 'forgotten', 'waiting':
        (d.mnt / name).write_text('secret')
        (d.mnt / name).unlink()
    d.coterie('history', 'forget', d.mnt / 'forgotten')
    start = now(d)
    with open(d.mnt / 'slow', 'wb', buffering=0) as slow:  # one save, longer than a window
        slow.write(b'first')
        os.fsync(slow.fileno())
        rewrite(t, d, 4)
        slow.write(b'last')
    eq(len(listing(history(d, '-n', 1))['pruned']), 1)
    for _ in range(2):
        assert_is_the_end(d)
        assert_is_the_end(d, '--since', start)
        assert_is_the_end(d, d.mnt / 'guests/7.conf')
        assert_is_the_end(d, d.mnt / 'waiting')
        d.stop()
        d.start()


@test
def the_last_versions_are_sent_without_the_old_ones(t):
    need_program('strace')
    d = t.daemon()
    rewrite(t, d, 3)
    young = bytes_received(t, d, 'history', '-n', '5')
    at_least(young, 10 * KIB, 'bytes of a window')
    rewrite(t, d, 10)
    at_most(bytes_received(t, d, 'history', '-n', '5'), young * 1.2, 'bytes in an old history')

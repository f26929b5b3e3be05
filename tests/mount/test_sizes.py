"""`coterie bench sizes`. Its bounds are in tests/amplification/profile_sizes.py."""
import codecs
import json
import os
import random
import signal
import subprocess
import threading
from pathlib import Path
from xml.etree import ElementTree

from daemon import BIN, wait_until
from harness import at_least, at_most, eq, group_options, test
from machine import run
from versions import undo_last

group_options(__name__, tier='full')

KIB, MIB = 1 << 10, 1 << 20
NOBODY = 65534
GOLDEN = Path(__file__).resolve().parents[1] / 'data/sizes-v1.json'
SHORT = ('--sizes', '4K', '--content', 'random', '--edits', 3)
ENDLESS = ('--sizes', 128, '--pattern', 'isolated', '--edits', 100000, '--pause', '1h')


def command(*words):
    return [str(BIN / 'coterie'), 'bench', 'sizes', *map(str, words)]


def sizes(*words, code=0, **how):
    done = subprocess.run(command(*words), stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, **how)
    eq(done.returncode, code, done.stderr)
    return done


def saved(*words):
    return json.loads(sizes(*words, '--json').stdout)


def refused(words, reason, code=1, **how):
    """In one line, and so before the announcement."""
    done = sizes(*words, code=code, **how)
    eq((done.stdout, len(done.stderr.splitlines())), ('', 1), done.stderr)
    assert reason in done.stderr, done.stderr


def quiet_tree(t, size=512 * MIB):
    """No timer writes to its disk."""
    image = t.image(size=size, mount_options='commit=3600')
    return image, t.daemon(db=image.directory + '/tree.db', options=['--commit-interval=1h'])


def started(directory, *words):
    """Returns when the command has all ten files, and waits in its pause."""
    before = len(os.listdir(directory))
    child = subprocess.Popen(command(directory, *words), stdin=subprocess.DEVNULL,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    wait_until(lambda: len([n for n in os.listdir(directory) if '.tmp.' not in n]) == before + 10,
               100, 'the files of the measurement')
    return child


@test(timeout=280)
def figures_are_those_of_the_device(t):
    """Two runs differ only in their number of edits, so the device must count what they report."""
    image, d = quiet_tree(t)
    (Path(image.directory) / 'plain').mkdir()
    for directory, server in ((d.mnt, 'coterie'), (image.directory + '/plain', 'filesystem')):
        told, counted = [], []
        for edits in (1, 10, 70):  # the first lets the daemon's files grow
            image.settle()
            before = image.counters()
            result = saved(directory, '--sizes', '8K', '--pattern', 'isolated', '--content',
                           'random', '--edits', edits)
            counted.append(image.counters() - before)
            cell, = result['results']
            told.append((cell['disk_bytes'] * edits, cell['flushes'] * edits))
            eq((result['server'], result['timers'], result['disturbed']), (server, 'ext4', False))
            eq((cell['replaces'], cell.get('write_calls')),
               (edits, 1 if server == 'coterie' else None))
            eq(os.listdir(directory), [])
        more = counted[2] - counted[1]
        at_least(more.written, 60 * 8 * KIB, 'bytes of 60 edits')
        at_least(more.flushes, 60, 'flushes of 60 edits')
        at_most(abs(told[2][0] - told[1][0] - more.written), 0.1 * more.written, 'error in bytes')
        at_most(abs(told[2][1] - told[1][1] - more.flushes), 0.1 * more.flushes, 'error in flushes')


@test(timeout=280)
def the_history_and_the_settings_stay(t):
    """The runs write many times what this history may hold."""
    _, d = quiet_tree(t)
    d.coterie('set', 'history_bytes_max=256K')
    for number in range(3):
        (d.mnt / 'real').write_bytes(random.Random(number).randbytes(20 * KIB))
    d.sync(checkpoint=True)

    def facts():
        return (os.listdir(d.mnt), d.coterie('get').stdout, d.coterie('rule', 'list').stdout,
                d.counters()['history_pruned_by_size'],
                json.loads(d.coterie('history', '--json').stdout)['versions'])
    before = facts()
    done = sizes(d.mnt, '--sizes', '1K,1M', '--content', 'random', '--edits', 3)
    assert '1058 times, with up to 46.0 MiB of content' in done.stderr, done.stderr
    eq(sum(line.endswith('#') for line in done.stdout.splitlines()), 4, done.stdout)
    eq(facts(), before)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        child = started(d.mnt, *ENDLESS)
        child.send_signal(number)
        out, err = child.communicate()
        eq((child.returncode, out, 'interrupted' in err), (1, '', True), err)
        d.sync(checkpoint=True)
        eq(facts(), before)
    undo_last(d.coterie, d.mnt)
    assert (d.mnt / 'real').read_bytes() != random.Random(2).randbytes(20 * KIB)


@test(needs_fuse=False, timeout=280)
def the_next_run_removes_only_what_a_killed_one_has_left(t):
    directory = Path(t.image(size=256 * MIB).directory)
    killed = started(directory, *ENDLESS)
    left = sorted(directory.glob('.#coterie-*'))
    running = started(directory, *ENDLESS)
    killed.kill()
    killed.communicate()
    os.chown(left[0], NOBODY, NOBODY)
    (t.dir / 'precious').write_text('kept')
    left[1].unlink()
    left[1].symlink_to(t.dir / 'precious')
    left[2].rename(f'{left[2]}.mine')
    host = left[3].name.split('-')[1]
    left[3].rename(directory / left[3].name.replace(host, f'{int(host, 16) ^ 1:04x}', 1))
    wanted = set(directory.iterdir()) - set(left[4:])
    done = sizes(directory, *SHORT)
    assert 'removed 6 files' in done.stderr and 'has 13 files' in done.stderr, done.stderr
    eq((set(directory.iterdir()), (t.dir / 'precious').read_text()), (wanted, 'kept'))
    running.terminate()
    running.communicate()


@test(timeout=280)
def a_baseline_finds_a_dearer_setting(t):
    _, d = quiet_tree(t)
    words = (d.mnt, '--sizes', 128, '--pattern', 'burst', '--content', 'text')
    baseline = t.dir / 'baseline.json'
    baseline.write_text(sizes(*words, '--json').stdout)
    assert 'no size has got dearer' in sizes(*words, '--baseline', baseline).stdout
    refused((d.mnt, '--baseline', baseline), 'no figure for "isolated, random, 128 B"', 2)
    d.coterie('set', 'padding=4096')
    d.coterie('set', 'sync_level=file')
    done = sizes(*words, '--baseline', baseline, code=1)
    assert 'burst, text, 128 B has got dearer' in done.stderr, done.stderr


@test(needs_fuse=False, tier='standard')
def saved_results_are_compared_or_refused(t):
    golden, text, file = json.loads(GOLDEN.read_text()), GOLDEN.read_bytes(), t.dir / 'saved'
    eq(saved('--load', GOLDEN), golden)
    first = golden['results'][0]
    limit = 1.1 * first['disk_bytes'] + 64 * KIB / first['replaces']
    for disk_bytes, code in ((1, 0), (limit - 1, 0), (limit + 1, 1)):
        file.write_text(json.dumps(golden | {'results': [first | {'disk_bytes': disk_bytes}]}))
        sizes('--load', file, '--baseline', GOLDEN, code=code)
    file.write_bytes(codecs.BOM_UTF8 + json.dumps(golden, indent=1).replace('\n', '\r\n').encode())
    sizes('--load', GOLDEN, '--baseline', file)

    def changed(**keys):
        return json.dumps(golden | keys).encode()
    for content, reason in (
            (b'', 'truncated'), (text[:-9], 'truncated'), (text * 2, 'not one JSON object'),
            (text.decode().encode('utf-16'), 'UTF-8'), (b'[]', 'no result'),
            (changed(version=2), '"version" 1'), (changed(edits='x'), 'wrong type'),
            (changed(results=[]), '1 to 128'), (changed(results=[first] * 2), 'entry 2'),
            (changed(results=[first | {'size': 0}]), 'entry 1'),
            (changed(results=[first | {'disk_bytes': -1}]), 'entry 1'),
            (changed(server='pmxcfs'), '"server" is pmxcfs'), (changed(edits=9), '--edits 9'),
            (changed(filesystem='xfs'), 'is xfs'), (changed(versions=True), 'with --versions'),
            (changed(results=[first]), 'no figure for')):
        file.write_bytes(content)
        refused(('--load', GOLDEN, '--baseline', file), reason, 2)
    refused((t.dir, '--baseline', t.dir / 'none'), 'No such file', 2)
    refused((), 'DIRECTORY is missing', 2)
    refused((t.dir, '--load', GOLDEN, '--load', GOLDEN), 'at most two', 2)
    refused(('--load', GOLDEN, '--edits', 1), '--edits needs DIRECTORY', 2)
    for wrong in ('0', '2M', '1K,', 'x', ','.join(map(str, range(1, 34)))):
        refused((t.dir, '--sizes', wrong), '--sizes', 2)
    refused((t.dir, '--svg', t.dir / 'none/chart.svg'), 'No such file')


@test(needs_fuse=False, tier='standard')
def the_chart_has_two_results_and_their_names_as_text(t):
    golden, other = json.loads(GOLDEN.read_text()), t.dir / '<b>&\x1b[2J'
    for cell in golden['results']:
        cell['disk_bytes'] *= 2
    other.write_text(json.dumps(golden))
    done = sizes('--load', GOLDEN, '--load', other, '--svg', t.dir / 'chart.svg')
    assert '\x1b' not in done.stdout and '<b>&' in done.stdout, done.stdout
    chart = ElementTree.parse(t.dir / 'chart.svg')
    texts = [e.text for e in chart.iterfind('.//{*}text')]
    eq((texts.count('Coterie (sizes-v1.json), text'), sum('<b>&' in x for x in texts)), (2, 4))
    heights = [int(e.get('d').split()[0].split(',')[1])
               for e in chart.iterfind('.//{*}path[@stroke-width]')]
    eq(len(heights), 8, 'curves')
    assert all(heights[i] > heights[i + 2] for i in (0, 1, 4, 5)), heights


@test(needs_fuse=False, timeout=280)
def it_warns_of_other_writers(t):
    directory, ended = Path(t.image(size=256 * MIB).directory), threading.Event()

    def disturb():
        with open(directory / 'other', 'wb', buffering=0) as file:
            while not ended.is_set():
                os.pwrite(file.fileno(), bytes(MIB), 0)
                os.fdatasync(file.fileno())
    thread = threading.Thread(target=disturb)
    thread.start()
    try:
        done = sizes(directory, *SHORT, '--pattern', 'isolated', '--json')
    finally:
        ended.set()
        thread.join()
    eq((json.loads(done.stdout)['disturbed'], 'other programs wrote' in done.stderr), (True, True))


@test(timeout=280)
def without_a_device_it_guesses_nothing(t):
    memory = t.dir / 'memory'
    memory.mkdir()
    run('mount', '-t', 'tmpfs', 'tmpfs', memory)
    try:
        refused((memory,), 'tmpfs, which names no block device')
        d = t.daemon(db=memory / 'tree.db')
        done = sizes(d.mnt, *SHORT)
        assert 'device: unknown' in done.stderr and "daemon's own count" in done.stdout, done
        d.stop()
    finally:
        run('umount', '-l', memory)


@test(timeout=280)
def it_refuses_before_it_writes(t):
    image, d = quiet_tree(t, 128 * MIB)
    small, mine = t.image('small', size=32 * MIB), Path(image.directory) / 'mine'
    for directory in (mine, d.mnt / 'mine'):
        directory.mkdir()
        os.chown(directory, NOBODY, NOBODY)
    t.dir.chmod(0o755)
    before = d.counters()['operations']
    refused((d.mnt,), f'{image.directory} needs')
    refused((d.mnt / 'mine', *SHORT), 'run as root', user=NOBODY)
    refused((small.directory, *SHORT), 'run as root', user=NOBODY)
    eq(d.counters()['operations'], before)
    eq(json.loads(sizes(mine, *SHORT, '--json', user=NOBODY).stdout)['timers'], 'syncfs')
    d.coterie('set', 'inodes_max=100')
    refused((d.mnt, *SHORT), 'more files')
    refused((small.directory,), 'of free space')
    run('mount', '-o', 'remount,ro', small.directory)
    refused((small.directory, *SHORT), 'Read-only')

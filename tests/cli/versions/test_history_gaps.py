"""Bursts and scratch files take no long-lived version. The daemon's clock makes the long pauses."""
import contextlib
import os
import random
import re
import sqlite3
import subprocess

from clocked import Clocked
from daemon import BIN
from harness import at_least, at_most, eq, group_options, test, volume
from history_queries import history, now, replace, shown
from released_files import unpack
from versions import changes, listing, refused

group_options(__name__, labels=['asan-nightly'], long=True)

KIB, DAY = 1 << 10, 86400
WAYS = ('rewrite', 'replace', 'backup', 'append', 'patch', 'cut', 'chmod')


def change(r, way, path, size):
    if way == 'rewrite':
        path.write_bytes(r.randbytes(size))
    elif way == 'replace':
        replace(path, r.randbytes(size))
    elif way == 'backup':
        backup = path.rename(f'{path}~')
        path.write_bytes(r.randbytes(size))
        backup.unlink()
    elif way == 'cut':
        os.truncate(path, path.stat().st_size * 9 // 10)
    elif way == 'chmod':
        path.chmod(path.stat().st_mode ^ 0o010)
    else:
        with open(path, 'ab' if way == 'append' else 'r+b') as f:
            f.seek(r.randrange(size))
            f.write(r.randbytes(size // 40))


def show(d, path, at):
    return subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'show', path, '--at', at],
                          capture_output=True)


def sequence(position):
    return int(position.split('.')[1])


def bursts(c, r, path, ways, size, every):
    """Returns each state, and the positions of those that stood for a day."""
    d, states, stood = c.d, {}, []
    path.write_bytes(r.randbytes(size))
    for i in range(60):
        at = now(d)
        states[at] = path.read_bytes()
        if i % 20 == 1:
            c.set(c.offset + DAY)
            stood.append(at)
        change(r, r.choice(ways), path, size)
        if r.randrange(every) == 0:
            d.sync(checkpoint=True)
    d.sync(checkpoint=True)
    return states, stood


@test(timeout=3000)
def model_a_position_has_its_content_or_is_refused(t):
    mixes = [WAYS, ['patch'], ['append', 'patch', 'cut'], ['append', 'rewrite'], ['backup']]
    c = Clocked(t)
    d = c.d
    c.start()
    d.coterie('set', 'history_versions_max=11')
    for seed in range(volume(6, 20, soak=60)):
        r, path, missing = random.Random(seed), d.mnt / str(seed), 0
        states, stood = bursts(c, r, path, mixes[seed % 5], (400, 24 * KIB)[seed % 2],
                               (4, 25, 1000)[seed % 3])
        at_most(len(changes(history(d, path))), 2 * 11, 'versions')
        for at, content in states.items():
            done, what = show(d, path, at), (seed, at)
            eq(done.stdout == (b'' if done.returncode else content), True, what)
            if done.returncode:
                eq(at in stood + list(states)[-11:], False, what)
                sides = re.search(r'versions are at (\S+) .* and (\S+)', done.stderr.decode())
                assert sequence(sides[1]) < sequence(at) < sequence(sides[2]), what
                missing += 1
                if missing % 15 == 1:
                    eq([show(d, path, side).returncode for side in sides.groups()[1:]], [0], what)
        at_least(missing, 40, 'refused positions')
    d.stop()
    eq(d.check().returncode, 0)


@test
def the_newest_versions_have_no_gaps(t):
    for limit, newest in ('256M', 16), ('1M', 16), ('600K', 8):  # room for all, 22 and 13
        c = Clocked(t, limit)
        d, path = c.d, c.d.mnt / 'busy'
        c.start()
        d.coterie('set', 'history_versions_max=16', f'history_bytes_max={limit}')
        states, stood = bursts(c, random.Random(1), path, ['rewrite'], 40 * KIB, 15)
        wanted = stood + list(states)[-newest:]
        eq([at for at in wanted if show(d, path, at).stdout != states[at]], [], limit)
        d.coterie('revert', d.mnt, '--to', wanted[-newest])


@test
def patches_in_a_gap_do_not_pile_up(t):
    d, r = t.daemon(), random.Random(1)
    path, old = d.mnt / 'state', r.randbytes(2000)
    path.write_bytes(old)
    d.coterie('history', 'forget', path)  # which makes this content the oldest
    d.coterie('set', 'history_versions_max=5')
    before = now(d)
    for i in range(600):
        change(r, 'patch', path, 2000)
        if i % 40 == 0:
            d.sync(checkpoint=True)
    d.stop()
    with contextlib.closing(sqlite3.connect(d.db)) as db:
        at_most(db.execute('SELECT count(*) FROM history_contents').fetchone()[0], 15, 'patches')
    d.start()
    eq(shown(d, path, before) == old, True)


@test
def the_size_limit_takes_short_lived_versions_too(t):
    for way in ('rewrite', 'backup'):
        c = Clocked(t, way)
        c.start()
        c.d.coterie('set', 'history_bytes_max=600K')
        path = c.d.mnt / 'conf'
        states, stood = bursts(c, random.Random(1), path, [way], 40 * KIB, 15)
        eq([show(c.d, path, at).stdout == states[at] for at in stood], [True] * 3, way)
        at_most(sum(show(c.d, path, at).returncode == 0 for at in states), 15, 'contents')


@test
def a_script_leaves_the_former_content_and_a_busy_file_is_named(t):
    c = Clocked(t)
    d, conf, calm = c.d, c.d.mnt / 'conf', c.d.mnt / 'calm'
    c.start()
    conf.write_text('port 80')
    calm.write_text('good')
    before = now(d)
    c.set(DAY)
    subprocess.run(['sh', '-c', 'echo >$0; for n in $(seq 200); do echo $n >>$0; done', conf],
                   check=True)
    calm.write_text('bad')
    d.sync(checkpoint=True)
    eq(shown(d, conf, before), b'port 80')
    gap = next(v['before'] for v in listing(history(d))['versions'] if 'after_pruned' in v)
    refused(d.coterie('diff', conf, '--from', gap, check=False), 1, 'nearest versions')
    refused(d.coterie('revert', d.mnt, '--to', gap, check=False), 1, str(conf), 'nearest versions',
            f'--to {gap} --partial')
    eq(d.coterie('revert', d.mnt, '--to', gap, '--partial', check=False).returncode, 1)
    eq(calm.read_text(), 'good')


@test
def undo_finds_the_state_before_a_burst(t):
    c = Clocked(t)
    d, conf = c.d, c.d.mnt / 'conf'
    c.start()
    d.coterie('set', 'history_versions_max=7')
    conf.write_text('port 80')
    c.set(DAY)
    with subprocess.Popen(['sh', '-c', 'while read n; do echo $n >>$0; echo; done', conf],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                          start_new_session=True) as script:
        for i in range(30):
            c.set(DAY - 60 * i)  # so that no stall counts as a pause
            script.stdin.write(b'line\n')
            script.stdout.readline()
    d.sync(checkpoint=True)
    said = d.coterie('undo', conf, '--yes', '--user', 'root', check=False).stderr
    assert 'pruned steps' in said, said
    d.coterie('undo', conf, '--yes', '--change', said.split()[-1])
    eq(conf.read_text(), 'port 80')


@test
def forget_reaches_backups_across_gaps(t):
    c = Clocked(t)
    d, path = c.d, c.d.mnt / 'conf'
    c.start()
    d.coterie('set', 'history_versions_max=11')
    states, _ = bursts(c, random.Random(1), path, ['backup'], 200, 10)

    def stored():
        d.stop()
        with contextlib.closing(sqlite3.connect(d.db)) as db:
            rows = b''.join(data for data, in db.execute('SELECT data FROM history_versions'))
        c.start()
        return sum(secret[50:90] in rows for secret in states.values())
    at_least(stored(), 3, 'old contents')
    d.coterie('history', 'forget', path)
    eq(stored(), 0)


@test
def the_swap_files_in_a_history_of_0_5_0_do_no_harm(t):
    """It has 70 versions of .busy.swp, and one of each other swap file, which was then deleted."""
    begin, typed = (unpack(t.dir, '0.5.0', 'histories') / 'swaps').read_text().split()
    d = t.daemon(db=t.dir / 'swaps/tree.db')
    swaps = {'conf': '.conf.swp', '.env': '.env.swo', 'key': '#key#'}
    for at in (begin, typed):
        eq(d.coterie('revert', d.mnt, '--to', at).stdout, 'Nothing to revert.\n')
    for name, swap in swaps.items():
        eq(shown(d, d.mnt / swap, typed), b'secret')
        d.coterie('history', 'forget', d.mnt / name)
        eq(show(d, d.mnt / swap, typed).returncode, 1)
    d.stop()
    eq(('damaged' in d.log_tail(), d.check().returncode), (False, 0))


@test
def scratch_files_get_no_versions_and_block_nothing(t):
    d = t.daemon()
    real = ['Cargo.lock', 'data.swp', 'app.git/Cargo.lock', '#channel#/log', '.git/index', 'hidden']
    for name in real:
        (d.mnt / name).parent.mkdir(exist_ok=True)
        (d.mnt / name).write_text('old')
    before, lock = now(d), d.mnt / '.git/index.lock'
    for i in range(80):
        (d.mnt / '.conf.swp').write_text(str(i))
        lock.touch()
        lock.unlink()
    lock.write_text('new')
    lock.rename(d.mnt / '.git/index')
    eq(changes(history(d, '--since', before)), [('/.git/index', 'replaced')])
    for words in (['show', '--at'], ['revert', '--to']):
        refused(d.coterie(*words, before, d.mnt / '.conf.swp', check=False), 1, 'not recorded')
    subprocess.run('mv hidden .h.swp; rm -r .h.swp ./*; mkdir new; touch new/.f.swp', shell=True,
                   cwd=d.mnt, check=True)
    d.sync(checkpoint=True)
    d.coterie('revert', d.mnt, '--to', before)
    eq({(d.mnt / name).read_text() for name in real}, {'old'})
    eq(((d.mnt / '.conf.swp').read_text(), (d.mnt / 'new').exists()), ('79', False))


@test
def undo_gives_the_present_time_and_revert_the_old_one(t):
    d = t.daemon()
    conf = d.mnt / 'conf'
    for command, times in ((['sed', '-i', 's/0/1/'], False), (['sed', '-i.bak', 's/0/1/'], False),
                           (['chmod', '600'], True)):
        conf.write_text('80')
        os.utime(conf, (1000, 1000))
        for undoes in (False, True):
            before = now(d)
            subprocess.run([*command, conf], check=True)
            d.coterie(*(['undo', '--from', before, '--to', now(d)] if undoes else
                        ['revert', '--to', before]), d.mnt, '--yes')
            eq((conf.read_text(), conf.stat().st_mtime == 1000), ('80', times or not undoes),
               command)

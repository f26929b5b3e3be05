"""`coterie wear`, and the daily figures of `status`."""
import json
import os
import re
import shlex
import signal
import subprocess

from daemon import BIN, wait_until
from harness import at_most, eq, group_options, test
from terminals import Terminal
from wearing import DAY, Wear, texts, total, within_15_percent

group_options(__name__, tier='standard', labels=['asan-nightly'], seconds=25)

NOBODY, GROUP = 65534, 4242
SOON = '--commit-interval=100ms'


def watch(d, *words, **options):
    return Wear(BIN / 'coterie', '--run-dir', d.run_dir, 'wear', *words, **options)


def wait_flushed(d):
    def flushed():
        status = d.status()
        return status['store']['flushed_sequence'] == status['sequence']
    wait_until(flushed, 100, 'the flush')


def shell(d, script):
    subprocess.run(['sh', '-ec', script], cwd=d.mnt, check=True)


def changes(report):
    return {row['path']: (round(total(report, row['changes_per_day'])), row['program'])
            for row in report['paths'] if row['path']}


def follow(advice):
    command = shlex.split(advice.split('`')[1])
    program = BIN / 'coterie' if command[0] == 'coterie' else command[0]
    subprocess.run([program, *command[1:]], check=True, capture_output=True)


def on_image(t, name, **options):
    image = t.image(name, size=256 << 20, **options)
    d = t.daemon(name + '-d', start=False, db=image.directory + '/tree.db', options=[SOON])
    d.start(env=os.environ | {'COTERIE_FAILPOINTS': 'rate.hurry=EIO@1+'})
    wait_until(lambda: d.status()['rate_ms'] > 0, 100, 'the end of the start')
    return image, d


def edit_in_isolation(d, count, name='file'):
    for _ in range(count):
        (d.mnt / name).write_bytes(os.urandom(1000))
        wait_flushed(d)


@test(tier='full')
def the_figures_are_those_of_the_device(t):
    image, d = on_image(t, 'image')
    image.settle()
    before, counted = image.counters(), d.counters()
    wear = watch(d, '--json')
    edit_in_isolation(d, 20)
    image.settle()
    report, device = wear.report(), image.counters() - before
    eq((report['server'], report['device']['name']), ('coterie', image.device))
    within_15_percent(total(report, report['device']['bytes_per_day']), device.written, report)
    within_15_percent(total(report, report['device']['flushes_per_day']), device.flushes, report)
    logged = d.counters()['log_bytes'] - counted['log_bytes']
    for row in report['daemon'], report['paths'][0], report['programs'][0]:
        within_15_percent(total(report, row['bytes_per_day']), logged, report)
        eq(round(total(report, row['flushes_per_day'])), 20, report)

    follow(texts(report['advice'])['lazytime'])
    wear = watch(d, '--json')
    edit_in_isolation(d, 1)
    eq(wear.report()['advice'], [])


@test(tier='full')
def status_has_the_rate_of_the_device(t):
    for name, options in ('default', ''), ('lazytime', 'lazytime'):
        image, d = on_image(t, name, mount_options=options)
        before = image.counters()
        edit_in_isolation(d, 25)
        status, device = d.status(), image.counters() - before
        days = status['rate_ms'] / 1000 / DAY
        within_15_percent(status['device_bytes_per_day'] * days, device.written, status)
        within_15_percent(status['written_bytes_per_day'] * days, 25 * 4096, status)


@test(tier='nightly')
def status_leaves_out_the_first_minute(t):
    d = t.daemon()
    (d.mnt / 'file').write_bytes(os.urandom(1 << 20))
    eq(d.status()['rate_ms'], 0)
    wait_until(lambda: d.status()['rate_ms'] > 0, 120, 'the end of the start')
    eq(d.status()['written_bytes_per_day'], 0)


def save_as_vim(directory, name, text):
    path, swap, backup = directory / name, directory / f'.{name}.swp', directory / f'{name}.old'
    for probe in f'.{name}.swpx', '4913':
        swap.write_text(text)
        (directory / probe).touch()
        (directory / probe).unlink()
    path.rename(backup)
    with open(path, 'w') as file:
        os.fchown(file.fileno(), 1, 1)
        file.write(text)
    path.chmod(0o600)
    backup.unlink()
    swap.unlink()


@test(programs=('rsync',))
def a_temporary_name_counts_for_its_target(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=/by-*')
    shell(d, 'for name in sed vim; do echo 0 >by-$name; done')
    source = shlex.quote(str(t.dir / 'source'))
    wear = watch(d, '--json', '--count', 20)
    shell(d, f'''for n in 1 2 3; do
        sed -i "s/^/$n/" by-sed
        echo $n >{source}; rsync -I {source} by-rsync
        echo $n >by-pve.tmp.$n; mv by-pve.tmp.$n by-pve
        echo $n >next; mv next by-turn-$n
        echo $n >by-shell
        mkdir by-lock; rmdir by-lock
    done''')
    for number in range(3):
        save_as_vim(d.mnt, 'by-vim', str(number))
    d.sync(checkpoint=True)
    report = wear.report()
    for key in 'bytes_per_day', 'flushes_per_day':
        for rows in report['paths'], report['programs']:
            at_most(abs(sum(row[key] for row in rows) - report['daemon'][key]), len(rows), key)
    found = changes(report)
    eq(found.pop('/by-vim')[0], 3)
    eq(found.pop('/by-lock')[0], 3)
    eq(found, {'/by-sed': (3, 'sed'), '/by-rsync': (3, 'rsync'), '/by-pve': (3, 'sh'),
               '/by-shell': (3, 'sh'), **{f'/by-turn-{n}': (1, 'sh') for n in (1, 2, 3)}})


def advice_after(d, save):
    wear = watch(d, '--json')
    for number in range(3):
        save(number)
        wait_flushed(d)
    return texts(wear.report()['advice'])


@test
def lazy_paths_is_advised_where_it_helps(t):
    d = t.daemon(options=[SOON, '--lazy-paths=/known*', '--lazy-interval=200ms'])
    (d.mnt / 'edited').write_text('\n')

    def plain(number):
        (d.mnt / "it's").write_text(str(number))

    def synced(number):
        with open(d.mnt / 'synced', 'w') as file:
            print(number, file=file, flush=True)
            os.fsync(file.fileno())

    follow(advice_after(d, plain)['lazy_paths'])
    eq(d.coterie('get', 'lazy_paths').stdout, "/known*,/it's\n")
    advice = advice_after(d, plain)
    eq(advice.keys() - {'lazytime'}, {'lazy_interval'})
    for save, cause in ((synced, 'fsync'),
                        (lambda n: shell(d, f'sed -i s/^/{n}/ edited'), 'temporary'),
                        (lambda n: (d.mnt / 'a*').write_text(str(n)), 'other files'),
                        (lambda n: (d.mnt / 'c[1]').write_text(str(n)), 'other files')):
        found = advice_after(d, save)
        eq((found.keys() - {'lazytime'}, cause in found['program']), ({'program'}, True), found)
    found = advice_after(d, lambda n: shell(d, f'echo {n} >edited.tmp.1; mv edited.tmp.1 edited'))
    eq(found.keys() - {'lazytime'}, {'lazy_paths'}, found)
    follow(advice['lazy_interval'])
    d.coterie('set', 'sync_level=file')
    advice = advice_after(d, plain)
    eq(advice.keys() - {'lazytime'}, {'sync_level'})
    follow(advice['sync_level'])
    eq(d.status()['sync_level'], 'filesystem')


@test
def watching_writes_nothing(t):
    d = t.daemon(options=['--lazy-paths=/beat', '--lazy-interval=1h'])
    d.sync(checkpoint=True)
    (d.mnt / 'beat').write_text('waits for its flush')
    before = d.counters()
    report = json.loads(d.coterie('wear', '--duration', '1s', '--json').stdout)
    for name in 'operations', 'log_bytes', 'log_flushes', 'home_bytes':
        eq(d.counters()[name], before[name], name)
    eq(report['daemon'], {'bytes_per_day': 0, 'flushes_per_day': 0})
    eq((report['paths'], report['advice']), ([], []))
    notes = texts(report['notes'])
    eq((list(notes), '--duration 420min' in notes['short']), (['short', 'checkpoints'], True))


@test
def names_are_for_root_and_stay_text(t):
    d = t.daemon(options=[f'--control-group={GROUP}'])
    (d.mnt / 'priv').mkdir(mode=0o700)
    users = [{}, *({'user': NOBODY, 'group': NOBODY, 'extra_groups': groups}
                   for groups in ([], [GROUP]))]
    d.sync()
    root, *others = [watch(d, d.mnt, **user) for user in users]
    with open(os.fsencode(d.mnt) + b'/priv/secret\033[2J\xff', 'w') as file:
        file.write('x')
    text = root.text()
    eq(('secret\\x1b[2J' in text, '\033' in text), (True, False), text)
    for text in map(Wear.text, others):
        eq(('secret' in text, 'as root' in text, bool(re.search(r'daemon +[1-9]', text))),
           (False, True, True), text)


@test
def restarts_and_a_stop_are_left_out(t):
    d = t.daemon(options=[SOON])
    wear = watch(d, '--json')
    for end in (lambda: d.coterie('restart')), (lambda: (d.stop(), d.start())), d.stop:
        edit_in_isolation(d, 1)
        wear.wait_for_look()
        wear.process.send_signal(signal.SIGSTOP)  # or it might see the daemon's last checkpoint
        end()
        d.pid = d.read_pid() if d.expect_alive else d.pid
        if d.expect_alive:
            d.sync()
        wear.process.send_signal(signal.SIGCONT)
        wear.wait_for_look()
    report = wear.report()
    eq(changes(report)['/file'][0], 3, report)
    eq(round(total(report, report['daemon']['flushes_per_day'])), 3, report)
    eq('absent' in texts(report['notes']), True, report)


@test
def an_unknown_device_is_not_guessed(t):
    memory = t.dir / 'memory'
    memory.mkdir()
    subprocess.run(['mount', '-t', 'tmpfs', 'tmpfs', memory], check=True)
    d = t.daemon(db=memory / 'tree.db')
    wear, for_people = watch(d, '--json'), watch(d)
    device = wear.report()['device']
    eq([device[key] for key in ('name', 'bytes_per_day', 'flushes_per_day')], [None] * 3)
    eq('unknown, because ' + device['reason'] in for_people.text(), True)
    eq('device_bytes_per_day' in d.status(), False)
    for directory, said in (memory, 'nothing to measure'), (t.dir / 'none', 'No such file'):
        done = d.coterie('wear', directory, check=False)
        eq((done.returncode, said in done.stderr), (1, True), done.stderr)
    d.stop()
    subprocess.run(['umount', '--lazy', memory], check=True)


@test
def a_terminal_gets_a_progress_line(t):
    d = t.daemon()
    with Terminal(100) as terminal:
        wear = terminal.start([BIN / 'coterie', '--run-dir', d.run_dir, 'wear'], controlling=True)
        terminal.read_until(b'Ctrl-C shows')
        terminal.type('\x03')
        text = terminal.read_to_end()
        status = wear.wait()
    eq((status, 'BYTES/DAY' in text), (0, True), text)

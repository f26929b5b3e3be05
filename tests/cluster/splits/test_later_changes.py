"""`conflicts apply --all` holds back the paths that have changed since their record was made."""
import json
import subprocess
import time

from cluster import TWO_NODE, on
from harness import eq, group_options, test
from path_states import states
from test_acknowledge_local import lose
from test_wrong_clocks import set_clock
from test_conflict_records import BOTH, split

group_options(__name__, seconds=90)

ALL = (1, 2, 3)
TOKEN_MS = 1000
OPTIONS = ['--ack-timeout=60s']
HOUR = 3600
LARGE = 'failed\n' * 20_000  # more than a pipe holds
BEFORE = 'echo old | tee f >other; touch -d 2001-01-01 other; mkdir d; echo old >d/f'
# name: (the losing side's change, what happens after the split, the paths that are held back)
CASES = {
    'untouched': ('echo lost >f', 'true', ''),
    'both-sides': ('echo lost >f', 'true', ''),
    'edited': ('echo lost >f', 'echo newest >f', 'f'),
    'same-bytes': ('echo lost >f', 'echo old >f', 'f'),
    'and-back': ('echo lost >f', 'echo new >f; echo old >f', 'f'),
    'old-mtime': ('echo lost >f', 'cp -p other f', 'f'),
    'renamed-over': ('echo lost >f', 'mv other f', 'f'),
    'removed': ('echo lost >f', 'rm f', 'f'),
    'created': ('echo lost >new', 'echo newest >new', 'new'),
    'came-and-went': ('echo lost >new', 'echo newest >new; rm new', 'new'),
    'not-to-remove': ('rm f', 'echo newest >f', 'f'),
    'parent-replaced': ('echo lost >d/f', 'cp -a d e; mv d d.old; mv e d', 'd/f'),
    'directory-mode': ('chmod 700 d', 'chmod 750 d', 'd'),
    'other-entries': ('chmod 700 d; echo lost >d/new', 'touch d/x; rm d/f', ''),
    'linked': ('echo lost >f', 'ln f g', ''),
    'made-again': ('echo lost >f', 'echo lost >f', ''),
}


def shell(c, node, scripts):
    c.inside(node, 'sh', '-ec', '\n'.join(f'mkdir -p /mnt/{name}; cd /mnt/{name}; {script}'
                                          for name, script in scripts.items()))


def marks(c, node):
    listed = json.loads(c.coterie(node, 'conflicts', '--json').stdout)
    return {record['path']: record['later_change'] for record in listed}


def start(c, nodes):
    c.down()
    c.up(preload=True)
    c.wait_primary(nodes, 60, len(nodes))


def check_held_back(c, node, held):
    """Twice, since the first run's own changes must not alter the answer."""
    eq({path: mark for path, mark in marks(c, node).items() if mark}, held)
    before = states(c.mnt(1))
    for _ in range(2):
        done = c.coterie(node, 'conflicts', 'apply', '--all', check=False)
        eq((done.returncode, done.stderr.count('since the record was made')), (1, len(held)),
           done.stderr)
        eq(marks(c, node), held)
    after = states(c.mnt(1))
    for path in held:
        eq(after.get(path.encode()), before.get(path.encode()), path)
    text = c.coterie(node, 'conflicts').stdout
    eq((text.count('(changed since)'), text.count('(may have changed since)')),
       (list(held.values()).count('changed'), list(held.values()).count('unknown')), text)


def lose_a_split(c, cases):
    """The winner's clock is ahead during the split, and behind afterwards."""
    shell(c, 1, dict.fromkeys(cases, BEFORE))
    c.coterie(1, 'sync')
    set_clock(c, 1, HOUR)
    split(c)
    shell(c, 1, {'both-sides': 'echo winner >f'})
    shell(c, 2, {name: case[0] for name, case in cases.items()})
    c.coterie(2, 'set', 'locks_max=1234', 'inodes_max=54321')
    c.script('heal')
    c.wait_primary(BOTH, 60, 2)
    set_clock(c, 1, -HOUR)
    shell(c, 1, {name: case[1] for name, case in cases.items()})
    c.coterie(1, 'set', 'locks_max=4321')
    return {f'/{name}/{case[2]}': 'changed' for name, case in cases.items() if case[2]} | {
        'locks_max': 'changed'}


def remove_bases(c, node):
    """Gives the files the names that they have up to version 0.4.0."""
    files = list((c.mnt(node).parent / 'var/lib/coterie/tree.db-conflicts').glob('*@*'))
    eq(len(files), 1, 'files with a base')
    files[0].rename(files[0].with_name(files[0].name.split('@')[0] + '.paths'))


@test(timeout=180)
@on(TWO_NODE)
def changes_after_a_split_stay(c):
    start(c, BOTH)
    held = lose_a_split(c, CASES)
    c.coterie(2, 'stop')
    c.script('start', 2, 'daemon')
    c.wait_primary(BOTH, 60, 2)
    with_base = marks(c, 2)
    remove_bases(c, 2)
    eq(marks(c, 2), with_base)
    c.coterie(2, 'conflicts', 'apply', '/both-sides/f')  # until then, --all does nothing
    check_held_back(c, 2, held)
    for path in ('untouched/f', 'both-sides/f', 'other-entries/d/new', 'linked/f'):
        eq(c.read(1, path), 'lost\n', path)
    eq(c.coterie(1, 'get', 'inodes_max').stdout, '54321\n')
    c.coterie(2, 'conflicts', 'apply', *held)
    eq((c.read(1, 'edited/f'), marks(c, 2)), ('lost\n', {}))


@test(timeout=180)
@on(TWO_NODE)
def without_a_history_the_lineage_decides(c):
    start(c, BOTH)
    c.coterie(1, 'set', 'history=off', '--yes')
    held = lose_a_split(c, {name: x for name, x in CASES.items() if name != 'came-and-went'})
    eq({path for path, mark in marks(c, 2).items() if mark}, set(held))
    remove_bases(c, 2)
    unsure = marks(c, 2)['/both-sides/f']  # it depends on the winner's epoch during the split
    eq(unsure in ('', 'unknown'), True, unsure)
    c.coterie(2, 'conflicts', 'drop', '/both-sides/f')
    check_held_back(c, 2, held)


def start_save(c, name, script):
    return subprocess.Popen(['nsenter', '-t', str(c.init_pid(3)), '-m', '-n', '-p', '--', 'sh',
                             '-c', f'cd /mnt/{name}; {script}'], stdin=subprocess.PIPE,
                            stdout=subprocess.DEVNULL, bufsize=0)


def fail_saves(c, names, meanwhile, put=False):
    """Corosync dies on node 3 during the saves. The others go on before it returns."""
    records = len(marks(c, 3)) + len(names)
    c.coterie(3, 'sync')
    write = 'open F, "+<f"; () = <STDIN>; truncate F, 0; syswrite F, "failed\\n"; exit !close F'
    saves = [start_save(c, name, f'"{c.bin}/coterie" put f' if put else f"perl -e '{write}'")
             for name in names]
    for save in saves:
        save.stdin.write(LARGE.encode())  # returns once it is reading
    c.script('stop', 3, 'corosync')
    for save in saves:
        save.stdin.close()
    c.wait_primary((1, 2), 60, 2)
    time.sleep(1)  # for the last save to reach the daemon
    c.script('kill', 3, 'corosync')
    eq([save.wait() != 0 for save in saves], [True] * len(saves))
    shell(c, 1, meanwhile)
    c.script('start', 3, 'corosync')
    c.wait_primary(ALL, 60, 3)
    c.wait(lambda: len(marks(c, 3)) == records, 10, 'all records are saved')


@test(timeout=240)
def changes_after_a_failed_save_stay(c):
    """The files come from a clock that is ahead, and the later changes from one that is behind."""
    first, second = ('untouched', 'edited', 'meanwhile'), ('same', 'again', 'same-meanwhile')
    puts = 'put', 'put-edited', 'put-meanwhile'
    start(c, ALL)
    set_clock(c, 1, -HOUR)
    set_clock(c, 2, HOUR)
    shell(c, 2, dict.fromkeys(first + second + puts, BEFORE))
    fail_saves(c, first, {'meanwhile': 'echo newest >f'})
    fail_saves(c, second, {'same-meanwhile': 'echo old >f'})
    fail_saves(c, puts, {'put-meanwhile': 'echo newest >f'}, put=True)
    shell(c, 1, {'edited': 'echo newest >f', 'put-edited': 'echo newest >f', 'same': 'echo old >f',
                 'again': 'echo failed >f'})
    changed = 'edited', 'put-edited', 'same', 'meanwhile', 'same-meanwhile', 'put-meanwhile'
    check_held_back(c, 3, {f'/{name}/f': 'changed' for name in changed})
    c.coterie(3, 'conflicts', 'apply', '/edited/f')
    eq([c.read(1, f'{name}/f') for name in ('untouched', 'edited')], ['failed\n'] * 2)
    eq(c.read(1, 'put/f') == LARGE, True)


@test(timeout=180)
def changes_after_a_local_loss_stay(c):
    c.down()
    c.up('--acknowledge=local', '--stall-timeout=3600s')
    shell(c, 1, dict.fromkeys(('untouched', 'same'), BEFORE))
    lose(c, lambda: shell(c, 1, dict.fromkeys(('untouched', 'same'), 'echo lost >f')), crash=False)
    shell(c, 2, {'same': 'echo old >f; sync f'})
    check_held_back(c, 1, {'/same/f': 'changed'})
    eq(c.read(1, 'untouched/f'), 'lost\n')

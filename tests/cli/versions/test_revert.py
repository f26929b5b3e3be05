"""`coterie revert` loses nothing: renames, interruptions, locks, and limits of the history."""
import contextlib
import json
import os
import random
import shutil
import subprocess

from daemon import BIN
from dying import interrupted
from harness import eq, group_options, test, volume
from terminals import Terminal
from versions import position, refused, state, undo_last
from workload import difference

group_options(__name__, labels=['asan-nightly'], long=True)

SEEDS = volume(1, 10, soak=60)


def now(d):
    return position(d.status())


def sh(d, script):
    subprocess.run(['sh', '-ec', script], cwd=d.mnt, check=True)


def inodes(d):
    return {str(p.relative_to(d.mnt)): p.lstat().st_ino
            for top in d.mnt.glob('[!.]*') for p in (top, *top.rglob('*'))}


# What was there, the accident, and what the revert prints.
RENAMES = [
    ('mkdir -p app/sub; echo 1 >app/sub/f; ln app/sub/f app/g', 'mv app oops',
     ['rename  /oops/ -> /app/']),
    ('mkdir app; echo 1 >app/f', 'mv app oops; echo 2 >>oops/f; echo 3 >oops/new',
     ['rename  /oops/ -> /app/', 'replace /app/f', 'delete  /app/new']),
    ('mkdir app; echo 1 >app/f', 'mv app oops; mkdir app; echo 2 >app/f',
     ['swap    /oops/ -> /app/', 'delete  /oops/', 'delete  /oops/f']),
    ('echo 1 >f', 'sed -i.bak s/1/2/ f', ['rename  /f.bak -> /f']),
    ('echo 1 >f; echo 2 >new', 'mv new f', ['rename  /f -> /new', 'replace /f']),
    ('echo 0 >l0; echo 1 >l1', 'mv l1 l2; mv l0 l1; echo 2 >l0',
     ['rename  /l1 -> /l0', 'rename  /l2 -> /l1']),
    ('echo 1 >l1; echo 2 >l2', 'mv l1 l0; mv l2 l1', ['rename  /l1 -> /l2', 'rename  /l0 -> /l1']),
    ('echo a >a; mkdir b', 'mv a t; mv b a; mv t b', ['swap    /b -> /a']),
    ('mkdir -p a/b; echo 1 >a/b/f', 'mv a/b/f f; rm -r a',
     ['create  /a/', 'create  /a/b/', 'rename  /f -> /a/b/f']),
    ('mkdir a b; echo 1 >a/f', 'mv a/f b', ['rename  /b/f -> /a/f']),
    ('mkdir app; echo 1 >app/f', 'mv app t; mkdir app; mv t app/old',
     ['rename  /app/old/f -> /app/f', 'delete  /app/old/']),
]


@test
def a_rename_is_undone_by_a_rename(t):
    d = t.daemon()
    for setup, accident, printed in RENAMES:
        sh(d, 'rm -rf ./*; ' + setup)
        at, wanted, numbers = now(d), state(d.mnt), inodes(d)
        sh(d, accident)
        end, broken = now(d), state(d.mnt)
        listed = d.coterie('revert', d.mnt, '--to', at, '--dry-run').stdout.splitlines()
        eq((listed, now(d)), (printed, end), accident)
        eq(d.coterie('revert', d.mnt, '--to', at).stdout.splitlines()[:-1], printed, accident)
        eq(difference(state(d.mnt), wanted), '', accident)
        for path in (line.split()[-1].strip('/') for line in printed if '->' in line):
            eq(inodes(d)[path], numbers[path], accident)
        d.coterie('revert', d.mnt, '--to', end)
        eq(difference(state(d.mnt), broken), '', accident)
    eq(os.path.exists(str(d.db) + '-holds'), False)


@test
def mounts_and_open_files_stay(t):
    d = t.daemon()
    sh(d, 'mkdir -p app/mounted; echo 1 >app/f')
    at = now(d)
    sh(d, 'mount -t tmpfs none app/mounted; echo inside >app/mounted/f; mv app oops')
    try:
        with open(d.mnt / 'oops/f', 'a') as f:
            eq(json.loads(d.coterie('revert', d.mnt, '--to', at, '--json').stdout)['changes'],
               [{'action': 'rename', 'path': '/app', 'from': '/oops', 'directory': True}])
            f.write('2\n')
        eq([(d.mnt / p).read_text() for p in ('app/f', 'app/mounted/f')], ['1\n2\n', 'inside\n'])
    finally:
        sh(d, 'umount */mounted')


@test
def nothing_outside_the_path_moves(t):
    d = t.daemon()
    sh(d, 'mkdir app; echo 1 >app/f')
    at = now(d)
    sh(d, 'mv app saved; echo 2 >saved/f')
    d.coterie('revert', d.mnt / 'app', '--to', at)
    eq([(d.mnt / p).read_text() for p in ('app/f', 'saved/f')], ['1\n', '2\n'])


@test
def a_rename_that_a_rule_refuses_becomes_a_copy(t):
    d = t.daemon()
    sh(d, 'mkdir private; echo 1 >private/f')
    at = now(d)
    sh(d, 'mv private/f f; ln f g')
    d.coterie('rule', 'add', 'r', 'mode', '/private', 'file=0600')
    d.coterie('revert', d.mnt, '--to', at)
    eq((sorted(inodes(d)), (d.mnt / 'private/f').read_text()), (['private', 'private/f'], '1\n'))


@test
def excluded_paths_are_not_displaced(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=/app/cache')
    sh(d, 'mkdir app; echo 1 >app/f')
    at = now(d)
    sh(d, 'mv app oops; mkdir app; echo unrecorded >app/cache')
    d.coterie('revert', d.mnt, '--to', at)
    eq(sorted(inodes(d)), ['app', 'app/cache', 'app/f'])


@test
def what_came_from_an_excluded_name_is_not_deleted(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.key,/top/priv,/top/d/own')
    top = d.mnt / 'top'
    for accident, kept in (('mv priv oops', 'oops/k'),
                           ('mv tls.key old; echo new >tls.key', 'old'),
                           ('mv tls.key ../out; mkdir new; mv ../out new/in', 'new/in'),
                           ('mv priv oops; mv oops/k d/k; rmdir oops; mv d e', '[de]/k'),
                           ('mv tls.key conf', 'conf'),
                           ('mv conf conf.bak; mv tls.key conf', 'conf'),
                           ('mv d d.old; mkdir d; echo new >d/own', 'd.old/own')):
        sh(d, 'rm -rf top; mkdir -p top/priv top/d; cd top; echo only | tee priv/k tls.key >d/own;'
              'echo 1 >conf')
        at = now(d)
        sh(d, 'cd top; touch junk; ' + accident)
        end = now(d)
        for options in ((), ('--dry-run',)):
            refused(d.coterie('revert', top, '--to', at, *options, check=False), 1, 'only copy')
        eq(now(d), end, accident)
        done = d.coterie('revert', top, '--to', at, '--partial', check=False)
        eq((done.returncode, [p.read_text() for p in top.glob(kept)], (top / 'junk').exists()),
           (1, ['only\n'], False), accident)


@test
def harmless_renames_of_excluded_names_are_reverted(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.tmp,/d/own')
    sh(d, 'mkdir d; echo 1 >d/own; echo 1 >conf')
    for accident in ('mv d e', 'mv conf a.tmp; mv a.tmp b', 'echo 2 >a.tmp; mv a.tmp conf'):
        at, wanted = now(d), state(d.mnt)
        sh(d, accident)
        said = d.coterie('revert', d.mnt, '--to', at).stderr
        eq(difference(state(d.mnt), wanted), '', accident)
        eq('only in the history' in said, accident.startswith('echo'), said)


@test
def directories_are_swapped_with_their_excluded_files(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.key,/d/cache')
    setup = 'rm -rf ./*; mkdir d; echo old | tee d/crt >d/s.key'
    renew = '; mkdir d; echo new | tee d/crt >d/s.key'
    for accident, aside in (('mv d d.old', 'd.old'), ('mkdir new; mv d new', 'new/d')):
        sh(d, setup)
        at, number = now(d), inodes(d)['d']
        sh(d, accident + renew)
        end, broken = now(d), state(d.mnt)
        d.coterie('revert', d.mnt, '--to', at)
        eq([(d.mnt / p).read_text() for p in ('d/crt', 'd/s.key', aside + '/s.key')],
           ['old\n', 'old\n', 'new\n'])
        eq((inodes(d)['d'], os.listdir(d.mnt / aside)), (number, ['s.key']))
        d.coterie('revert', d.mnt, '--to', end)
        eq(difference(state(d.mnt), broken), '', accident)
    for accident in ('mv d d.old' + renew + ' d/cache', 'mv d t' + renew + '; mv t d/old'):
        sh(d, setup)
        at = now(d)
        sh(d, accident)
        end = now(d)
        refused(d.coterie('revert', d.mnt, '--to', at, check=False), 1, 'old holds excluded')
        eq(now(d), end, accident)


@test
def lock_directories_stay_as_they_are(t):
    d = t.daemon()
    d.coterie('rule', 'add', 'locks', 'lock', '/*/locks/*', 'after=2m')
    sh(d, 'mkdir -p a/locks/released; echo 1 >a/locks/released/pid; echo good >conf')
    at = now(d)
    sh(d, 'rm -r a/locks/released; mkdir -p a/locks/held b/locks/held; echo 2 >a/locks/held/pid;'
          'echo bad >conf; touch a/locks/file b/junk')
    eq('lock directories stay' in d.coterie('revert', d.mnt, '--to', at).stderr, True)
    left = ['a', 'a/locks', 'a/locks/held', 'a/locks/held/pid', 'b', 'b/locks', 'b/locks/held',
            'conf']
    eq((sorted(inodes(d)), (d.mnt / 'conf').read_text()), (left, 'good\n'))
    for path in ('a/locks/held', 'a/locks/held/pid', 'a/locks/released/pid'):
        eq('lock directories stay' in d.coterie('revert', d.mnt / path, '--to', at).stderr, True)
    eq(sorted(inodes(d)), left)
    os.utime(d.mnt / 'a/locks/held')  # only its holder can renew it


@test
def versions_outlast_an_interruption(t):
    for limit in ('history_bytes_max=256K', 'history_versions_max=3'):
        d = t.daemon(limit[8:13])
        d.coterie('set', limit)
        sh(d, 'mkdir app')
        (d.mnt / 'app/f').write_bytes(random.randbytes(100000))
        (d.mnt / 'g').write_bytes(random.randbytes(100000))
        at, wanted = now(d), state(d.mnt)
        sh(d, 'mv app oops; rm g')
        eq(interrupted(d, at, 1), True)
        d.kill()
        d.start()
        positions = [at]
        for _ in range(8):
            (d.mnt / 'g').write_bytes(random.randbytes(100000))
            positions.append(now(d))
        d.sync(checkpoint=True)
        d.coterie('revert', d.mnt, '--to', at, '--yes')
        eq(difference(state(d.mnt), wanted), '', limit)
        d.sync(checkpoint=True)  # the limit holds again
        kept = [p for p in positions
                if d.coterie('diff', d.mnt / 'g', '--from', p, check=False).returncode == 0]
        assert len(kept) <= 3, (limit, kept)


@test
def the_command_to_undo_says_how_far_it_goes(t):
    d = t.daemon()
    sh(d, 'mkdir app; echo 1 >g')
    at = now(d)
    sh(d, 'mv app oops; rm g')
    accident_at = now(d)
    said = d.coterie('revert', d.mnt, '--to', at).stderr
    eq(f"first step: coterie --run-dir '{d.run_dir}' revert '{d.mnt}' --to {accident_at}" in said,
       True, said)
    sh(d, 'mv app oops; rm g')
    eq(interrupted(d, at, 1), True)
    said = d.coterie('revert', d.mnt, '--to', at).stdout
    eq('To undo this run, but not the interrupted one before it: ' in said, True, said)


@test
def a_relative_time_does_not_pass_for_finishing_a_revert(t):
    d = t.daemon()
    sh(d, 'mkdir app; echo 1 >g')
    at, wanted = now(d), state(d.mnt)
    sh(d, 'mv app oops; rm g')
    eq(interrupted(d, at, 1), True)
    warning = 'an earlier revert of this path is unfinished'
    for _ in range(2):  # the hold stays
        refused(d.coterie('revert', d.mnt, '--to', '0s ago', check=False), 1, warning)
        d.coterie('revert', d.mnt, '--to', '0s ago', '--yes')
    for when in (at, '0s ago'):
        said = d.coterie('revert', d.mnt, '--to', when).stderr
        eq((warning in said, difference(state(d.mnt), wanted)), (False, ''), said)


@test
def a_partial_revert_keeps_what_was_renamed(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=2')
    sh(d, 'mkdir app; echo 1 >app/f')
    at = now(d)
    sh(d, 'mkdir new; mv app/f new/g; touch new/junk app/f; rm app/f')
    done = d.coterie('revert', d.mnt, '--to', at, '--partial', check=False)
    eq((done.returncode, sorted(inodes(d))), (1, ['app', 'new', 'new/g']), done.stderr)


@test
def it_says_first_if_it_cannot_be_undone(t):
    d = t.daemon()
    d.coterie('set', 'history_bytes_max=64K')
    at = now(d)
    (d.mnt / 'large').write_bytes(random.randbytes(100000))
    warning = 'may be impossible to undo'
    eq(warning in d.coterie('revert', d.mnt, '--to', at, '--dry-run').stderr, True)
    with Terminal() as terminal:
        terminal.type('n\n')
        revert = terminal.start([BIN / 'coterie', '--run-dir', d.run_dir, 'revert', d.mnt,
                                 '--to', at])
        said = terminal.read_to_end()
    eq((revert.wait(), warning in said, list(inodes(d))), (1, True, ['large']), said)
    for words in (('revert', d.mnt, '--to', at),
                  ('undo', d.mnt, '--yes', '--change', position(d.status()))):
        done = d.coterie(*words, check=False)
        eq((done.returncode, warning in done.stderr, list(inodes(d))), (1, True, ['large']), done)
    undo_last(d.coterie, d.mnt, '--force')
    eq(inodes(d), {})

    d.coterie('set', 'history_bytes_max=1M')
    for name, said in (('fits', False), ('does not fit beside it', True)):
        at = now(d)
        (d.mnt / name).write_bytes(random.randbytes(600000))
        eq(warning in d.coterie('revert', d.mnt, '--to', at, check=False).stderr, said, name)
        d.coterie('revert', d.mnt, '--to', at, '--yes')


def accident(r, d, serial):
    """One random change among few names, so that renames collide."""
    paths = sorted(d.mnt / p for p in inodes(d))
    directories = [d.mnt] + [p for p in paths if p.is_dir()]
    a, b = r.choice(paths or [d.mnt / 'a']), r.choice(directories) / r.choice('abcd')
    kind = r.choices(('mv', 'swap', 'mkdir', 'write', 'ln', 'rm'), (12, 4, 4, 6, 1, 1))[0]
    with contextlib.suppress(OSError):
        if kind == 'mv':
            a.rename(b)
        elif kind == 'swap' and b.exists() and a not in (b, *b.parents) and b not in a.parents:
            for old, new in ((a, d.mnt / 't'), (b, a), (d.mnt / 't', b)):
                old.rename(new)
            (d.mnt / 't').unlink()  # it stays if a and b were links
        elif kind == 'mkdir':
            b.mkdir()
        elif kind == 'write':
            b.write_text(str(serial))
        elif kind == 'ln':
            os.link(a, b)
        elif kind == 'rm':
            shutil.rmtree(a) if a.is_dir() else a.unlink()


def contents(d):
    return {(d.mnt / p).read_text() for p in inodes(d) if (d.mnt / p).is_file()}


@test(timeout=3000)
def model_interrupted_reverts_lose_nothing(t):
    """Each revert is killed after every step or second step, and run again until it is finished.
    Whatever both states contain is in the tree all the time."""
    kills = 0
    for seed in range(SEEDS):
        d, r, recorded = t.daemon('d%d' % seed), random.Random(seed), []
        d.coterie('set', 'history_versions_max=1024')
        for turn in range(9):
            for i in range(r.choice((5, 15, 40)) if turn else 100):
                accident(r, d, (turn, i))
            recorded.append((now(d), state(d.mnt), contents(d)))
            if turn % 3 == 0:
                continue
            at, wanted, then = r.choice(recorded[-4:-1])
            what, both = 'seed %d, turn %d' % (seed, turn), then & contents(d)
            for run in range(60):
                if not interrupted(d, at, r.choice((1, 1, 2, 5, 1000))):
                    break
                kills += 1
                eq(both - contents(d), set(), what)
            eq((difference(state(d.mnt), wanted), run < 59), ('', True), what)
        d.stop()
    eq(kills >= 3 * SEEDS, True, kills)


@test
def a_dry_run_refuses_what_the_change_would(t):
    d = t.daemon()
    d.coterie('rule', 'add', 'plain', 'plain', '/plain')
    d.coterie('rule', 'add', 'ids', 'unique', '/ids/*/*')
    d.coterie('set', 'file_size_max=1M', 'tree_size_max=2M')
    cases = {'plain': ('ln -s x link', 'only regular files'),
             'ids': ('mkdir a b; touch a/1 b/1', 'unique'),
             'file': ('head -c 1100000 /dev/urandom >f', 'file_size_max'),
             'tree': ('for f in 1 2 3; do head -c 900000 /dev/urandom >$f; done', 'tree_size_max')}
    for name, (script, words) in cases.items():
        source = t.dir / name
        source.mkdir()
        subprocess.run(['sh', '-ec', script], cwd=source, check=True)
        before = now(d)
        dry = d.coterie('apply', source, '--to', d.mnt / name, '--dry-run', check=False)
        refused(dry, 1, words)
        eq(now(d), before)
        eq(d.coterie('apply', source, '--to', d.mnt / name, check=False).stderr, dry.stderr)
    sh(d, 'mkdir later; ln -s x later/link')
    at = now(d)
    sh(d, 'rm later/link')
    d.coterie('rule', 'add', 'later', 'plain', '/later')
    refused(d.coterie('revert', d.mnt, '--to', at, '--dry-run', check=False), 1, 'only regular')

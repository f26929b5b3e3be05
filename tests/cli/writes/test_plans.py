"""A plan holds for all that it read: apply, revert, publish and a rollout's revert."""
import json
import os
import struct
import subprocess
from pathlib import Path

from daemon import BIN, Daemon, Meter, wait_until
from harness import Context, at_most, eq, group_options, test
from relay import Relay
from service_stage import Stage
from target_site import Site, contents, write
from test_revert import now, sh
from test_txn import refused, source
from transactions import CONDITION_FAILED, PATHS_MAX, assert_equal

group_options(__name__, labels=['asan-nightly'])

OLD, NEW = {'a': '1', 'b': '1', 'sub/c': '1'}, {'a': '2', 'b': '1', 'sub/c': '1'}
# Changes in `app` that no condition on a path can notice, and a name that they bring about.
NEW_NAMES = (('echo x >app/new', 'new'), ('mkdir app/sub/new', 'sub/new'),
             ('ln -s a app/new', 'new'), ('ln outside app/new', 'new'),
             ('cp outside moved; mv moved app/new', 'new'), ('touch app/\\"$(printf "\\377")', ''),
             ('cp -a app/sub dir; touch dir/new; mv app/sub gone; mv dir app/sub', 'sub'))
SMALL_FEED = ['--feed-size', '64K']
OVERFLOW_FEED = 'mkdir noise; cd noise; seq 2000 | xargs touch; cd ..; rm -r noise'


def reset(t: Context, d: Daemon) -> Path:
    """Gives `app` the old files, and returns a source with the new ones."""
    sh(d, 'rm -rf ./*; echo x >outside')
    d.coterie('apply', source(t, OLD), '--to', d.mnt / 'app')
    return source(t, NEW)


def apply(relay: Relay, src: Path, *options: str) -> subprocess.CompletedProcess:
    return relay.coterie('apply', src, '--to', relay.d.mnt / 'app', *options)


def succeeded(done: subprocess.CompletedProcess) -> str:
    eq(done.returncode, 0, done.stderr)
    return done.stdout.partition('Change ID: ')[0]


@test
def two_applies_leave_one_of_their_sources(t: Context) -> None:
    s = Stage(t)
    for other in ({'a': '1', 'b': '2', 'sub/c': '1'}, {**OLD, 'new': '2'}):
        src = reset(t, s.d)
        second = t.dir / f'second{len(other)}'
        write(second, other)
        s.define('app', f'path = {s.app}\nreload = true\ncheck = nsenter -t {os.getpid()} -m '
                        f'"{BIN}/coterie" --run-dir {s.d.run_dir} apply {second} --to {s.app} '
                        '--delete --no-check\n')
        s.run('apply', src, '--to', s.app, '--delete', status=CONDITION_FAILED)
        eq(contents(s.app), other)


@test
def apply_refuses_new_names_or_deletes_them(t: Context) -> None:
    d = t.daemon()
    for script, name in NEW_NAMES:
        src = reset(t, d)
        refused(apply(Relay(d, planned=script), src, '--delete'), CONDITION_FAILED, f'"/app/{name}')
        eq((d.mnt / 'app/a').read_text(), '1', script)
        src = reset(t, d)
        changes = json.loads(succeeded(apply(Relay(d, before=script), src, '--delete', '--json')))
        eq([c['action'] for c in changes['changes']], ['replace', 'delete'], script)
        assert_equal(d.mnt / 'app', src)
        refused(apply(Relay(d, before='rm -rf gone; ' + script), src, '--delete'),
                CONDITION_FAILED, f'"/app/{name}')  # it had nothing to change


@test
def the_position_is_that_of_the_commands_own_change(t: Context) -> None:
    Path('/proc/self/comm').write_text('coterie')  # the daemon takes the relay for the command
    for n, (before, after, left) in enumerate((
            ('', 'touch outside', OLD), ('', OVERFLOW_FEED, OLD),
            ('echo x >app/new', 'sleep 1.1', {**OLD, 'new': 'x\n'}))):
        d = t.daemon(f'd{n}', options=SMALL_FEED)
        src = reset(t, d)
        relay = Relay(d, before=before, after=after)
        done = apply(relay, src, '--delete', '--json')
        eq(relay.counts['before'], 2 if n > 0 else 1, 'transactions')  # a gap needs a check
        d.coterie('undo', d.mnt, '--yes', '--change', json.loads(succeeded(done))['change_id'])
        eq(contents(d.mnt / 'app'), left)


@test
def apply_says_so_if_it_cannot_correct_a_mixture(t: Context) -> None:
    d = t.daemon()
    src = reset(t, d)
    relay = Relay(d, before='touch app/new')
    relay.scripts['before', 2] = 'echo 3 >app/b'
    done = apply(relay, src, '--delete')
    eq((done.returncode, done.stdout), (1, ''))
    assert 'incomplete: the changes were applied' in done.stderr, done.stderr


@test
def apply_is_not_disturbed_by_what_it_does_not_depend_on(t: Context) -> None:
    d = t.daemon()
    harmless = ('echo x >>outside; touch app/b app/tmp; rm app/tmp; '
                'mkdir -p app/.git; date >app/.git/f')
    for moment in ('planned', 'before'):
        src = reset(t, d)
        relay = Relay(d, **{moment: harmless})
        eq(succeeded(apply(relay, src, '--delete')), 'replace /app/a\n')
        eq(relay.counts['before'], 1, 'transactions')
    src = reset(t, d)
    succeeded(apply(Relay(d, before='printf x >app/other'), src))
    eq(contents(d.mnt / 'app'), {**NEW, 'other': 'x'})
    src = reset(t, d)
    succeeded(apply(Relay(d, after='cd app; printf 3 | tee a b new'), src, '--delete'))
    eq(contents(d.mnt / 'app'), {**NEW, 'a': '3', 'b': '3', 'new': '3'})


@test
def apply_with_times_depends_on_them(t: Context) -> None:
    d = t.daemon()
    src = reset(t, d)
    d.coterie('apply', src, '--to', d.mnt / 'app', '--times')
    (src / 'a').write_text('3')
    succeeded(apply(Relay(d, before='touch -d @1 app/b'), src, '--times'))
    assert_equal(d.mnt / 'app', src, times=True)


@test
def a_gap_in_the_feed_hides_nothing(t: Context) -> None:
    d = t.daemon(options=SMALL_FEED)
    script = 'touch app/new; ' + OVERFLOW_FEED
    src = reset(t, d)
    refused(apply(Relay(d, planned=script), src, '--delete'), CONDITION_FAILED, '"/app/new"')
    src = reset(t, d)
    succeeded(apply(Relay(d, before=script), src, '--delete'))
    assert_equal(d.mnt / 'app', src)
    at = now(d)
    for script, status in ((OVERFLOW_FEED, 0), (script, 1)):
        sh(d, 'echo 3 >app/a')
        done = Relay(d, before=script).coterie('revert', d.mnt / 'app', '--to', at)
        eq((done.returncode, (d.mnt / 'app/a').read_text()), (status, '2'), done.stderr)


@test(timeout=400)
def apply_compares_more_paths_than_a_transaction_holds(t: Context) -> None:
    d = t.daemon()
    src = reset(t, d)
    (src / 'z').mkdir()
    for count in (PATHS_MAX // 2, PATHS_MAX + 10):
        for i in range(count):
            (src / f'z/{i:05}').touch()
        d.coterie('apply', src, '--to', d.mnt / 'app')
    last = f'z/{PATHS_MAX + 9}'
    (src / 'a').write_text('3')
    refused(apply(Relay(d, planned=f'echo x >app/{last}'), src), CONDITION_FAILED, last)
    os.truncate(d.mnt / 'app' / last, 0)
    eq(succeeded(apply(Relay(d, before=f'echo x >app/{last}'), src)),
       f'replace /app/a\nreplace /app/{last}\n')


@test
def nothing_to_do_writes_nothing(t: Context) -> None:
    d = t.daemon()
    src = source(t, {f'{i:0100}'[::-1]: str(i) for i in range(500)})
    d.coterie('apply', src, '--to', d.mnt / 'app')
    d.sync(checkpoint=True)
    at, history = now(d), d.coterie('history', '--json').stdout
    with Meter(d) as m:
        eq(d.coterie('apply', src, '--to', d.mnt / 'app', '--delete').stdout, '')
        eq(d.coterie('revert', d.mnt / 'app', '--to', at).stdout, 'Nothing to revert.\n')
        d.sync()
    eq((m['operations'], m['content_bytes']), (2, 0))
    at_most(m['log_bytes'], 4096, 'bytes to the log')
    eq(json.loads(d.coterie('history', '--json').stdout)['versions'],
       json.loads(history)['versions'])


def revert(t: Context, d: Daemon, accident: str, **scripts: object) -> subprocess.CompletedProcess:
    reset(t, d)
    at = now(d)
    sh(d, accident)
    return Relay(d, **scripts).coterie('revert', d.mnt / 'app', '--to', at)


@test
def revert_depends_on_the_whole_subtree(t: Context) -> None:
    d = t.daemon()
    for script in ('echo x >app/b', 'rm app/sub/c', 'touch app/new', 'ln app/b l; echo x >>l'):
        refused(revert(t, d, 'printf 2 >app/a', planned=script), CONDITION_FAILED, 'meantime')
        eq((d.mnt / 'app/a').read_text(), '2')
        refused(revert(t, d, 'true', before=script), CONDITION_FAILED, 'meantime')
    for accident in ('printf 2 >app/a', 'mv app/a app/oops'):
        for script in ('echo x >app/b', 'chmod 600 app/b', 'touch app/new'):
            done = revert(t, d, accident, before=script)
            eq((done.returncode, done.stdout), (1, ''), done.stderr)
            finish = done.stderr.rpartition('finish it with: coterie ')[2]
            d.coterie(*finish.replace("'", '').split()[2:])  # without the relay's --run-dir
            eq(contents(d.mnt / 'app'), OLD)


@test
def revert_is_not_disturbed_by_what_it_does_not_depend_on(t: Context) -> None:
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.log')
    d.coterie('rule', 'add', 'locks', 'lock', '/app/lock', 'after=60s')
    harmless = ('echo x >>outside; echo x >>app/busy.log; mkdir app/lock; touch app/lock/owner; '
                'touch app/b app/tmp; rm app/tmp')
    for moment in ('planned', 'before'):
        succeeded(revert(t, d, 'printf 2 >app/a', **{moment: harmless}))
        eq(contents(d.mnt / 'app'), {**OLD, 'busy.log': 'x\n', 'lock/owner': ''})
    succeeded(revert(t, d, 'printf 2 >app/a', after='cd app; printf 3 | tee a b new'))
    eq(contents(d.mnt / 'app'), {**OLD, 'a': '3', 'b': '3', 'new': '3'})


@test
def revert_sees_writes_that_are_still_gathered(t: Context) -> None:
    d = t.daemon(options=['--gather-time=60s'])
    reset(t, d)
    at = now(d)
    # A writer of its own: a child that closed a copy of its descriptor would end the gathering.
    with subprocess.Popen(['dd', 'bs=4', 'status=none', f'of={d.mnt}/app/b', 'conv=notrunc'],
                          stdin=subprocess.PIPE, bufsize=0) as writer:
        writer.stdin.write(b'more')
        wait_until(lambda: (d.mnt / 'app/b').stat().st_size == 4, 100, 'the write')
        eq(now(d), at)
        d.coterie('revert', d.mnt / 'app', '--to', at)
    eq(contents(d.mnt / 'app'), OLD)


@test
def publish_depends_on_the_other_files_of_the_service(t: Context) -> None:
    s = Site(t)
    s.change(OLD)
    with s.runner():
        s.wait()
    write(s.target, {'a': '2'})
    for scripts in ({'before': 'echo x >app/b'}, {'planned': 'touch app/new'}):
        done = Relay(s.d, **scripts).coterie('service', 'publish', 'app', env=s.env)
        refused(done, CONDITION_FAILED, 'meantime')
        s.change(OLD)
    relay = Relay(s.d, planned='touch outside app/.b.swp')
    succeeded(relay.coterie('service', 'publish', 'app', env=s.env))
    eq(contents(s.app), {**NEW, '.b.swp': ''})


def fail_a_rollout(t: Context, script: str) -> Stage:
    """The script runs just before the transaction of the revert."""
    s = Stage(t)
    s.define('app', f'path = {s.app}\nreload = ! grep -r SICK {s.app}\nsettle = 100ms\n'
                    'on_failure = revert\n')
    with Relay(s.d, before=script).listening() as run_dir:
        s.env['COTERIE_RUN_DIR'] = str(run_dir)
        with s.runner():
            s.run('service', 'wait', 'app')
            (s.app / 'conf').write_text('SICK')
            wait_until(lambda: 'reverted' in s.said(), 100, 'the revert')
    return s


@test
def a_rollout_claims_no_revert_that_a_change_has_overtaken(t: Context) -> None:
    s = fail_a_rollout(t, 'printf mine >app/new')
    assert 'not reverted: only a part was taken back' in s.said(), s.said()
    eq(contents(s.app), {'conf': 'one\n', 'new': 'mine'})


@test
def a_rollout_reverts_beside_ignored_names(t: Context) -> None:
    s = fail_a_rollout(t, 'touch outside app/.conf.swp')
    assert 'reverted to' in s.said(), s.said()
    eq(contents(s.app), {'conf': 'one\n', '.conf.swp': ''})


@test
def a_daemon_that_gives_no_events_leads_to_the_same_results(t: Context) -> None:
    d = t.daemon()
    unknown = (b'events',)
    src = reset(t, d)
    succeeded(apply(Relay(d, before='touch app/new', unknown=unknown), src, '--delete'))
    assert_equal(d.mnt / 'app', src)
    for script, status in (('touch outside', 0), ('touch app/new', 1)):
        done = revert(t, d, 'echo 2 >app/a', before=script, unknown=unknown)
        eq((done.returncode, (d.mnt / 'app/a').read_text()), (status, '1'), done.stderr)


def count_calls(t: Context, d: Daemon, *words: str | Path) -> int:
    """Of those that take a path."""
    subprocess.run(['strace', '-qq', '-o', t.dir / 'calls', '-e', 'trace=%file', BIN / 'coterie',
                    '--run-dir', d.run_dir, *words], stdout=subprocess.DEVNULL, check=True)
    return len((t.dir / 'calls').read_text().splitlines())


@test(programs=['strace'])
def a_path_takes_as_many_calls_at_any_depth(t: Context) -> None:
    d = t.daemon()
    calls = []
    for name, way in (('flat', lambda n: f'{n}/'), ('deep', lambda n: 'd/' * (n + 1))):
        src, top = t.dir / name, d.mnt / name
        write(src, {f'{way(n)}{k}': 'x' for n in range(40) for k in range(3)})
        subprocess.run(['tar', '-C', src, '-cf', t.dir / 'all.tar', '.'], check=True)
        (top / 'loaded').mkdir(parents=True)
        load = count_calls(t, d, 'load', t.dir / 'all.tar', '--into', top / 'loaded')
        before = now(d)
        applied = count_calls(t, d, 'apply', src, '--to', top / 'app')
        eq(contents(top / 'app'), contents(top / 'loaded'))
        undone = count_calls(t, d, 'undo', top, '--from', before, '--to', now(d), '--yes')
        eq(os.listdir(top), ['loaded'])
        calls.append((load, applied, undone))
    for flat, deep in zip(*calls):
        at_most(deep, flat * 3 // 2, 'calls')


@test
def the_review_of_a_rule_asks_only_for_the_acls_that_exist(t: Context) -> None:
    d = t.daemon()
    write(d.mnt / 'app', {str(n): 'x' for n in range(100)})
    entries = [(1, 6, -1), (2, 0, 4243), (4, 4, -1), (16, 4, -1), (32, 4, -1)]  # keeps 4243 out
    os.setxattr(d.mnt / 'app/7', 'system.posix_acl_access',
                struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *e) for e in entries))
    with Meter(d) as meter:
        done = d.coterie('rule', 'add', 'open', 'mode', '/app', 'owner=4243', '--fix', check=False)
    eq((done.returncode, 'app/7' in done.stderr, '1 path' in done.stderr), (1, True, True),
       done.stderr)
    at_most(meter['fuse_getxattr'], 20, 'requests')

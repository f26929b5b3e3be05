"""`coterie show` gives what a file had, or refuses. The shared checks meet these cases only
by chance."""
import itertools
import json
import os
import random
import subprocess
from contextlib import contextmanager

import pauses
from daemon import BIN
from harness import eq, test
from history_queries import SEEDS, now, shown


def check_result(done, content):
    eq('damaged' in done.stderr, False, done.stderr)
    is_refused = done.returncode != 0 and 'did not exist at that time' not in done.stderr
    if not is_refused:
        eq(done.stdout or done.stderr, content, 'what the history says')


def check_answer(d, path, at, content):
    check_result(d.coterie('show', path, '--at', at, check=False), content)


@test
def a_position_that_the_tree_has_lost_gets_no_other_content(t):
    d = t.daemon(options=['--log-size', '1M'])
    path, log = d.mnt / 'file', d.db.with_name('tree.db-oplog')
    path.write_text('old')
    d.sync()
    flushed = log.read_bytes()
    path.write_text('lost')
    at = now(d)
    d.kill()
    log.write_bytes(flushed)  # as after a power cut
    d.start()
    eq(path.read_text(), 'old')
    (d.mnt / 'other').write_text('later')
    check_answer(d, path, at, 'lost')


@test
def the_end_of_an_epoch_is_known_without_versions_around_it(t):
    d = t.daemon(options=['--log-size', '1M'])
    d.coterie('set', 'history_exclude=*.log')
    path, log = d.mnt / 'file', d.db.with_name('tree.db-oplog')
    path.write_text('old')
    (d.mnt / 'busy.log').write_text('leaves no version')
    kept = now(d)
    d.sync()
    flushed = log.read_bytes()
    path.write_text('lost')
    lost = now(d)
    d.kill()
    log.write_bytes(flushed)
    d.start()
    for number in range(10):
        (d.mnt / 'busy.log').write_text(str(number))
    path.write_text('new')
    for end in None, d.kill, d.stop:  # in memory, from the log, from the database
        if end:
            end()
            d.start()
        eq(d.coterie('show', path, '--at', kept).stdout, 'old')
        refusal = d.coterie('show', path, '--at', lost, check=False).stderr
        eq(f'position {lost} does not exist' in refusal, True, refusal)


@test
def a_temporary_file_whose_save_was_pruned_is_not_denied(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')  # too few for thinning, which uses the clock
    temporary, path = d.mnt / 'tmp', d.mnt / 'file'
    for number in range(20):
        path.write_text(str(number))
    temporary.write_text('saved')
    at = now(d)
    temporary.rename(path)
    (d.mnt / 'directory').mkdir()
    temporary.write_text('a later use of the name, which has versions of its own')
    temporary.rename(d.mnt / 'directory/file')
    for number in range(50):
        path.write_text(str(number))
    d.sync(checkpoint=True)
    check_answer(d, temporary, at, 'saved')


@test
def a_name_is_denied_only_where_no_pruned_save_can_have_used_it(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')
    temporary, path = d.mnt / 'tmp', d.mnt / 'file'
    path.write_text('first')
    temporary.write_text('saved')
    in_use = now(d)
    temporary.rename(path)
    for number in range(10):
        path.write_text(str(number))
    free = now(d)
    path.write_text('last')
    d.sync(checkpoint=True)
    temporary.write_text('the name gets versions only after the pruning')
    check_answer(d, temporary, in_use, 'saved')
    refusal = d.coterie('show', temporary, '--at', free, check=False).stderr
    eq('did not exist at that time' in refusal, True, refusal)


@test
def a_name_that_was_freed_beside_a_busy_file_is_denied_until_a_save_uses_it(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')
    busy, names = d.mnt / 'busy', ['deleted', 'renamed', 'restored', 'reused', 'reused later']
    busy.touch()
    for name in names:
        (d.mnt / name).write_text('own')
        if name == 'renamed':
            (d.mnt / name).rename(d.mnt / 'elsewhere')
        else:
            (d.mnt / name).unlink()
    gone, used = now(d), {}
    save_often(d, busy, 2, d.mnt / 'tmp')
    (d.mnt / 'restored').write_text('again')
    for name in names[3:]:  # the earlier version is in memory, and then in the database
        used[name] = save_often(d, busy, 2, d.mnt / name)[0]
        d.sync(checkpoint=True)
    save_often(d, busy, 10, d.mnt / 'tmp')
    d.sync(checkpoint=True)
    for name in names[:3]:
        refusal = d.coterie('show', d.mnt / name, '--at', gone, check=False).stderr
        eq('did not exist at that time' in refusal, True, refusal)
    for name, (at, content) in used.items():
        check_answer(d, d.mnt / name, at, content)
        listed = json.loads(d.coterie('history', '--json', d.mnt / name).stdout)['versions']
        eq([version['change'] for version in listed], ['created', 'deleted'])


@test
def a_folded_save_does_not_hide_a_gap_of_its_temporary_name(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=5')
    temporary, elsewhere = d.mnt / 'tmp', d.mnt / 'directory/file'
    elsewhere.parent.mkdir()
    own, folded = [], []
    for number in range(30):
        temporary.write_text('has versions of its own')
        own.append(now(d))
        temporary.rename(elsewhere)
        path = d.mnt / f'file{number}'
        path.write_text('old')
        temporary.write_text('is folded')
        folded.append(now(d))
        temporary.rename(path)
    d.sync(checkpoint=True)
    for at in own:
        check_answer(d, temporary, at, 'has versions of its own')
    eq({shown(d, temporary, at) for at in folded}, {b'is folded'})


def save_often(d, path, count, through=None):
    """Returns the positions at which the written file had each content, and these contents."""
    facts = []
    for _ in range(count):
        content = f'after {now(d)}'
        (through or path).write_text(content)
        facts.append((now(d), content))
        if through:
            through.rename(path)
    return facts


@contextmanager
def question_under_way(t, d, path, at, content):
    """The daemon begins to answer `coterie show` before the block, and goes on after it."""
    def begin():
        return subprocess.Popen([BIN / 'coterie', '--run-dir', d.run_dir, 'show', path, '--at', at],
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    with pauses.paused(t.dir, d.log, 'history.view', begin) as command:
        yield
    output, errors = command.communicate()
    check_result(subprocess.CompletedProcess(command.args, command.returncode, output, errors),
                 content)


def ask_during_checkpoints(t, temporary_name):
    """Each checkpoint thins stored versions together with ones from before or after the
    question."""
    d = t.daemon(start=False)
    d.start(env={**os.environ, **pauses.environment(t.dir)})
    d.coterie('set', 'history_versions_max=8')
    for number, before, rounds in itertools.product((2, 9), (0, 30), (1, 12)):
        path = d.mnt / f'{number}-{before}-{rounds}' / 'file'
        path.parent.mkdir()
        path.touch()
        temporary = temporary_name and path.with_name(temporary_name)
        at, content = save_often(d, path, 12, temporary)[number]
        if not temporary:
            path.unlink()
        d.sync(checkpoint=True)
        save_often(d, path, before, temporary)
        with question_under_way(t, d, temporary or path, at, content):
            for _ in range(rounds):
                save_often(d, path, 24 // rounds, temporary)
                d.sync(checkpoint=True)


@test(tier='standard')
def a_checkpoint_that_thins_a_path_misleads_no_question_under_way(t):
    ask_during_checkpoints(t, None)


@test(tier='standard')
def a_checkpoint_that_thins_a_neighbor_denies_no_temporary_file(t):
    ask_during_checkpoints(t, 'tmp')


def use_temporary_name(rng, temporary, text):
    """One step of a program that saves files, or leaves its temporary file behind."""
    if not temporary.exists() or rng.random() < 0.2:
        temporary.write_text(text)
    elif rng.random() < 0.1:
        temporary.unlink()
    else:
        names = ['busy', 'directory/file', f'quiet{rng.randrange(8)}']
        temporary.rename(temporary.parent / rng.choice(names))


@test(timeout=900)
def model_a_temporary_name_gets_its_content_or_a_refusal(t):
    for seed in range(SEEDS):
        d, rng, facts = t.daemon(f'd{seed}'), random.Random(seed), []
        d.coterie('set', f'history_versions_max={rng.choice([3, 5, 8, 16])}')
        temporary = d.mnt / 'tmp'
        (d.mnt / 'directory').mkdir()
        for step in range(150):
            use_temporary_name(rng, temporary, f'step {step}')
            facts.append((now(d), temporary.read_text() if temporary.exists() else None))
            if rng.random() < 0.04:
                d.sync(checkpoint=True)
            elif rng.random() < 0.02:
                d.kill()
                d.start()
        for at, content in facts:
            done = d.coterie('show', temporary, '--at', at, check=False)
            if content is None:
                eq(done.returncode, 1, f'seed {seed}, at {at}')
            else:
                check_result(done, content)
        d.stop()

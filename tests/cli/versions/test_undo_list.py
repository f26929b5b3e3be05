"""On a terminal, `undo` numbers the recent changes, and takes back those that the answer names."""
import os
import random
import re
import signal

from harness import eq, group_options, test, volume
from logins import LOGIN
from undo_dialog import files, jobs, undo
from versions import state

group_options(__name__, labels=['asan-nightly'], long=True)

CTRL_C, CTRL_D = b'\x03', b'\x04'


def listed(said):
    """Number -> (author, paths), from a wide terminal."""
    rows = re.findall(r'(?m)^ +(\d+)  \d{4}-\d\d-\d\d \d\d:\d\d:\d\d  (.*?)  +(\S.*)',
                      said.split('\nRecent changes')[1].split(' numbers such as ')[0])
    return {int(number): (author, paths) for number, author, paths in rows}


@test
def the_edit_of_a_colleague_who_is_root_too_is_shown_and_stays(t):
    d = t.daemon()
    jobs(t.dir / 'new', 'echo new >a')
    jobs(d.mnt, 'mkdir conf.d; echo old >conf.d/a; echo allow >access', 'rm -r conf.d',
         'sed -i s/allow/deny/ access', f'cp -r {t.dir}/new conf.d')
    status, said = undo(d, d.mnt, '1-3', 'n')
    assert all(re.match(r'root on \S+.* with \w+$', by) for by, _ in listed(said).values()), said
    eq({n: (by.split()[-1], paths) for n, (by, paths) in listed(said).items() if n < 4},
       {1: ('cp', '/conf.d/ created'), 2: ('sed', '/access replaced: content'),
        3: ('rm', '/conf.d/ deleted')}, said)
    assert re.search(r'(?s)\nTo undo changes 1, 2 and 3:\n.*replace /access\n', said), said
    eq((status, files(d.mnt)), (1, {'conf.d/a': ['new'], 'access': ['deny']}))
    status, said = undo(d, d.mnt, '1,3', 'y')
    eq((status, files(d.mnt)), (0, {'conf.d/a': ['old'], 'access': ['deny']}), said)
    assert 'access' not in said.split('[y/N] ', 1)[1], said
    eq((undo(d, d.mnt, 'y')[0], files(d.mnt)), (0, {'conf.d/a': ['new'], 'access': ['deny']}))


@test
def the_list_has_up_to_ten_and_a_lone_change_has_none(t):
    d = t.daemon()
    jobs(d.mnt, *(f'touch {n}' for n in range(12)))
    said = undo(d, d.mnt, '11')[1]
    eq({n: paths for n, (_, paths) in listed(said).items()},
       {n: f'/{12 - n} created' for n in range(1, 11)}, said)
    assert 'older ones' in said and 'from 1 to 10' in said and 'this change?' not in said, said
    eq((undo(d, d.mnt, '2-10', 'y')[0], sorted(files(d.mnt))), (0, ['0', '1', '11']))
    position = d.coterie('changes', '-n', 1).stdout.split()[0]
    for path, options in ('0', ()), ('.', ('--change', position)):
        status, said = undo(d, d.mnt / path, '1', options=options)
        eq((status, 'Recent' in said, 'Undo this change? [y/N]' in said), (1, False, True), said)


@test
def a_failure_after_the_confirmation_has_a_message(t):
    d = t.daemon()
    top = d.mnt / 'top'

    def drop_the_history():
        for value in 'off', 'on':
            d.coterie('set', 'history=' + value, '--yes')
        return 'y'
    jobs(top, 'touch a b', 'rm a', 'rm b')
    status, said = undo(d, top, '2', drop_the_history)
    eq((status, 'coterie undo: ' in said.rpartition('[y/N]')[2]), (1, True), said)


@test
def a_change_in_the_way_is_named_by_its_number(t):
    d = t.daemon()
    for n, (mine, theirs) in enumerate((('sed -i s/1/2/ a', 'echo 3 >>a'), ('mv a x', 'mv x y'),
                                        ('rm a', 'echo 3 >a'), ('mkdir x', 'touch x/theirs'),
                                        ('echo 2 >a', 'chmod 600 a'), ('mv sub x', 'rm x/b'))):
        top = d.mnt / str(n)
        jobs(top, 'mkdir sub; echo 1 | tee a sub/b >c')
        before = state(top)
        jobs(top, mine, theirs, 'echo 2 >c')
        now = state(top)
        for answer in '3', '1,3':
            status, said = undo(d, top, answer)
            eq((status, re.findall(r'change (\d+) is in the way', said), state(top)),
               (1, ['2'], now), said)
            assert re.search(r'nothing was changed; .* revert .* --to .* --dry-run', said), said
        eq((undo(d, top, '1-3', 'y')[0], state(top)), (0, before))


@test
def changes_that_lose_nothing_are_not_in_the_way(t):
    d = t.daemon()
    for n, later in enumerate((('echo 3 >a', 'echo 2 >a'), ('touch x', 'echo 1 >a'))):
        top = d.mnt / str(n)
        jobs(top, 'echo 1 | tee a >b', 'sed -i s/1/2/ a b', *later)
        eq((undo(d, top, '3', 'y')[0], files(top)['a'], files(top)['b']), (0, ['1'], ['1']))


@test
def the_list_also_comes_if_the_last_change_is_refused(t):
    d = t.daemon()
    jobs(d.mnt, 'echo 1 >a', 'echo 2 >>a; setsid -w sh -c "echo theirs >>a"; chmod 600 a')
    now = state(d.mnt)
    for answer in 'y', '1':
        status, said = undo(d, d.mnt, answer)
        eq((status, 'change 2 is in the way' in said, state(d.mnt)), (1, True, now), said)
    eq((undo(d, d.mnt, '1-2', 'y')[0], files(d.mnt)), (0, {'a': ['1']}))


@test
def the_list_of_one_user_does_not_lose_the_work_of_others(t):
    d = t.daemon()
    jobs(d.mnt, *(f'{LOGIN}; echo 1 >{name}' for name in 'abc'), 'echo 2 >>a', 'touch x')
    status, said = undo(d, d.mnt, '3', options=('--user', 'nobody'))
    eq((status, len(listed(said)), 'not listed is in the way' in said), (1, 3, True), said)
    eq(undo(d, d.mnt, '1-2', 'y', options=('--user', 'nobody'))[0], 0)
    eq(files(d.mnt), {'a': ['1', '2'], 'x': []})


@test
def only_a_yes_changes_anything(t):
    d = t.daemon()
    jobs(d.mnt, 'touch a', 'touch b', 'touch c')
    now = state(d.mnt)
    for answers in (*([odd] for odd in ('', 'n', 'all', '0', '4', '23', '1-', CTRL_D)),
                    *([odd, 'n'] for odd in ('y 2', 'y two', 'yes all')),
                    ['y two', CTRL_D], ['2', 'yes all', 'n'], ['2', 'y 3', ''],
                    *(['2', odd] for odd in ('', 'n', '2', CTRL_D)), ['2' + ' ' * 99 + 'y']):
        status, said = undo(d, d.mnt, *answers)
        eq((status, 'nothing was changed' in said, state(d.mnt)), (1, True, now), said)
    for answers in [CTRL_C], ['2', CTRL_C]:
        eq((undo(d, d.mnt, *answers)[0], state(d.mnt)), (-signal.SIGINT, now))


@test
def a_change_during_a_question_is_kept_and_moves_no_number(t):
    d = t.daemon()
    for n, (meanwhile, at, status, left) in enumerate((
            ('touch new', 0, 0, 'b new'), ('touch new', 1, 0, 'b new'),
            ('echo 1 >a', 0, 5, 'a b'), ('echo 1 >a', 1, 5, 'a b'))):
        top, answers = d.mnt / str(n), ['2', 'y']
        jobs(top, 'touch a', 'touch b')
        answers[at] = lambda top=top, script=meanwhile, line=answers[at]: jobs(top, script) or line
        code, said = undo(d, top, *(answers if status == 0 else answers[:at + 1]))
        eq((code, sorted(files(top))), (status, left.split()), said)


@test
def names_cannot_forge_a_line_and_a_narrow_terminal_gets_all(t):
    d = t.daemon()
    jobs(d.mnt, r"touch $'a\n  2  forged' $'b\e[2J' $'c\xff\r'", 'touch {1..9}', 'mv 1 new')
    said = undo(d, d.mnt, '3', 'y')[1]
    eq((sorted(listed(said)), re.findall(r'[\x1b\r]|\n  2  forged', said)), ([1, 2, 3], []), said)
    eq((listed(said)[1][1], listed(said)[2][1][-10:]), ('/new renamed from /1', 'and 5 more'))
    assert r'created; "/b\x1b[2J" created' in listed(said)[3][1], said
    eq(len(files(d.mnt)), 9)
    lines = undo(d, d.mnt, 'n', columns=60)[1].split('Recent changes')[1].splitlines()
    paths = [line for line in lines if line.startswith('    ')]
    assert max(map(len, paths)) <= 60 and '    /new renamed from /1' in paths, lines


@test
def a_version_that_is_gone_is_not_passed_over(t):
    d = t.daemon()
    jobs(d.mnt, 'echo 1 | tee a b >c', 'sed -i s/1/2/ a b c', 'touch x', 'touch y')
    d.coterie('history', 'forget', d.mnt / 'b')
    now = state(d.mnt)
    status, said = undo(d, d.mnt, '1,3')
    eq((status, 'was pruned, forgotten' in said, state(d.mnt)), (1, True, now), said)
    eq(undo(d, d.mnt, '1,3', 'y', options=['--partial'])[0], 1)
    eq(files(d.mnt), {'a': ['1'], 'b': ['2'], 'c': ['1'], 'x': []})


@test
def a_directory_that_was_private_only_for_the_later_change_still_protects(t):
    d = t.daemon()
    jobs(d.mnt, 'touch a', 'mkdir -m 700 p; echo secret >p/x', 'rm p/x', 'chmod 755 p')
    status, said = undo(d, d.mnt, '2,4', 'y', 'n')
    eq((status, 'was more private' in said, files(d.mnt)), (1, True, {'a': []}), said)


def random_step(rng, top, n):
    """A command that changes something, and the names that it touches."""
    present = sorted(os.listdir(top))
    name, other = rng.choice(present), rng.choice([*present, f'new{n}'])
    if (top / name).is_dir():
        return rng.choice(((f'rm -r {name}', {name}), (f'mv {name} new{n}', {name, f'new{n}'})))
    steps = [(f'echo {n} >>{name}', {name}), (f'sed -i s/$/{n}/ {name}', {name}),
             (f'rm {name}', {name}), (f'chown {n + 1} {name}', {name}),
             (f'mkdir new{n}; echo {n} >new{n}/f', {f'new{n}'})]
    if other != name and not (top / other).is_dir():
        steps.append((f'mv {name} {other}', {name, other}))
    return rng.choice(steps)


@test
def the_result_is_as_if_the_chosen_commands_had_never_run(t):
    """For any choice after which no command that stays has touched the same name."""
    d, undone = t.daemon(), 0
    begin = 'mkdir d; for f in a b c e f g d/x; do echo $f >$f; done'
    jobs(t.dir / 'source', begin)
    for seed in range(volume(25, 150)):
        rng, top, model = random.Random(seed), d.mnt / str(seed), t.dir / f'model{seed}'
        d.coterie('apply', t.dir / 'source', '--to', top)
        chosen, touched, kept, is_free = set(rng.sample(range(1, 7), 3)), set(), [], True
        for number in range(6, 0, -1):
            command, names = random_step(rng, top, number)
            jobs(top, f'echo {number + 100} >/proc/self/loginuid; {command}')
            if number in chosen:
                touched |= names
            else:
                kept.append(command)
                is_free = is_free and not names & touched
        if not is_free:
            continue
        jobs(model, begin, *kept)
        model.chmod(top.stat().st_mode)
        confirmation = ['y'] if state(top) != state(model) else []  # they may cancel out
        status, said = undo(d, top, ','.join(map(str, chosen)), *confirmation)
        eq((status, state(top)), (0, state(model)), (seed, said))
        undone += 1
    assert undone >= 8, undone

"""The list of `undo` beside services that write regularly, or make a removed directory again."""
import os
import re

from harness import eq, group_options, test
from logins import LOGIN
from undo_dialog import files, jobs, undo
from versions import state

group_options(__name__, labels=['asan-nightly'])


def lines(said):
    """The numbers, the program and the first path of each line, newest first."""
    text = said.split('\nRecent changes')[1].split(' numbers such as ')[0]
    return re.findall(r'(?m)^ +([\d-]+) +\d{4}-\S+ \S+ .*? with (\S+) +(\S+)', text)[::-1]


def beats(count, *commands):
    return [command.format(n) for n in range(1, count + 1) for command in commands]


@test
def a_heartbeat_takes_one_line_and_y_takes_back_one_beat(t):
    d = t.daemon()
    jobs(d.mnt, 'echo precious >app.conf; echo 0 >status', f'{LOGIN}; rm app.conf',
         *beats(40, 'echo {} >status'))
    status, said = undo(d, d.mnt, '41', 'y')
    eq(lines(said), [('1-40', 'bash', '/status'), ('41', 'rm', '/app.conf'),
                     ('42', 'bash', '/app.conf')], said)
    assert '(last of 40 changes since ' in said, said
    eq((status, files(d.mnt)), (0, {'app.conf': ['precious'], 'status': ['40']}), said)
    for n, (answers, left) in enumerate(((['y'], 11), (['1', 'y'], 11), (['1-2', 'y'], 10),
                                         (['1-12', 'y'], 0))):
        jobs(d.mnt / str(n), 'echo 0 | tee status >/dev/null', *beats(12, 'echo {} >status'))
        status, said = undo(d, d.mnt / str(n), *answers)
        eq((status, files(d.mnt / str(n))), (0, {'status': [str(left)]}), said)
    eq(said.count('\n+12\n'), 2, said)  # one difference for the last beat, and one for all


@test
def a_heartbeat_beyond_the_limit_of_versions_takes_one_line(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=16')
    jobs(d.mnt, 'echo 1 | tee a >/dev/null', 'rm a', *beats(60, 'echo {} >tmp; mv tmp status'))
    d.coterie('sync', '--checkpoint')
    found = lines(undo(d, d.mnt, 'n')[1])
    eq([line[1:] for line in found], [('mv', '/status'), ('rm', '/a'), ('tee', '/a')])
    eq((undo(d, d.mnt, found[1][0], 'y')[0], files(d.mnt)), (0, {'a': ['1'], 'status': ['60']}))


@test
def heartbeats_that_take_turns_have_a_line_each(t):
    d = t.daemon()
    for n, (pair, shown) in enumerate((
            (('echo {} >a', 'echo {} >b'), [('bash', '/0/b'), ('bash', '/0/a')]),
            (('touch a', 'rm a'), [('rm', '/1/a'), ('touch', '/1/a')]))):
        top = d.mnt / str(n)
        jobs(top, 'echo 1 | tee conf >/dev/null', *beats(6, *pair), 'rm conf', *beats(6, *pair))
        status, said = undo(d, top, '25', 'y')
        eq(lines(said)[:3], [('1-12', *shown[0]), ('13-24', *shown[1]), ('25', 'rm', f'/{n}/conf')])
        eq((status, files(top)['conf']), (0, ['1']), said)


@test
def an_edit_between_the_beats_is_shown_in_its_place_and_is_not_lost(t):
    d = t.daemon()
    jobs(d.mnt, *beats(3, 'echo {} >>a'), f'{LOGIN}; echo theirs >>a', *beats(12, 'echo {} >>a'))
    now = state(d.mnt)
    for answer, named in ('1-12,14', 'change 13 is'), ('13', 'changes 1-12 are'):
        status, said = undo(d, d.mnt, answer)
        eq([line[0] for line in lines(said)], ['1-12', '13', '14-16'], said)
        eq((status, re.findall(r': (.*) in the way', said), state(d.mnt)), (1, [named], now), said)
    eq((undo(d, d.mnt, '1-12', 'y')[0], files(d.mnt)), (0, {'a': ['1', '2', '3', 'theirs']}))


@test
def occasional_changes_and_those_of_people_keep_their_order(t):
    d = t.daemon()
    jobs(d.mnt / 'few', 'echo 1 >a', 'echo 1 >b', 'echo 2 >a')
    jobs(d.mnt / 'people', *beats(3, LOGIN + '; echo {} >>a', 'echo {} >>a'))
    for name, count in ('few', 4), ('people', 7):
        said = undo(d, d.mnt / name, 'n')[1]
        eq([line[0] for line in lines(said)], [str(n) for n in range(1, count + 1)], said)


def remove_and_remake(top, remake, make='mkdir app'):
    jobs(top, f'{make}; mkdir app/sub; echo 1 | tee app/conf >app/sub/x', 'rm -r app', remake)


@test
def a_removed_directory_comes_back_into_one_that_was_made_again(t):
    d = t.daemon()
    for n, remake in enumerate(('mkdir app', 'mkdir -p app/sub', 'install -d -o 7 -m 700 app')):
        top = d.mnt / str(n)
        remove_and_remake(top, f'{remake}; echo alive >app/status')
        new = os.stat(top / 'app')

        def beat(top=top):
            jobs(top, 'echo 2 | tee app/status >app/later')
            return 'y'
        status, said = undo(d, top / 'app', '2', beat)
        eq((status, files(top / 'app')),
           (0, {'conf': ['1'], 'sub/x': ['1'], 'status': ['2'], 'later': ['2']}), said)
        eq(os.stat(top / 'app')[:2] + os.stat(top / 'app')[4:6], new[:2] + new[4:6])
        eq((said.count('was made again'), 'It had mode 0755, owner 0:0' in said), (1, n == 2), said)


@test
def the_removal_and_the_new_directory_can_be_undone_together(t):
    d = t.daemon()
    remove_and_remake(d.mnt, 'mkdir app; touch app/status', make='mkdir -m 750 app')
    eq((undo(d, d.mnt, '1-2', 'y')[0], sorted(files(d.mnt)), (d.mnt / 'app').stat().st_mode),
       (0, ['app/conf', 'app/sub/x'], 0o40750))


@test
def what_has_taken_a_removed_name_is_still_in_the_way(t):
    d = t.daemon()
    for n, remake in enumerate(('mkdir app; echo new >app/conf', 'echo new >app', 'ln -s other app',
                                'mkdir app; ln -s ../other app/sub', 'mv other app',
                                'mkdir app; mv other app/sub')):
        top = d.mnt / str(n)
        jobs(top, 'mkdir other; echo new | tee other/conf >other/x')
        remove_and_remake(top, remake)
        now = state(top)
        status, said = undo(d, top, '2')
        eq((status, 'change 1 is in the way' in said, state(top)), (1, True, now), said)


@test
def a_new_directory_that_is_less_private_gets_no_secrets(t):
    d = t.daemon()
    remove_and_remake(d.mnt, 'mkdir app; touch app/status', make='mkdir -m 700 app')
    status, said = undo(d, d.mnt, '2', 'y', 'n')
    eq((status, 'was more private' in said, list(files(d.mnt))), (1, True, ['app/status']), said)
    jobs(d.mnt, 'chmod 700 app')
    eq((undo(d, d.mnt, '3', 'y')[0], len(files(d.mnt))), (0, 3))


@test
def in_a_new_directory_only_the_lost_versions_of_old_files_matter(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')
    for name, status, left in ('pruned', 0, 3), ('forgotten', 1, 1):
        top = d.mnt / name
        remove_and_remake(top, 'mkdir app')
        jobs(top, *beats(30, 'echo {} >app/status'))
        if name == 'forgotten':
            d.coterie('history', 'forget', top / 'app/conf')
        d.coterie('sync', '--checkpoint')
        [number] = [line[0] for line in lines(undo(d, top, 'n')[1]) if line[1] == 'rm']
        code, said = undo(d, top, *[number, 'y'][:2 - status])
        eq((code, len(files(top)), 'was pruned, forgotten' in said),
           (status, left, status == 1), said)


@test
def options_choose_such_a_removal_too_but_not_in_a_script(t):
    d = t.daemon()
    for option in '--user', '--change':
        top = d.mnt / option[2:]
        jobs(top, 'mkdir app; echo 1 >app/conf', f'{LOGIN}; rm -r app', 'mkdir app; touch app/new')
        position = d.coterie('changes', top, '--user', 'nobody').stdout.split()[0]
        options = option, 'nobody' if option == '--user' else position
        done = d.coterie('undo', top, *options, '--yes', check=False)
        eq((done.returncode, 'has changed since' in done.stderr), (1, True), done.stderr)
        status, said = undo(d, top, 'y', options=options)
        eq((status, sorted(files(top))), (0, ['app/conf', 'app/new']), said)


@test
def y_and_1_get_the_same_verdict(t):
    d = t.daemon()
    theirs = 'setsid -w sh -c "echo {} >/proc/self/loginuid; {}"'.format
    for n, (scripts, options, status) in enumerate((
            ([f'echo 2 >a; {theirs(7, "chmod 600 a")}; {theirs(8, "chmod 644 a")}; chown 9 a'],
             (), 0),
            ([f'echo 2 >a; {theirs(7, "chmod 600 a")}; chown 9 a'], (), 1),
            ([f'{LOGIN}; touch b', f'{LOGIN}; echo 2 >a', 'chmod 600 a', 'chmod 644 a'],
             ('--user', 'nobody'), 0),
            ([f'{LOGIN}; touch b', f'{LOGIN}; echo 2 >a', 'chmod 600 a'],
             ('--user', 'nobody'), 1))):
        for answers in ['y'], ['1', 'y'][:2 - status]:
            top = d.mnt / f'{n}{answers[0]}'
            jobs(top, 'echo 1 | tee a >/dev/null', *scripts)
            code, said = undo(d, top, *answers, options=options)
            eq((code, files(top)['a']), (status, [str(1 + status)]), said)


@test
def an_unclear_answer_asks_again_and_the_plan_has_a_heading(t):
    d = t.daemon()
    jobs(d.mnt, 'touch a', 'touch b', 'touch c')
    for path, answers, left in (('.', ('y two', 'yes all', '2', 'y 1', 'yes'), ['a', 'c']),
                                ('a', ('yes all', 'y'), ['c'])):
        status, said = undo(d, d.mnt / path, *answers)
        eq((status, sorted(files(d.mnt))), (0, left), said)
        assert re.search(r'with touch\.\n\nTo undo this change:\ndelete  /', said), said
    assert 'To undo this' not in d.coterie('undo', d.mnt, '--dry-run').stdout

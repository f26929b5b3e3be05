"""`coterie undo` takes back what a person calls one change, made by the real programs."""
import json
import os
import random
import shlex
import shutil
import subprocess

from daemon import BIN
from harness import eq, group_options, test
from history_queries import now
from saving import WAYS, save
from terminals import Terminal
from versions import state, undo_last

group_options(__name__, tier='standard', labels=['asan-nightly'])

ENV = dict(os.environ, PATH=f'{BIN}:{os.environ["PATH"]}', GIT_CONFIG_GLOBAL='/dev/null',
           GIT_AUTHOR_NAME='a', GIT_AUTHOR_EMAIL='a@example.org', GIT_COMMITTER_NAME='a',
           GIT_COMMITTER_EMAIL='a@example.org')


def shell(d, script, own_job=False):
    """In the tree; $T is a directory outside it. `last PATH` prints the position of its change."""
    last = 'last() { coterie changes "$1" -n 1 | awk "NR == 1 { print \\$1 }"; }'
    return subprocess.run(['bash', '-ec', f'{last}; {script}'], cwd=d.mnt, check=True, text=True,
                          start_new_session=own_job,
                          env=dict(ENV, T=str(d.db.parent), COTERIE_RUN_DIR=str(d.run_dir)),
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE).stdout


def paste(said, after):
    line = next(line for line in said.splitlines() if after in line)
    subprocess.run(['bash', '-c', line[line.index(': coterie ') + 2:]], env=ENV, check=True,
                   stdin=subprocess.DEVNULL, capture_output=True)


def offered(d, path):
    said = d.coterie('revert', d.mnt / path, check=False).stderr
    return [shlex.split(line)[3:] for line in said.splitlines() if line.startswith('    coterie')]


def undoes(d, command, path, program):
    """The undo, its redo and the first command of revert's list each give the right tree."""
    before = state(d.mnt)
    shell(d, command)
    after, revert = state(d.mnt), offered(d, path)[0]
    assert after != before, command
    done = undo_last(d.coterie, d.mnt / path)
    assert f' with {program}' in done.stdout, (command, done.stdout)
    eq(state(d.mnt), before, (command, done.stdout))
    paste(done.stdout, 'To redo')
    eq(state(d.mnt), after, command)
    eq('inside a save' in d.coterie(*revert).stderr, False, command)
    eq(state(d.mnt), before, (command, revert))


def on_terminal(d, *words):
    """Returns the terminal once the command has asked, and what it has printed."""
    terminal = Terminal()
    terminal.start([BIN / 'coterie', '--run-dir', d.run_dir, *words])
    terminal.read_until(rb'\[y/N\]')
    return terminal, terminal.seen.decode()


def answer(asked, text):
    terminal, _ = asked
    with terminal:
        terminal.type(text)
        return terminal.process.wait(100)


@test
def one_save_of_each_program(t):
    d = t.daemon()
    for way in WAYS:
        for name in f'{way}-file/conf', f'{way}-directory':
            conf = d.mnt / name.split('/')[0] / 'conf'
            shell(d, f'mkdir {conf.parent}; echo other >{conf.parent}/other; echo a >{conf}')
            save(way, conf, 'b\n', t.dir)
            before = state(conf.parent)
            save(way, conf, 'a\n', t.dir)  # a value that it has had before
            undo_last(d.coterie, d.mnt / name)
            if name.endswith('conf'):
                eq(state(conf.parent)['conf'], before['conf'], name)
            else:
                eq(state(conf.parent), before, name)


@test
def one_command(t):
    d = t.daemon()
    shell(d, 'mkdir -p $T/v1/sub $T/v1/old; for i in $(seq 12); do echo 1 >$T/v1/f$i; done; '
             'echo 1 | tee $T/v1/sub/a >$T/v1/old/b; cp -r $T/v1 $T/v2; rm -r $T/v2/old $T/v2/f1; '
             'mkdir -p $T/v2/new/deep; seq 9 | tee $T/v2/new/deep/c $T/v2/f2 >$T/v2/f99; '
             'ln -s f2 $T/v2/link; chmod 600 $T/v2/f3; cp -r $T/v1 app; mkdir other')
    for command, path, program in (
            ('rm -r app', 'app', 'rm'),
            ('rm -r app', '.', 'rm'),
            ('rm app/f1; cp $T/v1/f1 app; sed -i s/1/2/ app/f1 app/f2 app/sub/a', None, None),
            ('sed -i s/1/3/ app/f3', 'app', 'sed'),
            ('rsync -a --delete $T/v2/ app', 'app', 'rsync'),
            ('rsync -a --delete-after --delay-updates $T/v2/ app', 'app', 'rsync'),
            ('rsync -a $T/v2/f99 app', 'app/f99', 'rsync'),
            ('rsync -a $T/v2/ app', None, None),
            ('rsync -a --delete $T/v1/ app', 'app', 'rsync'),
            ('tar -C $T/v1 -c . | tar -C other -x', 'other', 'tar'),
            ('cp -r $T/v2 copy', 'copy', 'cp'),
            ('chmod -R go-r app', 'app', 'chmod'),
            ('rm app/f4', None, None),
            ('rm app/f5', 'app', 'rm'),
            ('echo x | coterie put app/put', None, None),
            ('coterie apply $T/v1 --to app --delete --expose', 'app', 'coterie'),
            ('mv app oops', 'oops', 'mv'),
            ('mv app oops', 'app', 'mv'),
            ('mv app oops', 'oops/sub/a', 'mv'),
            ('mv app/f2 other/f2', 'other/f2', 'mv'),
            ('mv app/f2 app/f3', 'app/f3', 'mv')):
        if path:
            undoes(d, command, path, program)
        else:
            shell(d, command)


@test
def tar_with_placeholders(t):
    """For a symlink that leads upwards, tar first makes an empty file."""
    d = t.daemon()
    shell(d, 'mkdir -p $T/t/en t; echo v1 >$T/t/a; ln -s ../a $T/t/en/a; cp -a $T/t/. t; '
             'echo v2 >$T/t/a; tar -C $T/t -cf $T/t.tar .')
    undoes(d, 'tar -C t -xf $T/t.tar', 't', 'tar')
    before = state(d.mnt)
    shell(d, 'tar -C t -xf $T/t.tar; tar -C t -xf $T/t.tar; '
             'coterie undo t --yes --change $(last t); mkdir new')
    eq({name: entry for name, entry in state(d.mnt).items() if name != 'new'}, before)
    undoes(d, 'tar -C new -xf $T/t.tar', 'new', 'tar')
    shell(d, 'ln -sf /elsewhere $T/t/en/a; ln -s ../a $T/t/en/b; tar -C $T/t -cf $T/t.tar .')
    undoes(d, 'tar -C t -xf $T/t.tar', 't', 'tar')


@test
def a_placeholder_that_holds_the_target(t):
    d = t.daemon()
    shell(d, 'mkdir t; echo 1 >t/a; ln -s a t/link')
    code = (f'import os; os.unlink("t/link"); {write("t/link", "b")}; {write("t/a", "2")}; '
            'os.unlink("t/link"); os.symlink("b", "t/link")')
    undoes(d, shlex.join(['python3', '-c', code]), 't', 'python')


@test
def rsync_with_backups(t):
    d = t.daemon()
    shell(d, 'mkdir -p bk $T/src/sub; echo 1 | tee bk/a >bk/b; '
             'echo 22 | tee $T/src/a >$T/src/sub/n')
    undoes(d, 'rsync -ab --delete $T/src/ bk/', 'bk', 'rsync')
    shell(d, 'rm -r $T/src/sub')
    for options in '--delete', '--delete-after --suffix=.old', '--delete --backup-dir=../kept':
        undoes(d, f'rsync -ab {options} $T/src/ bk/', '.', 'rsync')
    shell(d, 'mv bk/b bk/b.off')
    undoes(d, 'mv $T/src/a bk/c', 'bk', 'mv')


@test
def says_that_a_command_may_have_done_more(t):
    d = t.daemon()
    shell(d, 'mkdir x y z $T/src; echo 1 | tee x/old z/a >$T/src/new')
    for path, command, unsure in (('x', 'rsync -ab --delete $T/src/ x', True),
                                  ('y', 'echo 1 >y/a; echo 1 >y/b; echo 2 >y/a', True),
                                  ('z', 'sed -i s/1/2/ z/a; sed -i s/2/3/ z/a', False)):
        said = shell(d, f'{command}; coterie undo {path} --yes --change $(last {path})')
        eq('the end of a larger change' in said, unsure, said)


@test
def a_redo_keeps_later_work(t):
    d = t.daemon()
    shell(d, 'mkdir app; echo 1 | tee app/a app/b >app/c; sed -i s/1/2/ app/a app/c')
    said = undo_last(d.coterie, d.mnt / 'app').stdout
    shell(d, 'echo theirs | tee app/b >app/new')
    for _ in range(2):
        paste(said, 'To redo')
        eq(shell(d, 'cat app/*').split(), ['2', 'theirs', '2', 'theirs'])


@test
def a_redo_refuses_to_overwrite_later_work(t):
    d = t.daemon()
    for n, (mine, theirs) in enumerate((('rm -r sub', 'echo 3 >sub/new'),
                                        ('rm -r sub', 'echo 3 | coterie put sub/a'),
                                        ('mv sub other', 'chmod 600 sub/a'),
                                        ('sed -i s/1/2/ sub/a', 'rm sub/a'),
                                        ('sed -i s/1/2/ sub/a', 'mv sub other'))):
        shell(d, f'mkdir -p {n}/sub; echo 1 >{n}/sub/a')
        said = shell(d, f'cd {n}; {mine}; coterie undo . --yes', own_job=True)
        shell(d, f'cd {n}; {theirs}')
        before = state(d.mnt)
        done = d.coterie(*shlex.split(said.split('To redo: coterie ')[1]), check=False)
        eq((done.returncode, 'also changed' in done.stderr, state(d.mnt)), (1, True, before), done)


@test
def a_range_needs_two_positions_of_the_past(t):
    d = t.daemon()
    shell(d, 'mkdir app; echo 1 >app/a')
    for words in ('--to 1.1', '--from 1.1', '--from 1.2 --to 1.1', '--from today --to 1.2',
                  '--from 1.1 --to 1.999'):
        done = d.coterie('undo', d.mnt / 'app', '--yes', *words.split(), check=False)
        eq((done.returncode in (1, 2), shell(d, 'cat app/a')), (True, '1\n'), done)


@test
def an_undone_rename_warns_only_with_reason(t):
    d = t.daemon()
    shell(d, 'mkdir x y; echo A >x/a; echo B >y/b')
    for target, lines in ('x/b', 0), ('y/b', 1):  # the second takes two steps
        shell(d, f'mv x/a {target}')
        done = undo_last(d.coterie, d.mnt / target)
        eq((len(done.stderr.splitlines()), 'command below' in done.stdout), (lines, False), done)
    alternating(d, (0, 'os.rename("x/a", "x/c")'), (1, write('theirs', '1')),
                (0, 'os.rename("y/b", "y/c")'))
    assert 'changes to other paths' in undo_last(d.coterie, d.mnt).stderr


@test
def commands_that_only_look_like_one(t):
    d = t.daemon()
    shell(d, 'mkdir $T/from app; echo 1 | tee $T/from/a app/gone >app/a; '
             'rsync -rc --delete $T/from/ app; echo A >a; echo B >b; sleep 2.1')
    undoes(d, 'echo 2 >$T/from/a; rsync -rc $T/from/ app', 'app', 'rsync')
    for path in '.', 'b', 'a':
        before = state(d.mnt)
        shell(d, 'mv a b')
        if path == '.':
            d.coterie(*offered(d, path)[0])
        else:
            undo_last(d.coterie, d.mnt / path)
        eq(state(d.mnt), before, path)
        shell(d, 'rm a; echo A >a; sleep 1.1')
    shell(d, 'echo 3 >b.tmp; mv b.tmp b; coterie undo b --yes', own_job=True)
    eq((sorted(os.listdir(d.mnt)), shell(d, 'cat b')), (['a', 'app', 'b'], 'B\n'))


@test
def a_young_file_is_no_temporary_one(t):
    """One that has waited under its own name comes back there, whoever moves it over another."""
    d = t.daemon()
    python = 'python3 -c "import os; %s; os.rename(\'a\', \'b\')"'
    cases = (('true', 'mv -b a b', 'mv'),
             ('echo more >>a', 'mv a b', 'mv'),
             ('touch a', 'mv a b', 'mv'),
             ('true', python % 'pass', 'python'),
             ('true', python % "os.rename('b', 'b.old')", 'python'),
             ('true', python % "os.remove('b')", 'python'))
    shell(d, f'for n in {{1..{len(cases)}}}; do mkdir $n; echo A >$n/a; echo B >$n/b; done; '
             'sleep 1.1')
    for n, (first, command, program) in enumerate(cases, 1):
        shell(d, f'cd {n}; {first}')
        undoes(d, f'cd {n}; {command}', str(n), program)
        for path in d.mnt / str(n), d.mnt / str(n) / 'a':
            rows = json.loads(d.coterie('history', path, '--json').stdout)['versions']
            eq(next(row['program'] for row in rows if row['path'].endswith('/a')), 'bash', command)


@test
def a_second_undo_takes_the_first_back(t):
    d = t.daemon()
    shell(d, 'mkdir x y; echo A >x/a; echo B >y/b')
    before = state(d.mnt)
    shell(d, 'mv x/a y/b')
    after = state(d.mnt)
    for path, wanted in ('y/b', before), ('x/a', after), ('x', before), ('y', after):
        undo_last(d.coterie, d.mnt / path)
        eq(state(d.mnt), wanted, path)


@test
def git_pull(t):
    d = t.daemon()
    shell(d, 'git init -q $T/origin; cd $T/origin; echo 1 | tee a b >c; git add .; '
             'git commit -qm 1; cd -; git clone -q $T/origin app')
    for n, (local, pull) in enumerate((('true', '--ff-only'),
                                       ('echo mine >>c; git commit -qam mine', '--rebase'),
                                       ('true', '--no-rebase --no-edit'))):
        shell(d, f'cd $T/origin; echo 1 >>a; git rm -qf --ignore-unmatch b; mkdir d{n}; '
                 f'echo 1 >d{n}/e; git add .; git commit -qm 2; cd {d.mnt}/app; {local}')
        look = 'cd app; git rev-parse HEAD; git status --short; git fsck --no-dangling; grep -r . *'
        before = shell(d, look)
        said = shell(d, f'cd app; git pull -q {pull}; touch a; git status; '
                        f'(cd ..; {look}) >$T/after; coterie undo . --yes', own_job=True)
        assert shell(d, 'cat $T/after') != before
        eq(shell(d, look), before, (pull, said))
        shell(d, f'cd app; git pull -q {pull}')


@test
def a_package_upgrade(t):
    d = t.daemon()
    dpkg = f'dpkg --force-all --log=/dev/null --admindir=$T/dpkg --instdir={d.mnt} -i '
    for v in 1, 2:
        shell(d, f'mkdir -p $T/dpkg $T/p{v}/DEBIAN $T/p{v}/app; cd $T/p{v}; touch ../dpkg/status; '
                 f'echo {v} | tee app/conf app/plain >app/only{v}; echo 1 >app/same; '
                 'printf "/app/conf\\n/app/same\\n" >DEBIAN/conffiles; '
                 f'printf "Package: p\\nVersion: {v}\\nArchitecture: all\\nMaintainer: a\\n'
                 f'Description: a\\n" >DEBIAN/control; dpkg-deb -Znone -b . ../p{v}.deb')
    shell(d, dpkg + '$T/p1.deb')
    undoes(d, dpkg + '$T/p2.deb', 'app', 'dpkg')


@test
def an_editors_session(t):
    d = t.daemon()
    shell(d, 'mkdir app; echo 1 >app/conf')
    vim = 'vim.tiny -u NONE -i NONE -N -es -c "set backupskip= updatecount=1" -c "e app/conf" '
    shell(d, vim + '-c s/1/2/ -c preserve -c w -c s/2/3/ -c w -c preserve -c q')
    shell(d, vim + '-c preserve -c w -c q')  # this changes nothing
    assert '.conf.swp' not in d.coterie('history', d.mnt / 'app').stdout
    undo_last(d.coterie, d.mnt / 'app')
    eq((os.listdir(d.mnt / 'app'), (d.mnt / 'app/conf').read_text()), (['conf'], '2\n'))
    shell(d, 'echo left >app/conf~')
    undoes(d, 'rm -r app', 'app', 'rm')


@test
def a_process_that_goes_on(t):
    d = t.daemon()
    shell(d, 'mkdir app; echo 1 >app/a; echo 1 >app/b; echo 2 >app/a; echo 1 >app/a')
    undo_last(d.coterie, d.mnt / 'app')
    eq(shell(d, 'cat app/a app/b'), '2\n1\n')
    shell(d, 'echo 1 >h; ln h app/h; echo 2 >>h; coterie undo . --yes --change $(last .); '
             'test "$(cat h)" = 1; rm h')
    shell(d, 'echo 3 >app/a; sleep 1.1; echo 3 >app/b')
    undo_last(d.coterie, d.mnt / 'app')
    eq(shell(d, 'cat app/a app/b'), '3\n1\n')
    for text in '456':  # the temporary file is elsewhere, so it has rows of its own
        (d.mnt / 'next').write_text(text)
        os.rename(d.mnt / 'next', d.mnt / 'app/a')
    for path, text in ('.', '5'), ('.', '6'):
        undo_last(d.coterie, d.mnt / path)
        eq((os.listdir(d.mnt), (d.mnt / 'app/a').read_text()), (['app'], text))
    shutil.copytree(d.mnt / 'app', d.mnt / 'copy')
    before = state(d.mnt)
    shutil.rmtree(d.mnt / 'copy')
    undo_last(d.coterie, d.mnt / 'copy')
    eq(state(d.mnt), before)


@test
def two_writers_at_once(t):
    d = t.daemon()
    shell(d, 'for s in a b; do mkdir -p $T/$s/$s; for i in $(seq 150); do echo 1 >$T/$s/$s$i; '
             'done; echo 1 >$T/$s/$s/f; done; mkdir app')
    for copy in 'rsync -r $T/%s/ app', 'cp -r $T/%s/. app':
        shell(d, f'rm -rf app/*; {copy % "a"} & {copy % "b"}; wait')
        undo_last(d.coterie, d.mnt / 'app')
        left = os.listdir(d.mnt / 'app')
        eq((len(left), len({name[0] for name in left})), (151, 1), copy)


def alternating(d, *steps):
    """Steps (0 or 1, Python code) of two processes, in that order."""
    writers = [subprocess.Popen(['python3', '-c', 'import os, sys\nfor line in sys.stdin:\n'
                                 ' exec(line); print(flush=True)'], cwd=d.mnt, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE) for _ in range(2)]
    for who, code in steps:
        print(code, file=writers[who].stdin, flush=True)
        eq(writers[who].stdout.readline(), '\n', code)
    for w in writers:
        w.communicate()


def write(name, text):
    return f'f = open({name!r}, "w"); f.write({text!r}); f.close()'


@test
def the_other_writer_keeps_its_changes(t):
    d = t.daemon()
    for seed in range(8):
        rng, top = random.Random(seed), f's{seed}'
        shell(d, f'mkdir {top}; cd {top}; echo 1 | tee {{0,1}}-{{0..5}}')
        steps = [(who, rng.choice((write(name, '2'), f'os.unlink({name!r})',
                                   f'os.rename({name!r}, {name + "x"!r})',
                                   f'os.chmod({name!r}, 0o600)')))
                 for who in (0, 1) for name in (f'{top}/{who}-{i}' for i in range(6))]
        rng.shuffle(steps)
        before, last = state(d.mnt / top), str(steps[-1][0])
        alternating(d, (0, f'os.mkdir("{top}/0-d")'), (1, f'os.mkdir("{top}/1-d")'), *steps)
        wanted = {name: entry for name, entry in state(d.mnt / top).items() if name[:1] != last}
        wanted |= {name: entry for name, entry in before.items() if name[:1] == last}
        undo_last(d.coterie, d.mnt / top)
        eq(state(d.mnt / top), wanted, seed)


@test
def refuses_to_take_another_writers_change_along(t):
    d = t.daemon()
    for top, theirs in ('x', 'x/a'), ('y', 'y/new/b'):
        shell(d, f'mkdir {top}')
        empty = state(d.mnt)
        alternating(d, (0, f'os.mkdir("{top}/new")'), (0, write(f'{top}/a', '1')),
                    (1, write(theirs, '2')), (0, write(f'{top}/c', '1')))
        before = state(d.mnt)
        done = undo_last(d.coterie, d.mnt / top, check=False)
        eq((done.returncode, state(d.mnt)), (1, before), done)
        assert f'{d.mnt / theirs} was also changed by' in done.stderr, done.stderr
        paste(done.stderr, 'cannot be undone alone')
        eq(state(d.mnt), empty)


@test
def asks_first(t):
    d = t.daemon()
    conf = d.mnt / "app/it's"
    shell(d, 'mkdir app; echo 1 >"app/it\'s"; sed -i s/1/2/ app/it*')
    for words, status in ((), 2), (('--dry-run',), 0):
        done = d.coterie('undo', conf, *words, check=False)
        eq((done.returncode, '--yes' in done.stderr), (status, status == 2))
        eq(conf.read_text(), '2\n')
        assert 'with sed' in done.stdout and "replace /app/it's" in done.stdout, done.stdout
    eq(json.loads(d.coterie('undo', conf, '--dry-run', '--json').stdout)['changed'], True)
    asked = on_terminal(d, 'undo', conf)
    assert 'with sed' in asked[1] and "replace /app/it's" in asked[1], asked[1]
    eq((answer(asked, b'\n'), conf.read_text()), (1, '2\n'))

    asked = on_terminal(d, 'undo', conf.parent)
    shell(d, 'echo 1 >app/beside')
    eq((answer(asked, b'y\n'), shell(d, 'cat app/*')), (0, '1\n1\n'))
    asked = on_terminal(d, 'undo', conf)
    conf.write_text('meanwhile')
    eq((answer(asked, b'y\n'), conf.read_text()), (5, 'meanwhile'))


@test
def says_what_it_cannot_know(t):
    d = t.daemon()
    shell(d, 'mkdir app; echo 1 >app/a; ln -s a app/link; echo 2 >app/link')

    def refused(path, status, words, options=()):
        before = state(d.mnt)
        done = d.coterie('undo', d.mnt / path, *options, check=False)
        eq((done.returncode, words in done.stderr, state(d.mnt)), (status, True, before), done)
    refused('app/link', 2, f'give {d.mnt}/app/a')
    refused('app/link', 2, f'give {d.mnt}/app/a', ['--yes'])
    shell(d, 'mkdir old; mv old new; echo 1 >new/later')
    refused('old', 1, 'new/later was also changed')
    refused('none', 1, 'does not exist')
    shell(d, 'echo secret | tee app/key; coterie history forget app/key')
    refused('app', 1, 'pruned, forgotten')
    refused('app/key', 1, 'nothing to undo')
    shell(d, 'mkdir two; echo 1 | tee two/a >two/b; sed -i s/1/2/ two/*; '
             'coterie history forget two/a')
    assert 'it is not undone' in undo_last(d.coterie, d.mnt / 'two').stdout
    d.coterie('rule', 'add', 'private', 'mode', '/two/b', 'file=0600', '--fix')
    done = undo_last(d.coterie, d.mnt / 'two/b', check=False)
    eq((done.returncode, 'a path rule' in done.stderr), (1, True), done)


@test
def a_position_inside_a_save_is_named(t):
    d = t.daemon()
    for way in WAYS.keys() - {'loop'}:  # which is a redirect with many more steps
        conf = d.mnt / way / 'conf'
        shell(d, f'mkdir {way}; echo old >{conf}')
        begin, old = now(d), state(conf.parent)
        save(way, conf, 'new\nlines\n', t.dir)
        new, (epoch, end) = state(conf.parent), now(d).split('.')
        for seq in range(int(begin.split('.')[1]), int(end) + 1):
            for path in conf, conf.parent:
                before = state(d.mnt)
                done = d.coterie('revert', path, '--to', f'{epoch}.{seq}', check=False)
                if done.returncode != 0:
                    eq(state(d.mnt), before, done)
                    paste(done.stderr, 'to go on anyway')
                else:
                    assert state(conf.parent).get('conf') in (old['conf'], new['conf']), (way, seq)
                if 'inside a save' in done.stderr:
                    assert seq < int(end), (way, done.stderr)
                    paste(done.stderr, 'inside a save')
                    eq(state(conf.parent)['conf'], old['conf'], (way, seq, done.stderr))
                else:
                    eq(done.returncode, 0, done)
                    assert not [n for n in os.listdir(conf.parent) if n.startswith('sed')], seq
    shell(d, 'echo old >f')
    shell(d, 'echo new >$T/new; install $T/new f')
    epoch, end = now(d).split('.')
    asked = on_terminal(d, 'revert', d.mnt / 'f', '--to', f'{epoch}.{int(end) - 1}')
    eq((answer(asked, b'n\n'), 'inside a save' in asked[1], shell(d, 'cat f')), (1, True, 'new\n'))


def interrupt_undo(d, step):
    """Kills an undo of three renames before that step. Returns its goal and its output."""
    shell(d, 'mkdir -p app/old; echo 1 >app/a; echo 2 >app/b; echo 3 >app/c')
    before = state(d.mnt)
    shell(d, 'mv app/a app/b app/c app/old')
    return before, shell(d, f'! strace -qq -o /dev/null -e inject=renameat2:signal=KILL:when={step}'
                            f' coterie --run-dir {d.run_dir} undo "$PWD/app" --yes '
                            '--change $(last app) 2>&1')


@test(programs=['strace'])
def repeating_an_interrupted_undo_is_refused(t):
    """It would take back the steps that were made, and report that as success."""
    d = t.daemon()
    before, first = interrupt_undo(d, 2)
    half = state(d.mnt)
    eq(len(os.listdir(d.mnt / 'app/old')), 2)
    for _ in range(2):
        again = undo_last(d.coterie, d.mnt / 'app', check=False)
        eq((again.returncode, state(d.mnt)), (1, half))
        assert 'is unfinished' in again.stderr, again.stderr
    paste(first, 'finish it with')
    eq(state(d.mnt), before)
    undo_last(d.coterie, d.mnt / 'app')
    eq(state(d.mnt), half)


@test(programs=['strace'])
def an_undo_that_made_no_step_can_be_repeated(t):
    d = t.daemon()
    before, _ = interrupt_undo(d, 1)
    undo_last(d.coterie, d.mnt / 'app')
    eq(state(d.mnt), before)


@test(programs=['strace'])
def finishing_an_undo_keeps_later_work(t):
    """After some steps, a name is vacant or holds a file that is not restored yet."""
    d = t.daemon()
    for step in 1, 2, 3:
        top = d.mnt / str(step)
        shell(d, f'mkdir {top}; cd {top}; for f in a b c; do echo $f >$f; done')
        before = state(top)
        alternating(d, (0, f'os.chdir("{top}"); os.rename("c", "d"); os.rename("b", "c"); '
                           'os.rename("a", "b"); os.chmod("b", 0o600)'))
        said = shell(d, f'! strace -qq -o /dev/null -e inject=renameat2:signal=KILL:when={step} '
                        f'coterie --run-dir {d.run_dir} undo {top} --yes --change $(last {top}) '
                        f'2>&1; echo 1 >{top}/new')
        before['new'] = state(top)['new']
        paste(said, 'finish it with')
        eq(state(top), before, said)

"""No command lets other users at a path without consent, and harmless calls need none."""
import os
import random
import shlex
import stat
import subprocess
import time
from pathlib import Path

from daemon import BIN, wait_until
from harness import at_least, eq, group_options, test
from history_queries import now
from machine import run
from path_records import DIRECTORY, item, paths, save
from repositories import Repository
from syscalls import as_user
from terminals import Terminal
from transactions import snapshot

group_options(__name__, labels=['asan-nightly'])


def sh(where, script):
    """In a session of its own, so that it is one change for `undo`."""
    where.mkdir(parents=True, exist_ok=True)
    run('setsid', '-w', 'sh', '-ec', f'umask 022; cd {where}; {script}')


def argv(d, *words):
    return [str(word) for word in (BIN / 'coterie', '--run-dir', d.run_dir, *words)]


def attempt(d, *words, data=b''):
    done = subprocess.run(argv(d, *words), input=data, capture_output=True, timeout=100)
    return done.returncode, done.stderr.decode()


def expect(d, harm, *words, data=b'', dry_run=False):
    """Without a harm, the command is silent. Else it changes nothing, and the command that it
    prints goes on."""
    if not harm:
        eq(attempt(d, *words, data=data), (0, ''), words)
        return
    before = snapshot(d.mnt, times=True)
    if dry_run:
        status, said = attempt(d, *words, '--dry-run')
        eq((status, harm in said, 'or --expose' in said), (0, True, True), said)
    status, said = attempt(d, *words, data=data)
    eq((status, harm in said), (1, True), said)
    eq(snapshot(d.mnt, times=True), before)
    printed = shlex.split(said.split('to go on anyway: coterie ')[1])
    assert '--expose' in printed[-2:], printed
    subprocess.run([BIN / 'coterie', *printed], input=data, capture_output=True, check=True)
    assert snapshot(d.mnt, times=True) != before, words


# What the source has, what the tree has instead, and the harm of copying one over the other.
START = 'mkdir d; echo text | tee f >d/f'
CASES = (
    (':', ':', None),
    ('echo new | tee g >f; mkdir -m 777 e', ':', None),
    ('chmod +x f', ':', None),
    ('chmod -R go= .', ':', None),
    ('chgrp 7 f', ':', None),
    (':', 'chown 7 f d', None),
    (':', 'chmod 700 ..; chmod 700 d; chmod 600 f', None),
    ('chmod 700 d', 'chmod 700 d; chmod 600 d/f', None),
    ('chmod 600 f; chmod 711 d', 'chmod 600 f; chmod 751 d', None),
    ('ln -sf d/f f', 'chmod 600 f', None),
    ('chmod 640 f; setfacl -m u:7:r f', 'chmod 640 f; setfacl -m u:7:rw,u:8:r f', None),
    (':', 'chmod 600 f', 'its mode would change from 0600 to 0644'),
    ('echo new >f', 'chmod 600 f', 'other users could read'),
    (':', 'chmod 700 d; echo key >d/key', 'other users could enter'),
    (':', 'chmod 700 .', 'other users could enter'),
    (':', 'chmod 711 d', 'other users could list'),
    ('chmod 666 f', ':', 'other users could write to'),
    ('chmod 775 d; chgrp 7 d', ':', 'members of group lp could write to'),
    ('chmod 640 f; chgrp 7 f', 'chmod 640 f; chgrp 8 f', 'members of group lp could read'),
    ('chmod 640 f; setfacl -m u:4711:r f', 'chmod 640 f', 'user 4711 could read'),
    (':', 'setfacl -m u:4711:- f', 'its ACL would change'),
    ('chmod 640 f; chgrp 8 f', 'chgrp 8 f; setfacl -m g::-,u:7:r,o::- f',
     'members of group mail could read'),
    ('chmod 660 f', 'chmod 600 f', None),
    ('chown 4711 f', ':', 'user 4711 would own'),
    ('chmod 4755 f', ':', 'could take on another id'),
)


def prepare(top, source, tree):
    sh(top / 'app', f'{START}; {source}')
    return lambda: sh(top / 'app', f'rm -rf ./*; chmod 755 .; {START}; {tree}')


@test(programs=['setfacl'])
def an_exact_copy_and_a_restore_decide_alike(t):
    d = t.daemon()
    repo = Repository(t.dir / 'repo', d)
    resets = [prepare(d.mnt / str(n), source, tree) for n, (source, tree, _) in enumerate(CASES)]
    repo.backup()
    run('cp', '-a', d.mnt, t.dir / 'copy')
    for n, (reset, (_, _, harm)) in enumerate(zip(resets, CASES, strict=True)):
        app = f'{n}/app'
        exact = 'apply', t.dir / 'copy' / app, '--to', d.mnt / app, '--delete', '--times'
        reset()
        expect(d, harm, *exact, dry_run=True)
        expect(d, None, *exact)
        reset()
        if 'ln -s' not in CASES[n][0]:
            expect(d, harm, 'repo', 'restore', repo.path, 'latest', '/' + app, '--to', d.mnt,
                   '--overwrite', dry_run=True)


def abilities(top):
    """What some users can really do. They are in every set of the groups that the test uses."""
    names = [top, top / 'd', top / 'f', top / 'd/f']

    def try_all():
        return [f'{i} {want}' for i, path in enumerate(names)
                for want in ((4, 3, 1) if i < 2 else (4, 2)) if os.access(path, want)]
    people = [(4711, ()), (4712, ()), (4713, ()), (4713, (8,)), (4713, (7,)), (4713, (8, 7))]
    return {(person, ability) for person in people
            for ability in as_user(person[0], try_all, groups=person[1])}


def random_pairs(t, d, count):
    """Yields a source and a directory of the tree, whose rights differ a little."""
    rng = random.Random(1)

    def change():
        name = rng.choice(('.', 'd', 'f', 'd/f'))
        bits = rng.choice(('-', 'r', 'rx', 'x', 'rwx'))
        return rng.choice((f'chmod o={bits} {name}', f'chmod g={bits} {name}', f'chgrp 7 {name}',
                           f'setfacl -m u:4711:{bits} {name}', f'setfacl -m g:7:{bits} {name}',
                           f'chmod go= {name}')).replace('=- ', '= ')
    for n in range(count):
        common = '; '.join((START, 'chgrp -R 8 .', *(change() for _ in range(3))))
        source, target = t.dir / str(n), d.mnt / str(n)
        sh(source, f'{common}; {change()}')
        sh(target, f'{common}; {change()}')
        yield source, target


@test(programs=['setfacl'])
def an_exact_copy_is_refused_exactly_if_the_kernel_lets_somebody_do_more(t):
    d, refusals = t.daemon(), 0
    for source, target in random_pairs(t, d, 60):
        before = abilities(target)
        exact = 'apply', source, '--to', target, '--delete', '--times'
        status, said = attempt(d, *exact)
        d.coterie(*exact, '--expose')
        eq(status, int(bool(abilities(target) - before)), (source, said))
        refusals += status
    at_least(min(refusals, 60 - refusals), 10, 'cases of each kind')


@test(programs=['setfacl'])
def a_deployment_changes_nothing_about_who_may_use_a_path(t):
    d, refusals, tar = t.daemon(), 0, t.dir / 'in.tar'
    t.dir.chmod(0o755)
    for n, (source, target) in enumerate(random_pairs(t, d, 60)):
        sh(source, 'echo new | tee f >d/f')
        run('tar', '--acls', '-C', t.dir, '-cf', tar, source.name)
        words = [('apply', source, '--to', target), ('load', tar, '--merge')][n % 2]
        before, allowed = abilities(target), abilities(source)
        loses = any(ability[-1] in '41' for _, ability in before - allowed)
        status, said = attempt(d, *words)
        eq((status, '--restrict' in said), (int(loses), loses), (source, said))
        if loses:
            d.coterie(*words, '--keep-rights')
        eq((abilities(target), (target / 'd/f').read_text()), (before, 'new\n'), source)
        refusals += status
    at_least(min(refusals, 60 - refusals), 10, 'cases of each kind')


@test
def owner_names_the_new_owner_but_no_wider_mode(t):
    d, source = t.daemon(), t.dir / 'source'
    sh(source, 'echo text >f; chmod 640 f; chown -R 4711:4711 .')
    sh(d.mnt / 'app', 'echo old >f; chmod 640 f')
    apply = 'apply', source, '--to', d.mnt / 'app'
    for options, owner in ((), (0, 0)), (('--owner', ':7'), (0, 7)), (('--owner', '7:8'), (7, 8)):
        expect(d, None, *apply, *options)
        eq(snapshot(d.mnt)['app/f'][:3], (0o100640, *owner))
    expect(d, None, 'apply', source, '--to', d.mnt / 'new')
    (source / 'f').chmod(0o644)
    expect(d, None, *apply, '--owner', '7:8')
    eq(snapshot(d.mnt)['app/f'][:3], (0o100640, 7, 8))
    expect(d, 'other users could read', *apply, '--owner', '7:7')


@test
def a_kept_program_runs_only_with_the_id_that_its_author_has(t):
    d, source = t.daemon(), t.dir / 'source'
    for n, (owner, options, mode) in enumerate(((0, (), 0o4755), (4711, (), 0o755),
                                                (0, ('--owner', '7'), 0o755))):
        sh(source, f'echo {n} >f; chown {owner} f; chmod 755 f')
        sh(d.mnt / str(n), 'echo old >f; chmod 4755 f')
        expect(d, None, 'apply', source, '--to', d.mnt / str(n), *options)
        eq(stat.S_IMODE((d.mnt / f'{n}/f').stat().st_mode), mode)


@test
def a_terminal_is_asked(t):
    d, source = t.daemon(), t.dir / 'source'
    sh(source, 'echo text >f')
    sh(d.mnt, 'echo text >f; chmod 600 f')
    for answer, status, mode in ('n', 1, 0o600), ('y', 0, 0o644):
        with Terminal() as terminal:
            process = terminal.start(argv(d, 'apply', source, '--delete', '--times'))
            terminal.read_until(rb'could read.*\n.*\n.*\[y/N\] ')
            terminal.type(answer + '\n')
            eq((process.wait(), stat.S_IMODE((d.mnt / 'f').stat().st_mode)), (status, mode))


@test
def files_do_not_leave_a_private_origin(t):
    d, keys, tar = t.daemon(), t.dir / 'keys', t.dir / 'keys.tar'
    repo = Repository(t.dir / 'repo', d)
    sh(keys, 'echo secret >key; chmod 700 .')
    sh(d.mnt, 'mkdir -m 700 closed; mkdir open closed/inner; echo secret >closed/key; '
              'touch open/f closed/inner/f')
    repo.backup()
    run('tar', '-C', keys, '-cf', tar, '.')
    expect(d, None, 'apply', keys, '--to', d.mnt / 'copy')
    expect(d, None, 'load', tar, '--merge', '--into', d.mnt / 'closed/inner')
    expect(d, 'more private in the archive', 'load', tar, '--merge', '--into', d.mnt / 'open')
    expect(d, 'more private in the source', 'apply', keys, dry_run=True)
    expect(d, None, 'apply', keys)
    restore = 'repo', 'restore', repo.path, 'latest', '/closed/key', '--to', d.mnt
    sh(d.mnt, 'rm closed/key')
    expect(d, None, *restore)
    sh(d.mnt, 'rm closed/key; chmod 755 closed')
    expect(d, 'closed was more private in the backup', *restore, dry_run=True)
    sh(keys, 'echo other >key; chmod 600 key')
    run('tar', '-C', keys, '-cf', tar, '.')
    expect(d, None, 'load', tar, '--merge', '--into', d.mnt / 'open', '--restrict')


@test
def an_empty_target_takes_a_backup_with_its_modes(t):
    d, tar = t.daemon(), t.dir / 'all.tar'
    repo = Repository(t.dir / 'repo', d)
    for n, mode in enumerate((0o750, 0o775)):
        sh(d.mnt, f'rm -rf ./*; {START}; chown -R 7:7 .; chmod {mode:o} .')
        wanted = snapshot(d.mnt)
        repo.backup()
        d.coterie('dump', f'{tar}{n}')
        sh(d.mnt, 'rm -r d f; chown 0:0 .; chmod 755 .')
        expect(d, None, 'load', f'{tar}{n}', '--merge')
        eq(snapshot(d.mnt), wanted)
        sh(d.mnt, 'rm -r d f; chown 0:0 .; chmod 755 .')
        expect(d, None, 'repo', 'restore', repo.path, 'latest', '--to', d.mnt)
        eq(stat.S_IMODE(d.mnt.stat().st_mode), mode & 0o755)


@test
def a_large_pipe_is_refused_before_its_first_transaction(t):
    d, source = t.daemon(), t.dir / 'source'
    sh(source, 'seq 5000 | xargs touch; echo text >z; chmod 600 z')
    d.coterie('rule', 'add', 'open', 'mode', '/z', 'file=0644')
    data = subprocess.check_output(['tar', '--sort=name', '-C', source, '-cz', '.'])
    expect(d, 'other users could read', 'load', '--merge', data=data)


@test
def an_interrupted_load_is_finished_without_consent(t):
    d, source = t.daemon(), t.dir / 'source'
    sh(source, 'mkdir -p d/e; head -c 900000 /dev/zero | tee d/e/f >d/e/g; chown 7 d')
    data = subprocess.check_output(['tar', '--sort=name', '-C', source, '-c', '.'])
    with subprocess.Popen(argv(d, 'load'), stdin=subprocess.PIPE) as load:
        load.stdin.write(data[:1500000])
        load.stdin.flush()
        wait_until((d.mnt / 'd/e/g').exists, 30, 'the second file')
        load.kill()
    expect(d, None, 'load', '--merge', data=data)
    eq(snapshot(d.mnt), snapshot(source))


@test(programs=['setfacl'])
def rules_and_default_acls_count_as_they_will_act(t):
    d, source, tar = t.daemon(), t.dir / 'source', t.dir / 'in.tar'
    sh(source, 'mkdir -p ruled team; echo text | tee ruled/f >team/f; chmod 640 team/f')
    run('tar', '-C', source, '-cf', tar, 'ruled', 'team')
    d.coterie('rule', 'add', 'closed', 'mode', '/ruled', 'dir=0700', 'file=0600', 'quiet=yes')
    for _ in range(2):
        expect(d, None, 'load', tar, '--merge')
    sh(d.mnt, 'setfacl -dm g:7:rx,g::- team; rm team/f')
    expect(d, 'members of group lp could read', 'load', tar, '--merge')
    expect(d, None, 'load', tar, '--merge', '--keep-rights')


@test
def undo_reopens_only_what_was_open(t):
    d = t.daemon()
    for n, (change, later, harm) in enumerate((
            ('chmod 600 d/f', ':', None), ('chmod -R go= d', ':', None),
            ('chown -R 0 d', ':', None),
            ('chmod 700 d', ':', None), ('chmod 700 d', 'umask 077; echo key >d/key', None),
            ('chmod 700 d', 'echo key >d/key', 'd/key: only a directory protects it now'),
            ('chmod 700 d', 'echo key >>d/e/f', 'd/e/f: only a directory protects it now'),
            ('chmod 700 d', 'mv ../private/key d', 'd/key'))):
        top = d.mnt / str(n)
        sh(d.mnt, 'mkdir -pm 700 private; echo key >private/key')
        sh(top, 'mkdir -p d/e; echo text | tee d/f >d/e/f; chown -R 7 d')
        then = now(d)
        sh(top, change)
        position = now(d)
        sh(top, later)
        status, said = attempt(d, 'undo', top, '--change', position, '--yes', '--dry-run')
        eq((status, '--expose' in said), (0, bool(harm)), said)
        if harm:
            expect(d, harm, 'undo', top, '--change', position, '--yes')
        else:
            d.coterie('undo', top, '--change', position, '--yes')
        sh(top, 'chmod 700 d; echo later | tee d/new >d/f')
        d.coterie('revert', top, '--to', then)


@test
def a_revert_does_not_reopen_what_has_no_history(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.key')
    sh(d.mnt, START)
    then = now(d)
    sh(d.mnt, 'chmod 700 d; echo secret >d/site.key')
    status, said = attempt(d, 'revert', d.mnt / 'd', '--to', then, '--yes')
    eq((status, 'other users could read' in said, (d.mnt / 'd').stat().st_mode), (1, True, 0o40700))


@test
def conflicts_apply_keeps_its_records_until_it_may_go_on(t):
    d = t.daemon()
    sh(d.mnt, 'mkdir -m 700 closed; mkdir open; echo new | tee f key >closed/f; chmod 600 key')
    save(d, item('/closed', mode=DIRECTORY), item('/closed/f', b'old'), item('/f', b'old'),
         item('/gone', mode=stat.S_IFDIR | 0o700), item('/gone/key', b'secret'),
         item('/key', b'old'), item('/open', mode=stat.S_IFDIR | 0o700),
         item('/open/key', b'secret'))
    for path in '/f', '/closed/f', '/gone/key':
        expect(d, None, 'conflicts', 'apply', path)
    left = paths(d)
    eq((attempt(d, 'conflicts', 'apply', '/key', '/open')[0], paths(d)), (1, left))
    expect(d, 'from 0600 to 0644', 'conflicts', 'apply', '/key')
    expect(d, 'other users could enter', 'conflicts', 'apply', '/closed')
    expect(d, 'more private on the discarded side', 'conflicts', 'apply', '/open/key')


@test
def deleting_from_the_whole_tree_needs_consent(t):
    d, source = t.daemon(), t.dir / 'source'
    sh(source, START)
    expect(d, None, 'apply', source, '--delete')
    for way in ['--yes'], ['--to', d.mnt]:
        sh(d.mnt, 'touch other')
        assert 'would delete 1 path' in d.coterie('apply', source, '--delete', '--dry-run').stderr
        status, said = attempt(d, 'apply', source, '--delete', '--expose')
        eq((status, said.endswith(' --yes\n'), (d.mnt / 'other').exists()), (1, True, True), said)
        expect(d, None, 'apply', source, '--delete', *way)
        eq(snapshot(d.mnt), snapshot(source))


@test
def deletions_that_nobody_has_asked_for_need_consent(t):
    d, source = t.daemon(), t.dir / 'source'
    sh(source, 'echo text >certs')
    sh(d.mnt, 'mkdir -p app/certs app/keys; echo key | tee app/certs/key >app/keys/key')
    before = snapshot(d.mnt)
    for status, text, words in (
            (1, 'replaces a directory', (d.mnt / 'app',)),
            (1, 'whole tree', (f'{d.mnt}/', '--delete')),
            (2, 'top of DIR', ('/app', '--delete', '--exclude', '/app/keys'))):
        got, said = attempt(d, 'apply', source, '--to', *words)
        eq((got, text in said, snapshot(d.mnt)), (status, True, before), said)
    expect(d, None, 'apply', source, '--to', d.mnt / 'app', '--yes')
    eq((d.mnt / 'app/certs').read_text(), 'text\n')


@test
def the_group_of_root_is_no_stranger(t):
    """`git archive` gives its files the mode 0664."""
    d, source = t.daemon(), t.dir / 'source'
    sh(d.mnt, 'mkdir app; echo old >app/f')
    sh(source, 'echo new >f; chmod -R g+w .')
    exact = 'apply', source, '--to', d.mnt / 'app', '--delete', '--times'
    expect(d, None, *exact)
    sh(source, 'chgrp 4711 f')
    expect(d, 'could write', *exact)


@test
def a_question_stays_on_the_screen_and_can_be_interrupted(t):
    d = t.daemon()
    sh(d.mnt, 'echo text >f')
    repository = Repository(t.dir / 'repo', d)
    repository.backup()
    sh(d.mnt, 'chmod 600 f')
    with Terminal() as terminal:
        process = terminal.start(argv(d, 'repo', 'restore', repository.path, 'latest', '/f',
                                      '--to', d.mnt, '--overwrite'))
        terminal.read_until(rb'\[y/N\] ')
        time.sleep(1.5)  # a progress line would have appeared by now
        Path(terminal.name).write_bytes(b'\0')  # marks the end of what was shown meanwhile
        terminal.read_until(b'\0')
        eq(terminal.seen.split(b'[y/N] ')[1], b'\0')
        process.terminate()
        terminal.read_to_end()
    assert process.wait() != 0
    eq(stat.S_IMODE((d.mnt / 'f').stat().st_mode), 0o600)


@test
def a_read_only_mount_stops_every_command(t):
    d, source, view = t.daemon(), t.dir / 'source', t.dir / 'view'
    view.mkdir()
    sh(source, 'mkdir app; echo applied | tee f >app/f')
    run('tar', '-C', source, '-cf', t.dir / 'in.tar', 'f')
    sh(d.mnt / 'app', 'echo first >f')
    then = now(d)
    sh(d.mnt / 'app', 'echo second >f')
    last = now(d)
    save(d, item('/app/f', b'saved'))

    def within(mounts, *words):
        done = subprocess.run(['unshare', '--mount', 'sh', '-ec', f'{mounts}; exec "$@"', 'sh',
                               *argv(d, *words)], input='new', capture_output=True, text=True,
                              env={**os.environ, 'VISUAL': 'echo edited >'}, timeout=100)
        return done.returncode, 'Read-only file system' in done.stderr
    before = snapshot(d.mnt)
    for at in d.mnt / 'app', view:
        bind = f'mount --bind -o ro {d.mnt}/app {at}'
        tried = [('apply', source, '--to', at), ('undo', at / 'f', '--yes', '--change', last),
                 ('revert', at, '--to', then), ('revert', at / 'f', '--to', then, '--no-follow')]
        if at != view:
            tried += [('apply', source), ('revert', d.mnt, '--to', then)]
        for words in tried:
            eq(within(bind, *words, '--dry-run'), (0, False), words)
        for words in (*tried, ('put', at / 'f'), ('put', at / 'new'), ('edit', at / 'f'),
                      ('history', 'forget', at / 'f'), ('conflicts', 'apply', at / 'f'),
                      ('load', t.dir / 'in.tar', '--merge', '--into', at)):
            eq((within(bind, *words), snapshot(d.mnt)), ((1, True), before), words)
    strict = f'mount --bind {d.mnt}/app {view}; mount -o remount,bind,ro {d.mnt}'
    eq(within(strict, 'conflicts', 'apply', '--all'), (1, True))
    for words in (('put', view / 'f'), ('apply', source, '--to', view),
                  ('revert', view, '--to', then)):
        eq(within(strict, *words), (0, False), words)
    eq(Path(d.mnt, 'app/f').read_text(), 'first\n')


@test(programs=['strace'])
def apply_reads_the_rights_of_a_file_once(t):
    d, source, calls = t.daemon(), t.dir / 'source', t.dir / 'calls'
    for text in 'created', 'replaced':
        sh(source, f'echo {text} | tee page1 page2 >page3')
        subprocess.run(['strace', '-e', 'trace=lgetxattr', '-o', calls,
                        *argv(d, 'apply', source, '--to', d.mnt / 'app')], check=True,
                       env={**os.environ, 'ASAN_OPTIONS': 'detect_leaks=0'}, capture_output=True)
        eq([line for line in calls.read_text().splitlines() if '/page' in line], [], text)

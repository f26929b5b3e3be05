"""A version is a save, however a program makes it, and its content lasts as long as it does."""
import hashlib
import json
import os
import random
import signal
import sqlite3
import subprocess

from daemon import BIN
from harness import eq, group_options, test
from history_queries import SEEDS, history, now, replace, shown
from machine import need_root
from saving import WAYS, changed_lines, save
from terminals import Terminal
from test_history_limits import GOLDEN
from versions import changes, listing, refused, state
from workload import Generator, carry_out

group_options(__name__, labels=['asan-nightly'], long=True)

KIB = 1 << 10


def shell(d, script):
    subprocess.run(['bash', '-ec', script], cwd=d.mnt, check=True)


def versions(d, path):
    return listing(history(d, path))['versions']


def stored_versions(d):
    """Bytes in the rows of versions, and the number of indexed contents."""
    d.stop()
    eq(d.check().returncode, 0)
    with sqlite3.connect(d.db) as db:
        found = [db.execute(query).fetchone()[0] for query in (
            'SELECT total(length(data)) FROM history_versions',
            'SELECT count(*) FROM history_contents')]
    db.close()
    d.start()
    return found


@test
def one_save_is_one_version(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=2')
    before, rest = {}, 'z\n' * 69
    for way in WAYS:
        path = d.mnt / (way + '.conf')
        shell(d, '(echo first; yes z | head -69) >' + path.name)
        eq([v['change'] for v in versions(d, path)], ['created'], way)
        before[way] = now(d)
        for word in ('second', 'third'):
            save(way, path, word + '\n' + rest, t.dir)
    for where in ('memory', 'the log', 'the database'):
        for way in WAYS:
            path, what = d.mnt / (way + '.conf'), (way, where)
            found = versions(d, path)
            eq(['content' in v['changed'] for v in found], [True, True], what)
            eq(changed_lines(d, path), ['-second', '+third'], what)
            eq([shown(d, path, at).decode() for at in (before[way], found[1]['before'])],
               ['first\n' + rest, 'second\n' + rest], what)
        if where == 'memory':
            d.kill()
            d.start()
        else:
            d.sync(checkpoint=True)


@test
def separate_commands_are_separate_versions(t):
    d = t.daemon()
    shell(d, 'echo a >f; echo b >f; echo c >>f; echo d >>f; chmod 600 f; rm f; cp /dev/null f')
    shell(d, 'echo e >f; : >f; echo g >f; truncate -s 9 f; :')
    eq([(v['change'], v['changed']) for v in versions(d, d.mnt / 'f')],
       [('created', [])] + [('changed', ['content'])] * 3 +
       [('changed', ['mode']), ('deleted', []), ('created', [])] +
       [('changed', ['content'])] * 4)


@test
def a_descriptor_may_pass_between_root_and_a_user(t):
    need_root()
    d = t.daemon()
    shell(d, 'echo old >f; { setpriv --reuid 5 echo a; env echo b; setpriv --reuid 6 echo c; } >f')
    eq(len(versions(d, d.mnt / 'f')), 2)
    eq(changed_lines(d, d.mnt / 'f'), ['-old', '+a', '+b', '+c'])
    shell(d, '{ setpriv --reuid 5 echo d; setpriv --reuid 6 echo e; } >f')
    eq([v['uid'] for v in versions(d, d.mnt / 'f')[2:]], [5, 6])


@test
def a_diff_ends_quietly_if_its_reader_leaves(t):
    d = t.daemon()
    shell(d, 'seq 100000 >f')
    done = subprocess.run(['bash', '-c', 'set -o pipefail; "$@" | head -5', 'bash', BIN / 'coterie',
                           '--run-dir', d.run_dir, 'diff', d.mnt / 'f'], capture_output=True)
    eq((done.returncode, done.stderr), (128 + signal.SIGPIPE, b''))


@test
def a_long_save_keeps_its_beginning_and_its_end(t):
    d = t.daemon()
    path, seen = d.mnt / 'hosts', []
    path.write_text('good\n')
    good = now(d)
    with open(path, 'wb', buffering=0) as f:
        for i in range(300):
            f.write(b'%d\n' % i)
            os.close(os.dup(f.fileno()))  # as each program of a loop does
            if i in (100, 140, 290):
                seen.append((now(d), path.read_bytes()))
            if i == 20:
                d.coterie('set', 'history_versions_max=3')  # which divides the save
            if i in (120, 270):
                d.sync(checkpoint=True)
    d.sync(checkpoint=True)
    eq([v['change'] for v in versions(d, path)], ['created', 'changed', 'changed'])
    eq(changed_lines(d, path), ['+%d' % i for i in range(21, 300)])
    for at, _ in seen[:2]:
        refused(d.coterie('show', path, '--at', at, check=False), 1, 'pruned')
    eq(shown(d, path, seen[2][0]), seen[2][1])
    d.coterie('revert', path, '--to', good)
    eq(path.read_text(), 'good\n')


@test
def excluded_names_lose_no_content_of_others(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*~,/trash')
    shell(d, 'mkdir trash dir; for f in vim edited linked dir/f late; do echo "old $f" >$f; done')
    (d.mnt / 'large').write_bytes(os.urandom(100 * KIB))
    good, wanted = now(d), state(d.mnt)
    save('vim', d.mnt / 'vim', 'new\n', t.dir)
    shell(d, 'mv edited e~; mv large l~; ln linked h~; rm linked; mv dir trash; mv late late.bak')
    d.coterie('restart')
    d.coterie('set', 'history_exclude=*~,/trash,*.bak')
    shell(d, 'echo x | dd of=e~ conv=notrunc status=none; echo y >e~; rm -r ./*~ trash/* late.bak')
    for _ in ('in memory', 'in the database'):
        for name in ('vim', 'edited', 'linked', 'dir/f', 'late'):
            eq(shown(d, d.mnt / name, good), b'old %s\n' % name.encode())
        d.sync(checkpoint=True)
    d.coterie('revert', d.mnt, '--to', good)
    eq(state(d.mnt), wanted)

    stored = stored_versions(d)
    shell(d, 'for i in 1 2 3; do echo $i >own~; done; rm own~')
    eq(stored_versions(d), stored, 'what was only ever excluded is not stored')


@test
def a_content_outlives_the_versions_of_its_last_name(t):
    for every in (1, 100):
        d = t.daemon('d%d' % every)
        d.coterie('set', 'history_versions_max=2')
        r = random.Random(1)
        wanted = {'f%d' % i: r.randbytes(r.choice([20, 20 * KIB])) for i in range(8)}
        for name, content in wanted.items():
            (d.mnt / name).write_bytes(content)
        good = now(d)
        for i, name in enumerate(wanted):
            if i % 2:
                os.link(d.mnt / name, d.mnt / 'link')
                (d.mnt / name).unlink()
                name = 'link'
            (d.mnt / name).rename(d.mnt / 'trash')
            for offset in range(3):
                with open(d.mnt / 'trash', 'r+b') as f:
                    os.pwrite(f.fileno(), b'x', offset)
            if i % every == 0:
                d.sync(checkpoint=True)
        for i in range(3):
            replace(d.mnt / 'trash', b'')
        stored_versions(d)
        eq({name: shown(d, d.mnt / name, good) for name in wanted} == wanted, True)
        eq({path for path, _ in changes(history(d))}, {'/' + n for n in (*wanted, 'trash')})

        for name in (*wanted, 'link'):
            (d.mnt / name).touch()
            for mode in (0o600, 0o640, 0o644):
                subprocess.run(['chmod', '%o' % mode, d.mnt / name], check=True)
        eq(stored_versions(d)[1], 0, 'contents that no version needs')


@test
def a_version_goes_when_the_size_limit_takes_its_content(t):
    d = t.daemon()
    d.coterie('set', 'history_bytes_max=300K', 'history_exclude=trash')
    wanted = {d.mnt / str(i): os.urandom(100 * KIB) for i in range(6)}
    for path, content in wanted.items():
        path.write_bytes(content)
    for path in wanted:
        path.rename(d.mnt / 'trash')
    (d.mnt / 'trash').unlink()
    d.sync(checkpoint=True)
    left = [v for v in versions(d, d.mnt) if v['change'] == 'renamed to']
    eq(len(left), 2)
    for v in left:
        path = d.mnt / v['path'][1:]
        eq(shown(d, path, v['before']) == wanted[path], True)


@test(timeout=3000)
def model_every_listed_version_has_its_content(t):
    """With few versions per path and an excluded name, contents often outlive their own."""
    for seed in range(SEEDS):
        d = t.daemon('d%d' % seed)
        d.coterie('set', 'history_versions_max=%d' % (1 + seed % 3), 'history_exclude=f0,e1')
        r, generator = random.Random(seed), Generator(seed)
        generator.kinds += ['rename', 'link'] * 4
        for i in range(300):
            carry_out(d.mnt, generator.next())
            if r.random() < 0.02 * (seed % 4):
                d.sync(checkpoint=True)
        stored_versions(d)
        for v in (v for v in versions(d, d.mnt) if v['change'] != 'created'):
            done = subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'show', '--no-follow',
                                   d.mnt / v['path'][1:], '--at', v['before']], capture_output=True)
            said = done.stderr.decode()
            eq(done.returncode == 0 or 'did not exist' in said or ' was a ' in said, True,
               'seed %d, %s: %s' % (seed, v, said))
        d.coterie('history', 'forget', d.mnt, '--all')
        eq(stored_versions(d), [0, 0])
        d.stop()


@test
def forget_removes_a_content_under_every_name(t):
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.tmp')
    r = random.Random(2)
    scripts = {'backup': 'mv backup backup~; at backup~; rm backup~',
               'excluded': 'mv excluded a.tmp; rm a.tmp',
               'arrived': 'at first; echo clean >first; mv first arrived',
               'linked': 'ln linked other; at other; rm linked; echo clean >other',
               'onto': 'mv onto kept; at kept; echo more >>kept; rm kept',
               'new': 'mv new conf; at conf; rm conf'}
    secrets = {name: r.randbytes(200) for name in scripts}
    shell(d, 'echo unrelated >kept; echo x >conf')
    unrelated, places = now(d), []
    for name, script in scripts.items():
        (d.mnt / ('first' if name == 'arrived' else name)).write_bytes(secrets[name])
        for step in script.split('; '):
            if step.startswith('at '):
                places.append((d.mnt / step[3:], now(d)))
            else:
                shell(d, step)
    d.sync(checkpoint=True)

    def found():
        stored = d.db.read_bytes()
        return [name for name, secret in secrets.items() if secret[50:90] in stored]
    eq(found(), list(secrets))
    for i, name in enumerate(scripts):
        d.coterie('history', 'forget', d.mnt / name)
        eq(found(), list(secrets)[i + 1:])
    for path, at in places:
        refused(d.coterie('show', path, '--at', at, check=False), 1, 'forgotten')
    eq(shown(d, d.mnt / 'kept', unrelated), b'unrelated\n')
    stored_versions(d)


@test
def forget_follows_a_rename_that_was_pruned(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')
    shell(d, 'echo unrelated >onto.bak')
    unrelated, places = now(d), []
    for name, after in (('removed', 'rm $f.bak'), ('onto', 'echo clean >$f.bak'),
                        ('moved', 'chmod 600 $f.bak; mv $f.bak far; rm far')):
        shell(d, 'f=%s; echo SECRET >$f; sed -i.bak s/SECRET/x/ $f' % name)
        places.append((name, now(d)))
        shell(d, 'f=%s; %s; for i in 1 2 3 4 5; do echo $i >$f; done' % (name, after))
    clean = now(d)
    shell(d, 'echo later >onto.bak')
    d.sync(checkpoint=True)
    for name, at in places:
        backup = d.mnt / (name + '.bak')
        eq(shown(d, backup, at), b'SECRET\n')
        for _ in range(2):  # the second finds nothing more
            d.coterie('history', 'forget', d.mnt / name)
            refused(d.coterie('show', backup, '--at', at, check=False), 1, 'forgotten')
    eq([shown(d, d.mnt / 'onto.bak', at) for at in (unrelated, clean)],
       [b'unrelated\n', b'clean\n'])
    stored_versions(d)


@test
def forget_empties_a_backup_name_that_was_pruned_too(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=3')
    for name, after in (('kept', ':'), ('removed', 'rm $f.bak')):
        shell(d, 'f=%s; echo SECRET >$f; for i in 1 2 3 4 5 6; do sed -i.bak s/$/x/ $f; %s; done; '
                 'rm -f $f.bak' % (name, after))
        d.sync(checkpoint=True)
        backup = d.mnt / (name + '.bak')
        places = [v['before'] for v in versions(d, backup)]

        def readable():
            return sum('SECRET' in d.coterie('show', backup, '--at', at, check=False).stdout
                       for at in places)
        eq(readable() > 1, True)
        d.coterie('history', 'forget', d.mnt / name)
        eq(readable(), 0, name)


@test
def forget_says_what_it_leaves(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=3')
    shell(d, 'echo SECRET >f; ln f hard; sed -i.bak s/SECRET/x/ f; mkdir dir; mv f.bak dir/far; '
             'echo SECRET >real; ln -s real link; for i in 1 2 3 4 5; do echo $i >busy; done')

    def notes(name):
        lines = d.coterie('history', 'forget', d.mnt / name).stdout.splitlines()
        eq(lines[-1].startswith('Not reached: what the tree holds now'), True, lines)
        return sorted(line.replace(str(d.mnt), '').split(';')[0] for line in lines[1:-1])
    eq(notes('f'), [name + ' still exists and may hold that content'
                    for name in ('/dir/far', '/hard')])
    eq(notes('link'), ['/link is a symlink'])
    eq(notes('real'), [])
    eq(['older versions were already gone' in line for line in notes('busy')], [True])


@test
def forgetting_everything_needs_all_on_a_terminal(t):
    d = t.daemon()
    (d.mnt / 'conf').write_text('x')
    terminal = Terminal()

    def forget(*words):
        return subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'history', 'forget',
                               *words],
                              cwd=d.mnt, stdin=terminal.device, capture_output=True, text=True)
    for path in (d.mnt, '.'):
        refused(forget(path), 2, 'whole tree', '--all')
    eq(len(versions(d, d.mnt)), 1)
    eq((forget('.', '--all').returncode, versions(d, d.mnt)), (0, []))
    eq(forget('conf').returncode, 0)
    terminal.close()


@test
def saves_are_added_to_a_history_of_format_1(t):
    d = t.daemon(start=False)
    subprocess.run(['tar', '-xf', GOLDEN / 'v1.tar.zst', '-C', d.db.parent], check=True)
    d.start()
    shell(d, 'echo old >saved')
    save('vim', d.mnt / 'saved', 'new\n', t.dir)
    shell(d, 'mkdir moved; for f in *; do [ "$f" = moved ] || mv "$f" moved; done; rm -r moved')
    stored_versions(d)
    eq([v['change'] for v in versions(d, d.mnt / 'saved')], ['created', 'replaced', 'renamed to'])
    for path, at, digest in json.loads((GOLDEN / 'v1.contents.json').read_text()):
        eq(hashlib.sha256(shown(d, d.mnt / path, at)).hexdigest(), digest, (path, at))


@test
def a_folded_name_has_existed(t):
    d = t.daemon()
    conf, temporary = d.mnt / 'conf', d.mnt / 'conf.new'
    conf.write_text('old\n')
    before = now(d)
    temporary.write_text('new\n')
    at = now(d)
    temporary.rename(conf)
    eq({path for path, _ in changes(history(d))}, {'/conf'})
    for _ in ('in memory', 'in the database'):
        eq(shown(d, temporary, at), b'new\n')
        refused(d.coterie('show', temporary, '--at', before, check=False), 1, 'did not exist')
        eq([(v['change'], v.get('other')) for v in versions(d, temporary)],
           [('created', None), ('renamed to', '/conf')])
        eq(changed_lines(d, temporary), ['-new'])
        d.sync(checkpoint=True)
    temporary.write_text('another\n')
    eq(shown(d, temporary, at), b'new\n')
    d.coterie('revert', temporary, '--to', at)
    eq(temporary.read_text(), 'new\n')

    temporary.unlink()
    d.coterie('set', 'history_versions_max=3')
    for _ in range(3):
        temporary.write_text('later\n')
        temporary.rename(conf)
    d.sync(checkpoint=True)
    refused(d.coterie('show', temporary, '--at', at, check=False), 1, 'pruned')


@test
def patch_and_git_apply_accept_a_diff(t):
    d = t.daemon()
    names = ['plain', 'two words', 'dir with space/f', 'ends ', 'tab\t"\\ü', 'new\nline']
    states = [None, '', 'a\n', 'b']
    cases = {'%d%d %s' % (i, k, name) if ' ' in name else '%d%d%s' % (i, k, name): (old, new)
             for name in names for i, old in enumerate(states) for k, new in enumerate(states)}

    def write(top, side):
        for name, contents in cases.items():
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).unlink(missing_ok=True)
            if contents[side] is not None:
                (top / name).write_text(contents[side])

    def files(top):
        return {str(p.relative_to(top)): p.read_text() for p in top.rglob('*') if p.is_file()}
    write(d.mnt, 0)
    before = now(d)
    write(d.mnt, 1)
    patch = d.coterie('diff', d.mnt, '--from', before).stdout
    for command in (['patch', '-p1', '--batch'], ['git', 'apply']):
        copy = t.dir / command[0]
        write(copy, 0)
        done = subprocess.run(command, cwd=copy, input=patch, text=True, capture_output=True,
                              env={**os.environ, 'GIT_CEILING_DIRECTORIES': str(t.dir)})
        eq(done.returncode, 0, done)
        eq(files(copy), {name: new for name, (_, new) in cases.items() if new is not None})

"""`coterie history`, `show`, `diff` and `revert` on one node."""
import datetime
import grp
import os
import pwd
import random
import shutil
import subprocess

from daemon import BIN
from dying import interrupted
from harness import eq, group_options, test
from history_queries import SEEDS, history, now, replace, shown
from saving import WAYS, changed_lines, save
from versions import changes, listing, refused, state
from workload import Generator, carry_out, difference

group_options(__name__, labels=['asan-nightly'], long=True)


@test
def every_kind_of_change_is_a_version(t):
    d = t.daemon()
    top, conf = d.mnt / 'app', d.mnt / 'app/conf'
    top.mkdir()
    conf.write_text('one\n')
    replace(conf, b'two\n')
    conf.chmod(0o600)
    os.chown(conf, 5, 6)
    os.setxattr(conf, 'user.a', b'1')
    os.utime(conf)
    (top / 'link').symlink_to('conf')
    top.rename(d.mnt / 'moved')
    shutil.rmtree(d.mnt / 'moved')
    (d.mnt / 'app.other').mkdir()
    for where in ('memory', 'the log', 'the database', 'a restarted daemon'):
        versions = listing(history(d, conf))['versions']
        eq([(v['change'], v['changed']) for v in versions],
           [('created', []), ('replaced', ['content']),
            ('changed', ['mode']), ('changed', ['owner']), ('changed', ['xattrs']),
            ('renamed to', [])], where)
        eq(versions[-1]['other'], '/moved/conf')
        eq({p for p, _ in changes(history(d, top))}, {'/app', '/app/conf', '/app/link'}, where)
        eq(changes(history(d, d.mnt / 'moved/link')),
           [('/moved/link', 'renamed from'), ('/moved/link', 'deleted')], where)
        eq([shown(d, conf, v['position']) for v in versions[:2]], [b'one\n', b'two\n'], where)
        eq(shown(d, conf, versions[1]['time']), b'two\n')
        eq(shown(d, top / 'link', versions[-1]['before']), b'conf\n')
        eq(len(changes(history(d, conf, '--since', versions[3]['position']))), 2)
        if where == 'memory':
            d.kill()
            d.start()
        elif where == 'the log':
            d.sync(checkpoint=True)
        else:
            d.coterie('restart')


def fill(top, fillers):
    """One entry of each kind below `kinds`, and so many other files."""
    kinds = top / 'kinds'
    (kinds / 'sub/empty').mkdir(parents=True)
    for name in ('conf', 'conf.old', 'sub/conf', 'sub.d', 'a.lock', 'linked'):
        (kinds / name).write_text(name)
    os.chown(kinds / 'conf', 5, 6)
    os.setxattr(kinds / 'conf.old', 'user.a', b'1')
    (kinds / 'sub').chmod(0o700)
    (kinds / 'link').symlink_to('conf')
    os.mkfifo(kinds / 'fifo')
    os.link(kinds / 'linked', top.with_name('outside'))
    for i in range(fillers):
        (top / ('filler-%d-%s' % (i, 'x' * (i % 50)))).touch()


def comparable(done, top):
    """The versions, without what differs between two runs of the same operations."""
    found = listing(done)['versions']
    return [{key: str(value).replace('/' + top.name + '/', '/') for key, value in v.items()
             if key not in ('position', 'before', 'time')}
            for v in found if 'filler' not in v['path']]


@test
def a_large_directory_is_renamed_like_a_small_one(t):
    """From 1,024 entries on, its versions wait in another form."""
    d = t.daemon()
    d.coterie('set', 'history_exclude=*.lock')
    small, large = d.mnt / 'small', d.mnt / 'large'
    for top, fillers in ((small, 0), (large, 1100)):
        fill(top / 'old', fillers)
        (top / 'new').mkdir()
    d.sync(checkpoint=True)
    before, wanted = now(d), state(large)
    for top in (small, large):
        (top / 'old').rename(top / 'new')
        (top / 'new/kinds/conf').write_text('edited')
        (top / 'new').rename(top / 'last')
    moved = now(d)
    d.coterie('set', 'history_exclude=*.lock,*.d')  # too late for those versions
    for where in ('memory', 'the log', 'the database'):
        listed = {top: history(d, top, '--since', before) for top in (small, large)}
        eq(comparable(listed[large], large), comparable(listed[small], small), where)
        found = changes(listed[large])
        eq(sum('filler' in path for path, _ in found), 4 * 1100, where)
        eq([change for path, change in found if path == '/large/new/kinds/sub.d'],
           ['renamed from', 'renamed to'], where)
        eq([path for path, _ in found if path.endswith('.lock')], [], where)
        eq(shown(d, large / 'old/kinds/conf', before), b'conf', where)
        eq(shown(d, large / 'last/kinds/conf', moved), b'edited', where)
        if where == 'memory':
            d.kill()
            d.start()
        else:
            d.sync(checkpoint=True)
    d.coterie('revert', large, '--to', before, '--partial', check=False)
    eq(difference(state(large), wanted), '')  # the excluded files move with their directory


@test
def renames_of_a_large_directory_obey_rules_and_limits(t):
    d = t.daemon()
    fill(d.mnt / 'old', 1100)
    (d.mnt / 'outside').unlink()  # a rule refuses to change a hard-linked file
    (d.mnt / 'private').mkdir()
    d.coterie('rule', 'add', 'private', 'mode', '/private', 'owner=daemon', '--fix')
    before, wanted = now(d), state(d.mnt)
    (d.mnt / 'old').rename(d.mnt / 'private/new')
    eq((d.mnt / 'private/new/kinds/conf').owner(), 'daemon')
    eq(changes(history(d, d.mnt / 'old/kinds/conf', '--since', before)),
       [('/old/kinds/conf', 'renamed to')])
    d.coterie('revert', d.mnt / 'old', '--to', before)
    eq(state(d.mnt)['old/kinds/conf'], wanted['old/kinds/conf'])

    d.coterie('set', 'history_versions_max=1', '--yes')
    (d.mnt / 'old').rename(d.mnt / 'new')
    (d.mnt / 'new/kinds/conf').chmod(0o600)
    (d.mnt / 'new').rename(d.mnt / 'old')
    for where in ('memory', 'the database'):
        for path, change in (('new/kinds/conf', 'renamed to'), ('old/kinds/conf', 'renamed from')):
            eq(changes(history(d, d.mnt / path)), [('/' + path, change)], where)
        d.sync(checkpoint=True)

    fd = os.open(d.mnt / 'old', os.O_RDONLY)
    for _ in range(16):  # a path of 4,020 bytes
        os.mkdir('x' * 250, dir_fd=fd)
        fd, parent = os.open('x' * 250, os.O_RDONLY, dir_fd=fd), fd
        os.close(parent)
    os.close(fd)
    longer = d.mnt / ('y' * 200)
    (d.mnt / 'old').rename(longer)
    eq(sum('long paths' in v['changed'] for v in listing(history(d, longer))['versions']), 1)


@test
def a_version_names_its_author(t):
    d = t.daemon()
    d.mnt.chmod(0o777)
    mount = os.open(d.mnt, os.O_RDONLY)
    began = datetime.datetime.now(datetime.timezone.utc)
    subprocess.run(['mkdir', 'made'], check=True, user=pwd.getpwnam('nobody').pw_uid,
                   preexec_fn=lambda: os.fchdir(mount))
    os.close(mount)
    [v] = listing(history(d, d.mnt / 'made'))['versions']
    eq((v['position'], v['node'], v['user'], v['program']), (now(d), 1, 'nobody', 'mkdir'))
    eq(began <= datetime.datetime.fromisoformat(v['time']), True, v['time'])
    row = d.coterie('history', d.mnt / 'made').stdout.splitlines()[1].split()
    eq(row[:1] + row[3:], [now(d), '1', 'nobody', 'mkdir', str(d.mnt / 'made'), 'created'])


@test
def paths_are_as_the_shell_has_them(t):
    d = t.daemon()
    (d.mnt / 'a/gone').mkdir(parents=True)
    (d.mnt / 'a/gone').joinpath(os.fsdecode(b'odd\xff\n')).write_text('x')
    shutil.rmtree(d.mnt / 'a/gone')
    (t.dir / 'shortcut').symlink_to(d.mnt / 'a')
    for cwd, path in ((d.mnt / 'a', 'gone'), (d.mnt / 'a', '../a/./gone/'),
                      (t.dir, 'shortcut/gone')):
        done = subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'history', '--json', path],
                              cwd=cwd, check=True, capture_output=True, text=True)
        eq(listing(done)['versions'][1]['path_hex'], b'/a/gone/odd\xff\n'.hex(), path)


@test
def diff_is_unified_and_shows_the_last_change(t):
    d = t.daemon()
    conf = d.mnt / 'conf'
    conf.write_text('a\nb\n')
    first = now(d)
    replace(conf, b'a\nc\n')
    second = now(d)
    head = 'diff a/conf b/conf\n--- a/conf\n+++ b/conf\n@@ -1,2 +1,2 @@\n a\n'
    eq(d.coterie('diff', conf).stdout, head + '-b\n+c\n')
    eq(d.coterie('diff', d.mnt).stdout, head + '-b\n+c\n')
    conf.write_text('a\nd\n')
    eq(d.coterie('diff', conf).stdout, head + '-c\n+d\n')
    eq(d.coterie('diff', conf, '--from', first).stdout, head + '-b\n+d\n')
    eq(d.coterie('diff', conf, '--from', first, '--to', second).stdout, head + '-b\n+c\n')
    eq(d.coterie('diff', conf, '--to', second).stdout, head + '-b\n+c\n')
    conf.chmod(0o600)
    eq(d.coterie('diff', conf).stdout.splitlines()[1:],
       ['old file, mode 0644, owner 0:0', 'new file, mode 0600, owner 0:0'])
    conf.unlink()
    eq('+++ /dev/null\n@@ -1,2 +0,0 @@\n-a\n-d\n' in d.coterie('diff', conf).stdout, True)


@test
def large_contents_come_back_through_edits_and_renames(t):
    d = t.daemon()
    r = random.Random(1)
    path, seen = d.mnt / 'big0', []
    path.write_bytes(r.randbytes(9 << 20))
    for i in range(1, 9):
        seen.append((path, now(d), path.read_bytes()))
        with open(path, 'r+b') as f:
            if i % 3 == 0:
                f.truncate(r.randrange(8 << 20, 10 << 20))
            f.seek(r.randrange(10 << 20))
            f.write(r.randbytes(r.choice([10, 40000])))
        if i % 2:
            path = path.rename(d.mnt / ('big%d' % i))
        if i == 4:
            d.sync(checkpoint=True)
    for step in ('the file exists', 'it is deleted'):
        for name, at, content in seen:
            eq(shown(d, name, at) == content, True, '%s at %s while %s' % (name, at, step))
        path.unlink(missing_ok=True)
        d.stop()
        d.start()


@test
def revert_is_one_operation_and_can_be_reverted(t):
    d = t.daemon()
    top = d.mnt / 'app'
    (top / 'sub/deep').mkdir(parents=True)
    (top / 'sub/deep/file').write_text('content')
    (top / 'link').symlink_to('sub')
    os.chown(top / 'sub', 7, 8)
    os.setxattr(top / 'sub', 'user.a', b'1')
    os.utime(top / 'sub/deep/file', ns=(5, 5))
    good, wanted = now(d), state(d.mnt)
    shutil.rmtree(top)
    (d.mnt / 'other').write_text('stays')
    wanted['other'] = state(d.mnt)['other']
    bad, deleted = now(d), state(d.mnt)

    eq(len(d.coterie('revert', top, '--to', good, '--dry-run').stdout.splitlines()), 5)
    eq(now(d), bad)
    said = d.coterie('revert', top, '--to', good).stdout
    eq(difference(state(d.mnt), wanted), '')
    eq((top / 'sub/deep/file').stat().st_mtime_ns, 5)
    eq(said.splitlines()[-1],
       f"Reverted 5 paths. To undo: coterie --run-dir '{d.run_dir}' revert '{top}' --to {bad}")
    versions = listing(history(d, '--since', bad))['versions']
    eq([(v['position'], v['program']) for v in versions], [(now(d), 'coterie')] * 5)
    eq(d.coterie('revert', top, '--to', good).stdout, 'Nothing to revert.\n')
    d.coterie('revert', top, '--to', bad)
    eq(difference(state(d.mnt), deleted), '')

    d.coterie('revert', top / 'sub/deep/file', '--to', good)  # with its directories
    del wanted['app/link']
    eq(difference(state(d.mnt), wanted), '')


@test
def revert_to_a_time(t):
    d = t.daemon()
    conf = d.mnt / 'conf'
    conf.write_text('good')
    zone = datetime.timezone(datetime.timedelta(hours=-3.5))
    moment = datetime.datetime.now(zone).isoformat()
    conf.write_text('bad')
    eq(d.coterie('revert', conf, '--to', '0s', 'ago').stdout, 'Nothing to revert.\n')
    d.coterie('revert', conf, '--to', moment)
    eq(conf.read_text(), 'good')


@test(timeout=400)
def revert_above_the_size_limit_says_so(t):
    d = t.daemon()
    (d.mnt / 'big').mkdir()
    for i in range(5):
        (d.mnt / 'big' / str(i)).write_bytes(bytes([i + 1]) * (15 << 20))
    good, wanted = now(d), state(d.mnt)
    shutil.rmtree(d.mnt / 'big')
    eq('too large for one transaction' in d.coterie('revert', d.mnt, '--to', good).stderr, True)
    eq(difference(state(d.mnt), wanted), '')


@test(timeout=3000)
def model_a_revert_equals_the_recorded_tree(t):
    """Random operations, saves by real programs, checkpoints, kills and reverts. Then the tree goes
    back to positions in random order, so later reverts also cross earlier ones."""
    for seed in range(SEEDS):
        d = t.daemon('d%d' % seed, options=['--log-size', '1M'])
        d.coterie('set', 'history_versions_max=1024', *['temp_names=tmp'] * (seed % 2))
        r, generator, recorded = random.Random(seed), Generator(seed), []

        def revert(what):
            at, wanted = r.choice(recorded)
            interrupted(d, at, 1)  # the next run has to finish it
            d.coterie('revert', d.mnt, '--to', at, '--yes')
            eq(difference(state(d.mnt), wanted), '', 'seed %d, %s, to %s' % (seed, what, at))

        def save_and_diff(way, line):
            conf = r.choice([d.mnt, *filter(os.path.isdir, (d.mnt / 'd0', d.mnt / 'd1'))]) / 'conf'
            if not conf.exists():
                conf.write_text('first\n')
            old, before = conf.read_text().strip(), now(d)
            save(way, conf, line + '\n', t.dir)
            what = 'seed %d, %s' % (seed, way)
            eq(len(changes(history(d, conf, '--since', before))), 1, what)
            eq(changed_lines(d, conf), ['-' + old, '+' + line], what)
        for i in range(500):
            if i % 60 == 30:
                save_and_diff(list(WAYS)[(seed + i // 60) % len(WAYS)], 'line %d' % i)
            op = generator.next()
            if op[0] == 'replace' and seed % 2 == 0 and r.random() < 0.5:
                carry_out(d.mnt, ['write', 'tmp', *op[2:]])
                recorded.append((now(d), state(d.mnt)))  # in the middle of a replace
                op = ['rename', 'tmp', op[1]]
            carry_out(d.mnt, op)
            if seed % 2:
                carry_out(d.mnt, ['unlink', 'tmp'])  # it would stay on this node, unrecorded
            chance = r.random()
            if chance < 0.2 or not recorded:
                recorded.append((now(d), state(d.mnt)))
            elif chance < 0.22:
                d.sync(checkpoint=True)
            elif chance < 0.226:
                d.kill()
                d.start()
            elif chance < 0.235:
                revert('after %d operations' % i)
        for i in range(25):
            revert('revert %d' % i)
        d.stop()
        eq(d.check().returncode, 0)


@test
def bad_input_gets_one_line_and_changes_nothing(t):
    d = t.daemon()
    conf = d.mnt / 'conf'
    conf.write_text('x')
    at = now(d)
    for command, option in (('show', '--at'), ('diff', '--from'), ('diff', '--to'),
                            ('revert', '--to'), ('history', '--since')):
        def run(path, when):
            return d.coterie(command, path, option, when, check=False)
        refused(run(d.mnt / 'never', at), 1, '/never', "is not in this node's history")
        refused(run(t.dir, at), 2, 'outside the tree')
        refused(run(d.mnt / '.coterie/log', at), 2, 'not part of the tree')
        refused(run(conf, '03/04/2026'), 2, 'ambiguous')
        refused(run(conf, '2026-02-30'), 2, '2026-11-30')
        refused(run(conf, 'lately'), 2, '3.1042')
        refused(run(conf, '1.999'), 1, 'in the future', at)
        refused(run(conf, '2999-01-01'), 1, 'in the future')
        if command != 'history':
            refused(run(conf, '10m ago'), 1, "before this node's history")
    eq('history begins at' in d.coterie('history', '--since', '10m ago').stdout, True)
    os.environ['TZ'] = 'CET-1CEST,M3.5.0,M10.5.0/3'
    refused(d.coterie('revert', conf, '--to', '2025-10-26 02:30', check=False), 2, 'ambiguous')
    refused(d.coterie('show', d.mnt, '--at', at, check=False), 1, 'directory')
    refused(d.coterie('show', conf, '--at', '1.0', check=False), 1, 'did not exist')
    for setting in ('history=maybe', 'history_age_max=3 moons', 'history_exclude=a/b',
                    'history_versions_max=0', 'history_forget=' + 48 * '0'):
        refused(d.coterie('set', setting, check=False), 2, setting.partition('=')[0])
    eq(now(d), at)


@test
def only_root_reads_the_history(t):
    nobody = pwd.getpwnam('nobody')
    d = t.daemon(options=['--control-group', grp.getgrgid(nobody.pw_gid).gr_name])
    (d.mnt / 'conf').write_text('x')
    shutil.copy(BIN / 'coterie', t.dir)
    for directory in (d.base, *d.base.parents[:3]):
        directory.chmod(directory.stat().st_mode | 0o055)

    def as_reader(*words):
        return subprocess.run([t.dir / 'coterie', '--run-dir', d.run_dir, *words], text=True,
                              user=nobody.pw_uid, group=nobody.pw_gid, capture_output=True)
    eq(as_reader('status').returncode, 0)
    for words in (['history'], ['history', 'forget', d.mnt], ['diff', d.mnt],
                  ['show', d.mnt / 'conf', '--at', now(d)], ['revert', d.mnt, '--to', '1.0']):
        refused(as_reader(*words), 1, 'root')


@test
def a_parent_that_became_a_symlink_is_not_guessed(t):
    d = t.daemon()
    real, other = d.mnt / 'real', d.mnt / 'other'
    real.mkdir()
    other.mkdir()
    (real / 'f').write_text('1')
    at = now(d)
    shutil.rmtree(real)
    (other / 'f').write_text('keep')
    (other / 'g').write_text('only here')
    real.symlink_to('other')
    (d.mnt / 'alias').symlink_to(real)
    (d.mnt / 'out').symlink_to(t.dir)
    end = now(d)
    for path in (real / 'f', d.mnt / 'alias/f'):
        for words in (['revert', path, '--to', at], ['show', path, '--at', at], ['diff', path],
                      ['history', path], ['history', 'forget', path]):
            refused(d.coterie(*words, check=False), 2, str(real / 'f'), str(other / 'f'),
                    '--no-follow')
    refused(d.coterie('history', d.mnt / 'out/f', check=False), 2, 'outside', '--no-follow')
    refused(d.coterie('revert', real / 'f', '--no-follow', '--to', at, check=False), 1,
            'no longer a directory')
    eq(now(d), end)
    eq(shown(d, real / 'g', end), b'only here')
    eq(d.coterie('show', real / 'f', '--no-follow', '--at', at).stdout, '1')
    d.coterie('revert', real, '--to', at)
    eq(((real / 'f').read_text(), (other / 'f').read_text()), ('1', 'keep'))


@test
def parents_and_the_working_directory_may_be_gone(t):
    d = t.daemon()
    (d.mnt / 'fp/x').mkdir(parents=True)
    (d.mnt / 'fp/x/f').write_text('1')
    at = now(d)
    for path in ('f', '../x/f'):
        done = subprocess.run(['sh', '-ec', 'rm -r "$PWD"; exec "$@"', 'sh', BIN / 'coterie',
                               '--run-dir', d.run_dir, 'revert', path, '--to', at],
                              cwd=d.mnt / 'fp/x', capture_output=True, text=True)
        eq((done.returncode, done.stderr), (0, ''))
        eq((d.mnt / 'fp/x/f').read_text(), '1')
    shutil.rmtree(d.mnt / 'fp')
    (d.mnt / 'fp').write_text('a file')
    eq(shown(d, d.mnt / 'fp/x/f', at), b'1')


@test
def diff_skips_the_truncation_of_a_shell(t):
    d = t.daemon()

    def lines_after(*scripts):
        for script in scripts:
            subprocess.run(['bash', '-ec', script], cwd=d.mnt, check=True)
        said = d.coterie('diff', d.mnt / 'f').stdout
        eq(d.coterie('diff', d.mnt).stdout, said)
        return said.splitlines()[4:]
    eq(lines_after('echo a >a; echo z >z; echo three >f; echo four >f'), ['-three', '+four'])
    eq(lines_after('cat a >f'), ['-four', '+a'])
    eq(lines_after(': >f'), ['-a'])
    eq(lines_after('echo five >>f'), ['+five'])  # another process emptied it


@test
def a_printed_time_includes_its_change(t):
    d = t.daemon()
    conf = d.mnt / 'conf'
    conf.write_text('one')
    printed = ' '.join(d.coterie('history', conf).stdout.splitlines()[1].split()[1:3])
    eq(shown(d, conf, printed), b'one')
    eq(changes(history(d, conf, '--since', printed))[-1], ('/conf', 'created'))


@test
def revert_names_what_is_missing(t):
    d = t.daemon()
    refused(d.coterie('revert', check=False), 2, 'PATH is missing')
    refused(d.coterie('revert', '/x', check=False), 2, '--to WHEN is missing')

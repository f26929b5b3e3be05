"""`coterie service diff`, `publish` and `doctor` on local changes, and other users' links."""
import os
import shutil
import subprocess

from daemon import BIN
from harness import eq, group_options, test
from target_site import USER, Site, attributes, contents, write
from test_group import open_way

group_options(__name__, labels=['asan-nightly'])


def says(said, *texts):
    eq([text for text in texts if text not in said], [], said)


@test
def a_revert_writes_only_through_the_links_of_root(t):
    s = Site(t)
    common = s.d.mnt / 'common'
    write(common, {'list': '1', 'dir/a': '1', 'chain': '1', 'own': '1', 'release/a': '1'})
    write(s.d.mnt, {'app/notes': '-> ../common/list', 'app/dir': '-> ../common/dir',
                    'hop': '-> common/chain', 'current': '-> common/release'}, owner=USER)
    write(s.app, {'own': '-> ../common/own', 'chain': '-> ../hop'})
    s.configure(f'on_failure = revert\npath = {s.d.mnt}/current')
    with s.runner():
        s.wait()
        before = s.status()['app']['nodes'][0]['position']
        s.change({**dict.fromkeys(contents(common), '2'), 'own': 'BAD'}, common)
        s.wait(1)
        eq(contents(common), {**dict.fromkeys(contents(common), '2'), 'own': '1'})
    for path in ('dir/', 'dir/a'):
        says(s.run('revert', f'{s.app}/{path}', '--to', before, status=1), 'another user',
             f'give {common}/dir')
    eq((common / 'dir/a').read_text(), '2')
    os.lchown(s.app / 'dir', 0, 0)
    s.run('revert', s.app / 'dir/a', '--to', before)
    eq((common / 'dir/a').read_text(), '1')


def merging_site(t, files, extra=''):
    s = Site(t)
    s.configure('install = merge\n' + extra)
    s.change(files)
    return s


def publish(s, *arguments, status=0):
    words = [a if a.startswith('--') else s.target / a for a in arguments]
    before = contents(s.app)
    said = s.run('service', 'publish', 'app', *words, status=status)
    if status != 0:
        eq(contents(s.app), before)
    return said


def relink(path, text, owner=0):
    path.unlink()
    write(path.parent, {path.name: '-> ' + text}, owner=owner)


@test
def a_file_that_is_put_back_takes_only_its_own_publication_back(t):
    s = merging_site(t, {'conf': 'good', 'other': '1'})
    with s.runner():
        s.wait()
        eq(publish(s, 'conf').strip(), 'app: no local changes at that path')
    for text in 'oops', 'second', 'good', 'oops':
        write(s.target, {'conf': text})
        publish(s)
        eq((s.app / 'conf').read_text(), text)
    s.run('put', s.app / 'conf', input='theirs')
    write(s.target, {'conf': 'third'})
    says(publish(s, status=1), 'changed in the tree too', ' undo')
    write(s.target, {'conf': 'good'})
    says(publish(s, 'conf', status=1), 'the next rollout will install', ' undo')
    for words in (), ('other',):
        says(publish(s, *words), 'no local changes', 'changes that this node has not installed')
    write(s.target, {'other': '2'})
    says(publish(s, 'other', 'conf', status=1), 'the next rollout will install')
    s.run('put', s.app / 'conf', input='good')
    publish(s, 'other', 'conf')
    eq(contents(s.app), {'conf': 'good', 'other': '2'})


@test
def new_files_are_published_by_name_or_with_new(t):
    s = merging_site(t, {'conf': '1'}, '# adopt excludes: *.key cache')
    local = {'node.key': 'k', 'cache/x': 'x', 'd/.a.swp': 'x'}
    new = {'one': '1', 'd/e/two': '2', 'd/three': '3', 'f/four': '4', 'five': '5'}
    with s.runner():
        s.wait()
        write(s.target, {**local, **new})
        write(s.target, {'one': '1'}, 0o4750, USER)
        os.mkfifo(s.target / 'fifo')
        eq(s.local_changes(),
           dict.fromkeys('d e f one two three four five'.split(), 'new'))
        says(s.run('service', 'diff', 'app'), f'new {s.target}/one\n', 'publish app FILE')
        says(publish(s), '5 new files stay local')
        for name in ('missing', 'fifo', '../../log'):
            says(publish(s, 'one', name, status=1), 'no file of')
        says(s.run('service', 'discard', 'app', s.target / 'one', status=1), 'installed nothing')
        publish(s, 'one', 'd/e/two', 'f')
        eq(set(contents(s.app)), {'conf', 'one', 'd/e/two', 'f/four'})
        eq(attributes(s.app / 'one'), (USER, USER, 0o750))
        (s.target / 'one').chmod(0o750)
        s.wait()
        (s.target / 'conf').rename(s.target / 'renamed')
        says(publish(s, status=1), '--new')
        publish(s, '--new')
        s.wait()
        eq(contents(s.app), {**new, 'renamed': '1'})
        eq(s.local_changes(), {})
        publish(s, 'node.key')
        eq((s.app / 'node.key').read_text(), 'k')
    eq(s.saved(), [])


@test
def a_link_is_not_published_without_its_file(t):
    s = merging_site(t, {'archive/1': '1', 'live/cert': '-> ../archive/1', 'hop': '-> archive/1'})
    with s.runner():
        s.wait()
    cert = s.target / 'live/cert'
    write(t.dir, {'outside': 'x'})
    write(s.target, {'archive/2': '2', 'archive/2~': 'x', 'v2/a': 'a', 'v2/b': 'b'})
    relink(s.target / 'hop', 'archive/2')
    for text, names, lacking in (
            ('../archive/2', [], 'archive/2'), ('../archive/2', ['live/cert'], 'archive/2'),
            (f'{s.target}/archive/2', ['live'], 'archive/2'),
            ('../hop', ['live', 'archive/2'], 'hop'), ('../v2', ['live', 'v2/a'], 'v2/b'),
            ('../archive/2~', ['--new'], 'archive/2~'), (f'{t.dir}/outside', ['--new'], 'outside')):
        relink(cert, text)
        says(publish(s, *names, '--no-check', status=1), f'{lacking}, which the other nodes')
    relink(cert, '../archive/1')
    (s.target / 'hop').unlink()
    write(s.target, {'enabled': '-> archive/1', 'masked': '-> /dev/null'})
    (s.app / 'archive/1').rename(s.d.mnt / 'away')
    says(publish(s, 'enabled', status=1), 'archive/1, which the other nodes')
    (s.d.mnt / 'away').rename(s.app / 'archive/1')
    relink(cert, '../archive/2')
    publish(s, 'live/cert', 'archive/2', 'enabled', 'masked', '--no-check')
    eq([(s.app / name).read_text() for name in ('live/cert', 'enabled')], ['2', '1'])
    (s.target / 'archive/1').unlink()
    says(publish(s, 'archive/1', status=1), 'hop: in the tree, this link leads to')


@test
def publish_writes_only_through_the_links_of_root(t):
    s = merging_site(t, {'conf': '1', 'link': '-> conf', 'node': '-> ../.coterie/local/node'})
    common, own = s.d.mnt / 'common', (s.d.mnt / '.coterie/local').resolve()
    files = {'list': '1', 'dir/a': '1'}
    own.mkdir(parents=True)
    write(common, files)
    write(s.d.mnt, {'app/notes': '-> ../common/list', 'app/dir': '-> ../common/dir',
                    'hop': '-> common/list'}, owner=USER)
    write(s.app, {'roots': '-> ../common/list', 'chain': '-> ../hop'})
    with s.runner():
        s.wait()
    changed = ('notes', 'chain', 'dir/a', 'dir/new')
    write(s.target, dict.fromkeys((*changed, 'roots', 'node'), '2'))
    for name in changed:
        says(publish(s, name, status=1), "another user's symlink")
    (s.target / 'notes').unlink()
    says(publish(s, 'notes', status=1), "another user's symlink")
    eq(contents(common), files)
    relink(s.target / 'link', 'roots', USER)
    publish(s, 'roots', 'node', 'link')
    eq((contents(common), contents(own)), ({**files, 'list': '2'}, {'node': '2'}))
    eq([(s.app / name).lstat().st_uid for name in ('link', 'node')], [USER, 0])


@test
def publish_overwrites_no_change_of_the_tree(t):
    s = merging_site(t, dict.fromkeys(('edited', 'gone', 'removed', 'equal', 'mine', 'd/a'), '1'))
    with s.runner():
        s.wait()
    write(s.target, dict.fromkeys(('edited', 'gone', 'added', 'equal', 'mine', 'd/b'), 'here'))
    (s.target / 'removed').unlink()
    s.change({**dict.fromkeys(('edited', 'removed', 'added'), 'there'),
              'equal': 'here', 'mine': '1'})
    for name in ('edited', 'gone', 'removed', 'added'):
        says(publish(s, name, status=1), 'changed in the tree too')
    says(publish(s, 'd/b', status=1), 'no directory for it')
    publish(s, 'equal', 'mine')
    with s.runner():
        s.wait()
    eq(contents(s.target), {**contents(s.app), 'd/b': 'here'})
    eq((s.saved(), set(s.local_changes())), (['here'] * 3, {'d', 'b'}))


@test
def a_new_file_stays_as_private_as_it_is(t):
    s = merging_site(t, {'keys/old': '1'})
    with s.runner():
        s.wait()
    write(s.target, {'keys/new': 'SECRET', 'closed/key': 'SECRET'})
    for name in ('keys', 'closed'):
        (s.target / name).chmod(0o700)
    says(publish(s, '--new', status=1), 'keys/new',
         f'{s.target}/keys was more private on this node')
    (s.target / 'keys/new').chmod(0o600)
    publish(s, '--new')
    eq([attributes(s.app / name)[2] for name in ('keys/new', 'closed')], [0o600, 0o700])
    write(s.app, {'open/old': 'public'})
    with s.runner():
        s.wait()
    (s.target / 'open').chmod(0o700)
    (s.target / 'open/old').write_text('SECRET')
    says(publish(s, status=1), f'{s.target}/open was more private on this node', 'open/old')
    eq((s.app / 'open/old').read_text(), 'public')


@test
def only_root_sees_private_names_and_output(t):
    s = Site(t)
    s.configure(check=f'! grep -r WRONG {s.target}')
    write(s.app, {'hidden-name': 'x'}, 0o600)
    s.app.chmod(0o700)
    program = shutil.copy(BIN / 'coterie', t.dir)
    open_way(t)
    s.d.stop()
    s.d.options = [f'--control-group={USER}']
    s.d.start()

    def run(user, *argv):
        done = subprocess.run([program, *argv], env=s.env, user=user, group=user, extra_groups=[],
                              input='x', text=True, capture_output=True)
        return done.stdout + done.stderr
    with s.runner():
        s.wait()
        write(s.target, {'hidden-name': 'SECRET', 'hidden-new': 'x'}, 0o600)
        write(s.app, {'hidden-rules': 'WRONG SECRET'}, 0o600)
        s.wait(1)
        for argv, shown in ((['doctor'], 'hidden-name'), (['doctor', '--json'], 'hidden-name'),
                            (['service', 'diff', 'app'], '+SECRET'),
                            (['put', s.app / 'conf'], 'hidden-rules:WRONG SECRET')):
            says(run(0, *argv), shown)
            said = run(USER, *argv)
            eq([text for text in ('hidden-', 'SECRET') if text in said], [], said)
        says(run(USER, 'doctor'), 'app: check on')


@test
def a_published_file_stays_local_if_its_rollout_fails(t):
    s = merging_site(t, {'conf': '1'})
    write(s.d.mnt, {'single': '1'})
    (t.dir / 'real').mkdir()
    s.target.symlink_to(t.dir / 'real')
    s.configure(f'install = merge\non_failure = revert\npath = {s.d.mnt}/single\n'
                f'target = {s.etc}/single\ninstall = merge')
    with s.runner():
        s.wait()
        write(s.etc, {'app/conf': '2', 'app/new': 'SICK', 'single': '2'})
        publish(s, '--new')
        s.wait(1)
        eq((contents(s.app), contents(s.target)), ({'conf': '1'}, {'conf': '2', 'new': 'SICK'}))
        eq(s.local_changes(), {'conf': 'changed', 'new': 'new', 'single': 'changed'})
        write(s.target, {'new': '2'})
        publish(s, 'conf', 'new', f'{s.etc}/single')
        s.wait()
        eq((s.local_changes(), (s.d.mnt / 'single').read_text()), ({}, '2'))


@test
def nothing_is_published_through_a_read_only_mount(t):
    s = merging_site(t, {'conf': 'one'})
    with s.runner():
        s.wait()
        write(s.target, {'conf': 'local'})
        script = f'mount --bind -o ro {s.app} {s.app}; exec {BIN}/coterie service publish app'
        done = subprocess.run(['unshare', '--mount', 'sh', '-ec', script], env=s.env, text=True,
                              capture_output=True)
        eq((done.returncode, contents(s.app)), (1, {'conf': 'one'}), done)
        says(done.stderr, 'Read-only file system')

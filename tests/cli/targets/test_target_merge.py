"""A target that other programs write in too: `install = merge`, going back, owners and ACLs."""
import os
import random
import shutil

from harness import eq, group_options, test, volume
from inotify_watch import Watch
from machine import run
from target_site import USER, Site, attributes, contents, write

group_options(__name__, labels=['asan-nightly'], long=['random_turns_lose_nothing'])

MERGE, MIRROR = 'install = merge', 'install = mirror'
IN_MOVED_TO, IN_MOVE_SELF = 0x80, 0x800


def site(t, extra=MERGE, **more):
    s = Site(t)
    s.configure(extra, **more)
    return s


def boot(s):
    s.d.stop()
    shutil.rmtree(s.d.run_dir, ignore_errors=True)
    s.run('service', 'recover')
    s.d.start()


def acl_of(path):
    return run('getfacl', '--omit-header', '--numeric', '--absolute-names', path).stdout.split()


@test(tier='standard')
def only_what_the_tree_changed_is_installed(t):
    s = site(t)
    tree = dict.fromkeys(('conf', 'cert', 'gone', 'both', 'alike', 'old', 'dir/a', 'dir/b'), '1')
    s.change(tree)
    with s.runner():
        s.wait()
        write(s.target, {'cert': 'renewed', 'both': 'here', 'alike': '2', 'old': 'edited',
                         'new': 'mine'})
        (s.target / 'gone').unlink()
        shutil.rmtree(s.target / 'dir')
    local = contents(s.target)
    boot(s)
    with s.runner():
        s.wait()
        eq((contents(s.target), s.saved()), (local, []))
        alike = (s.target / 'alike').stat().st_ino
        del tree['old'], local['old']
        changed = dict.fromkeys(('conf', 'both', 'alike', 'dir/a'), '2')
        s.change({**tree, **changed})
        s.wait()
        eq((contents(s.target), s.saved()), ({**local, **changed}, ['edited', 'here']))
        eq((s.target / 'alike').stat().st_ino, alike)


@test
def a_mirror_replaces_what_merging_kept(t):
    s = site(t, '')
    s.change({'conf': '0', 'cert': 'expired'})
    for number, (mode, cert) in enumerate(((MIRROR, 'expired'), (MERGE, 'renewed'),
                                           (MIRROR, 'expired'))):
        s.configure(mode)
        if number:
            write(s.target, {'cert': 'renewed'})
        write(s.app, {'conf': str(number)})
        with s.runner():
            s.wait()
        eq(contents(s.target), {'conf': str(number), 'cert': cert})
    eq(s.saved(), ['renewed'])
    for lines, said in (('install = sync', 'give merge or mirror'),
                        (f'{MERGE}\n{MIRROR}', 'each install needs its own line')):
        s.configure(lines)
        eq(said in s.run('put', s.app / 'conf', status=1), True, lines)


@test
def files_and_directories_take_each_others_place(t):
    s = site(t)
    s.change({'file': '1', 'dir/a': '1', 'mine': '1', 'moved/a': '1', 'moved/b': '1'})
    with s.runner():
        s.wait()
        (s.target / 'mine').unlink()
        (s.target / 'moved').rename(t.dir / 'moved')
        write(s.target, {'mine/sub/x': 'inside', 'moved': f'-> {t.dir}/moved'})
        found = contents(s.target)
        tree = {'file/a': '2', 'dir': '2', 'mine': '2', 'moved/a': '2', 'moved/b': '1'}
        s.change({**tree, 'conf': 'SICK'})
        s.wait(1)
        eq(contents(s.target), found)
        s.change(tree)
        s.wait()
        eq((contents(s.target), set(s.saved())), (tree, {'inside', f'-> {t.dir}/moved'}))
        eq(contents(t.dir / 'moved'), {'a': '1', 'b': '1'})
        write(s.target, {'file/local': 'mine'})
        s.change({'file': '3'})
        eq('local files is in the way' in s.wait(1), True)
        eq(contents(s.target), {**tree, 'file/local': 'mine'})


@test(tier='standard')
def a_failed_turn_leaves_the_node_as_it_was(t):
    s = Site(t)
    tree = {'conf': '1', 'fix': '1', 'both': '1', 'gone': '1', 'sub/a': '1'}
    for mode in (MERGE, MIRROR):
        s.configure(mode)
        s.change(tree)
        with s.runner():
            s.wait()
            write(s.target, {'fix': 'local', 'both': 'local', 'new': 'local'}, 0o4750, USER)
            os.setxattr(s.target / 'both', 'user.note', b'mine')
            (s.target / 'gone').unlink(missing_ok=True)
            (s.target / 'sub').chmod(0o710)
            found = contents(s.target), {p: attributes(p) for p in s.target.rglob('*')}
            s.change({'conf': 'SICK', 'fix': '1', 'both': '2', 'gone': '2', 'new': '2', 'x/y': '2'})
            s.wait(1)
            eq((contents(s.target), {p: attributes(p) for p in s.target.rglob('*')}), found, mode)
            eq(os.getxattr(s.target / 'both', 'user.note'), b'mine')


@test
def an_edit_during_a_failed_turn_is_kept_or_saved(t):
    s = Site(t)
    s.define('app', f'path = {s.app}\ntarget = {s.target}\n{MERGE}\nsettle = 100ms\n'
             f'reload = cd {s.target}; ! grep SICK conf || '
             '{ echo edited | tee conf other >new/mine; false; }\n')
    s.change({'conf': '1', 'other': '1'})
    with s.runner():
        s.wait()
        s.change({'conf': 'SICK', 'other': '1', 'new/a': '2'})
        s.wait(1)
    eq((contents(s.target), s.saved()),
       ({'conf': '1', 'other': 'edited\n', 'new/mine': 'edited\n'}, ['edited\n']))


@test
def the_last_file_and_the_last_line_can_be_removed(t):
    s = Site(t)
    write(s.d.mnt, {'keys': 'revoked'})
    s.configure(f'{MERGE}\npath = {s.d.mnt}/keys\ntarget = {s.etc}/keys\n{MERGE}',
                f'test ! -e {t.dir}/strict -o -s {s.etc}/keys')
    with s.runner():
        s.wait()
        (t.dir / 'strict').touch()
        s.run('put', s.d.mnt / 'keys', status=1)
        (t.dir / 'strict').unlink()
        s.run('put', s.d.mnt / 'keys')
        (s.app / 'conf').unlink()
        s.wait()
        eq((contents(s.etc), s.target.is_dir()), ({'keys': ''}, True))
        s.change({'conf': '2'})
        s.wait()
        s.app.rename(s.d.mnt / 'elsewhere')
        eq('it is missing' in s.wait(1), True)
        eq(contents(s.target), {'conf': '2'})


@test
def an_empty_tree_empties_no_target(t):
    s = Site(t)
    s.define('app', f'path = {s.d.mnt}\ntarget = {s.target}\n{MERGE}\nsettle = 100ms\n'
             'reload = true\n')
    with s.runner():
        s.wait()
        shutil.rmtree(s.app)
        s.wait(1)
    eq(contents(s.target), {'app/conf': 'one\n'})


@test
def a_watcher_sees_each_new_file(t):
    """With `merge`, the directory is never moved. In a mirror, the event must not come before the
    path has the new file, so the target is read at each rename into the original."""
    s = site(t)
    s.change({'a': '1', 'b': '1'})
    with s.runner():
        s.wait()
        watch = Watch(s.target, IN_MOVED_TO | IN_MOVE_SELF)
        s.change({'a': '2', 'b': '2'})
        s.wait()
        eq(watch.read(), ['a', 'b'])
        watch.close()
    s.configure(MIRROR)
    with s.runner():
        s.wait()
        watch = Watch(s.target, IN_MOVED_TO)
        s.change({'a': '3', 'b': '3'})
        os.read(watch.fd, 4096)
        eq(contents(s.target), {'a': '3', 'b': '3'})
        watch.close()


@test(programs=['dpkg', 'dpkg-deb'])
def an_upgrade_by_dpkg_stays(t):
    def install(version, files):
        root = t.dir / f'package{version}'
        write(root, {f'etc/app/{name}': text for name, text in files.items()})
        write(root / 'DEBIAN', {
            'control': f'Package: app\nVersion: {version}\nArchitecture: all\n'
                       'Maintainer: a <a@example.org>\nDescription: app\n',
            'conffiles': ''.join(f'/etc/app/{name}\n' for name in files)})
        run('dpkg-deb', '-Znone', '--build', root, t.dir / 'app.deb')
        run('dpkg', f'--root={t.dir}', '--log=/dev/null', '--force-confold', '--install',
            t.dir / 'app.deb')

    s = site(t)
    write(t.dir / 'var/lib/dpkg', {'status': '', 'updates/.keep': '', 'info/format': '1\n'})
    install(1, {'conf': 'stock', 'mime': '1'})
    s.change({'conf': 'ours', 'mime': '1'})
    with s.runner():
        s.wait()
        install(2, {'conf': 'stock', 'mime': '2', 'module': '2'})
        s.run('put', s.app / 'conf', input='changed')
        s.wait()
    eq(contents(s.target), {'conf': 'changed', 'mime': '2', 'module': '2'})
    eq(s.saved(), ['stock'])


@test
def owners_follow_the_tree(t):
    s = Site(t)
    for mode in (MERGE, MIRROR):
        s.configure(mode)
        s.change({'taken': 'old', 'given': 'old', 'local': 'old', 'dir/a': 'old'})
        for name, owner in (('taken', USER), ('given', 0), ('dir', 0)):
            os.chown(s.app / name, owner, owner)
        with s.runner():
            s.wait()
            for name in ('given', 'local'):
                os.chown(s.target / name, 77, 78)
            s.run('put', s.app / 'taken', '--owner', '0:0', '--mode', '0600', input='secret')
            os.chown(s.app / 'given', -1, USER)
            os.chown(s.app / 'dir', USER, USER)
            write(s.app, {'local': 'new'})
            s.wait()
        eq([attributes(s.target / name) for name in ('taken', 'given', 'local', 'dir')],
           [(0, 0, 0o600), (77, USER, 0o644), (77, 78, 0o644), (USER, USER, 0o755)], mode)


@test
def a_writer_of_the_path_cannot_take_over_a_local_directory(t):
    s = site(t)
    s.change({'private/a': '1'})
    (s.app / 'private').chmod(0o700)
    os.chown(s.app, USER, USER)
    with s.runner():
        s.wait()
        write(s.target, {'private/key': 'SECRET'})
        os.chown(s.app / 'private', USER, USER)  # as if the user had made another of that name
        for text in '23':
            write(s.app, {'private/a': text})
            s.wait()
            eq(attributes(s.target / 'private'), (0, 0, 0o700))


@test(programs=['setfacl', 'getfacl'])
def a_replaced_file_keeps_its_acl_and_label(t):
    s = Site(t)
    key, label = s.target / 'key', ('security.SMACK64', b'web')
    for mode in (MERGE, MIRROR):
        s.configure(mode)
        s.run('put', s.app / 'key', '--mode', '0600', input='1')
        with s.runner():
            s.wait()
            run('setfacl', '-m', f'u:{USER}:r', key)
            os.setxattr(key, *label)
            granted = acl_of(key)
            for text, status in (('2', 0), ('SICK', 1), ('3', 0)):
                s.run('put', s.app / 'key', input=text)
                s.wait(status)
                eq((acl_of(key), s.local_changes(), s.saved()), (granted, {}, []), text)
            (s.app / 'key').chmod(0o640)
            s.wait()
            eq(acl_of(key), [line.replace('group::---', 'group::r--') for line in granted])
            (s.app / 'key').chmod(0o600)
            s.wait()
            eq((acl_of(key), os.getxattr(key, label[0])),
               (['user::rw-', 'group::---', 'other::---'], label[1]))


@test
def records_and_saved_files_are_private(t):
    s = site(t)
    write(s.target, {'conf': 'stock'}, 0o666, USER)
    with s.runner():
        s.wait()
    eq(s.saved(), ['stock'])
    for path in (s.records, *s.records.rglob('*')):
        if path.is_dir() or 'saved' not in path.parts:
            eq((path.stat().st_uid, path.stat().st_mode & 0o77), (0, 0), path)


def edit_at_random(root, rng, text):
    path = root / rng.choice(('a', 'b', 'c', 'a/a', 'a/b', 'b/a', 'a/a/a'))
    if any(p.is_symlink() or not p.is_dir() for p in path.parents):
        return
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)
    kind = rng.randrange(6)
    if kind < 2:
        write(path, {'a': text})
    elif kind < 5:
        write(path.parent, {path.name: '-> ' * (kind == 2) + text}, rng.choice((0o644, 0o600)))


@test(timeout=900)
def random_turns_lose_nothing(t):
    def snapshot():
        return contents(s.etc), {p: attributes(p) for p in s.etc.rglob('*')}

    seed = int(os.environ.get('COTERIE_SEED', 1))
    s, rng, source = Site(t), random.Random(seed), t.dir / 'tree'
    source.mkdir()
    for mode in (MERGE, MIRROR):
        shutil.rmtree(s.target, ignore_errors=True)
        s.configure(mode)
        installed = {'conf': mode}
        s.change(installed)
        with s.runner():
            s.wait()
            for turn in range(volume(8, 30, soak=100)):
                for i in range(3):
                    edit_at_random(source, rng, f'tree {mode} {turn} {i}')
                write(source, {'conf': rng.choice(('SICK', 'fine', 'fine')) + f' {mode} {turn}'})
                for i in range(2):
                    edit_at_random(s.target, rng, f'local {mode} {turn} {i}')
                found, local, tree = snapshot(), contents(s.target), contents(source)
                s.change(tree)
                try:
                    s.wait()
                except AssertionError as failure:
                    eq(snapshot(), found, turn)
                    eq('SICK' in tree['conf'] or 'is in the way' in str(failure), True, failure)
                    for path in s.target.glob('[abc]') if 'in the way' in str(failure) else ():
                        run('rm', '-r', path)
                    continue
                now = contents(s.target)
                for name, text in tree.items():
                    if mode == MIRROR or installed.get(name) != text:
                        eq(now.get(name), text, (turn, name))
                    elif name in local:
                        eq(now.get(name), local[name], (turn, name))
                eq(set(now.values()) & (set(installed.values()) - set(tree.values())), set(), turn)
                kept = {*now.values(), *installed.values(), *s.saved()}
                eq((set(local.values()) - kept, os.listdir(s.etc)), (set(), ['app']), turn)
                installed = tree

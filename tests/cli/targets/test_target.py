"""Services with a `target`, on one node: what is installed, and what stays local."""
import grp
import os
import pwd
import shutil
import subprocess

from daemon import BIN, Meter
from harness import at_most, eq, group_options, test
from target_site import USER, Site, attributes, contents, write

group_options(__name__, labels=['asan-nightly'])


@test
def only_what_passes_stays_installed(t):
    s = Site(t)
    local = {'local': 'mine', 'old/local': 'mine too'}
    write(s.target, {'conf': 'stock', **local})
    s.configure(check=f'test -f {s.target}/local')
    inodes = [(s.target / name).stat().st_ino for name in ('.', 'old', *local)]
    s.change({'conf': 'SICK', 'new': 'x'})
    with s.runner():
        s.wait(1)
        eq(contents(s.target), {'conf': 'stock', **local})
        good = {'conf': '1', 'old/a': '1', 'kind/a': '1', 'link': '-> conf', 'out': '-> /dev/null'}
        s.change(good)
        s.wait()
        for word in ('BAD', 'SICK'):
            s.change({'conf': word, 'local': 'theirs', 'kind': 'a file', 'link/a': '2'})
            s.wait(1)
            eq(contents(s.target), {**good, **local})
        s.change({'conf': '3', 'kind': '3', '.conf.swp': 'BAD'})
        s.wait()
        eq(contents(s.target), {'conf': '3', 'kind': '3', **local})
        s.change({'conf': '4', 'old': 'a file'})
        eq('local files is in the way' in s.wait(1), True)
    eq([(s.target / name).stat().st_ino for name in ('.', 'old', 'old/local')],
       inodes[:2] + inodes[3:])
    eq((os.listdir(s.etc), set(s.saved())), (['app'], {'stock', 'mine'}))


@test
def the_checks_before_a_change_see_the_target(t):
    s = Site(t)
    write(s.d.mnt, {'key': 'k', 'cert': 'c'})
    write(s.etc, {'key': 'old', 'cert': 'old'})
    s.configure(f'path = {s.d.mnt}/key\ntarget = {s.etc}/key\n'
                f'path = {s.d.mnt}/cert\ntarget = {s.etc}/cert',
                f'grep -x k {s.etc}/key && grep -x c {s.etc}/cert && test -f {s.target}/conf')
    write(t.dir / 'new', {'sub/x': 'BAD'})
    for prepare in (lambda: None, lambda: s.target.symlink_to(s.app),
                    lambda: (s.target.unlink(), s.target.mkdir())):
        prepare()
        eq(f'{s.target}/conf:BAD' in s.run('put', s.app / 'conf', input='BAD', status=1), True)
        s.run('apply', t.dir / 'new', '--to', s.app, status=1)
        s.run('edit', s.app / 'conf', EDITOR='sed -i s/./BAD/', status=1)
        s.run('put', s.d.mnt / 'key', input='x', status=1)
        s.run('put', s.app / 'conf', input='fine')
    write(s.target, {'local': 'BAD'})
    s.run('put', s.app / 'conf', input='fine', status=1)
    eq(contents(s.etc), {'key': 'old', 'cert': 'old', 'app/local': 'BAD'})


@test
def local_changes_are_shown_published_discarded_and_saved(t):
    s = Site(t)
    s.change({'conf': '1\n', 'b': '1\n', 'sub/c': '1\n'})
    with s.runner():
        s.wait()
        eq(s.local_changes(), {})
        write(s.target, {'conf': 'hotfix\n', 'local': 'mine'})
        (s.target / 'b').unlink()
        eq(s.local_changes(), {'conf': 'changed', 'b': 'removed', 'local': 'new'})
        eq('-1\n+hotfix\n' in s.run('service', 'diff', 'app'), True)
        doctor = subprocess.run([BIN / 'coterie', 'doctor', '--json'], env=s.env, text=True,
                                capture_output=True).stdout
        for said in (s.run('service', 'diff', 'app'), s.run('service', 'status'), doctor, s.wait()):
            eq(('service publish app' in said, 'service discard app' in said), (True, True), said)
        (s.target / 'local').unlink()
        s.run('service', 'discard', 'app', s.target / 'b')
        eq(s.local_changes(), {'conf': 'changed'})
        (s.target / 'b').rename(s.target / 'sub/renamed')
        eq('would stay local' in s.run('service', 'publish', 'app', status=1), True)
        (s.target / 'sub/renamed').unlink()
        s.run('service', 'publish', 'app')
        s.wait()
        published = {'conf': 'hotfix\n', 'sub/c': '1\n'}
        eq((contents(s.app), s.local_changes(), s.saved()), (published, {}, []))
        write(s.target, {'conf': 'BAD'})
        s.run('service', 'publish', 'app', status=1)
        eq(f'saved 1 local file in {s.records}' in s.run('service', 'discard', 'app'), True)
        shutil.rmtree(s.target)  # as a purge does
        s.run('service', 'publish', 'app', status=1)
        s.run('service', 'discard', 'app')
        eq((contents(s.target), contents(s.app)), (published, published))
        write(s.target, {'conf': 'second', 'sub/c': 'third'})
        s.change({'conf': '2'})
        s.wait()
        eq((contents(s.target), s.saved()), ({'conf': '2'}, ['BAD', 'second', 'third']))
        eq(f'saved 2 local files in {s.records}' in s.run('log'), True)
    write(s.target, {'conf': 'here'})
    s.change({'conf': 'there'})
    eq('changed in the tree too' in s.run('service', 'publish', 'app', status=1), True)
    eq('no such service' in s.run('service', 'diff', 'other', status=1), True)


@test
def links_into_the_tree_arrive_as_content(t):
    s = Site(t)
    own = (s.d.mnt / '.coterie/local').resolve()
    write(s.d.mnt, {'tls/key': 'key'})
    (s.d.mnt / 'tls').chmod(0o700)
    write(s.app, {'node': '-> ../.coterie/local/node', 'dir': f'-> {s.d.mnt}/.coterie/local/dir',
                  'key': '-> ../tls/key', 'enabled': f'-> {s.target}/conf'})
    s.target.symlink_to(s.app)
    shared = {'conf': 'one\n', 'key': 'key', 'enabled': f'-> {s.target}/conf'}
    with s.runner():
        s.wait()
        eq((s.target.is_symlink(), contents(s.target)), (False, shared))
        eq(attributes(s.target / 'key'), (0, 0, 0o600))
        for text in ('1', '2'):
            write(own, {'node': text, 'dir/a': text})
            s.wait()
            eq(contents(s.target), {**shared, 'node': text, 'dir/a': text})
        s.run('put', own / 'node', input='BAD', status=1)
        write(s.target, {'node': '3'})
        s.run('service', 'publish', 'app')
        eq(((s.app / 'node').is_symlink(), (own / 'node').read_text()), (True, '3'))
        write(own, {'dir/loop': '-> .'})
        eq('Too many levels' in s.wait(1), True)


@test
def owners_are_local(t):
    s = Site(t)
    write(s.target, {'conf': 'stock'}, owner=USER)
    (s.app / 'conf').chmod(0o640)
    with s.runner():
        s.wait()
        eq(attributes(s.target / 'conf'), (USER, USER, 0o640))
        os.chown(s.target / 'conf', 77, 78)
        write(s.target, {'conf': 'edited'}, 0o640, 77)
        s.run('service', 'discard', 'app')
        eq(attributes(s.target / 'conf'), (77, 77, 0o640))
        s.run('put', s.app / 'conf', input='SICK')
        s.wait(1)
        eq(attributes(s.target / 'conf'), (77, 77, 0o640))
    s.run('put', s.app / 'conf', input='one\n')
    s.configure('owner = daemon:bin')
    with s.runner():
        s.wait()
    eq(attributes(s.target / 'conf'),
       (pwd.getpwnam('daemon').pw_uid, grp.getgrnam('bin').gr_gid, 0o640))
    s.configure('owner = daemon:no-such-group')
    with s.runner():
        eq('no-such-group: this node has no such' in s.wait(1), True)
    write(s.app, {'conf': 'valid'})
    s.configure('owner = no-such-user:bin')
    with s.runner():
        said = s.wait(1)
        eq(('fails on this node' in said, 'the rollout failed' in said), (True, False), said)


@test
def a_writer_of_the_path_gains_nothing(t):
    s = Site(t)
    outside = t.dir / 'outside'
    write(outside, {'secret': 'SECRET'}, 0o600)
    write(s.d.mnt, {'secret': 'SECRET', 'app/roots': 'SECRET'}, 0o600)
    write(s.d.mnt, {'closed/secret': 'SECRET'})
    write(s.target, {'private/key': 'local', 'local-link': f'-> {outside}'})
    for directory in (s.d.mnt / 'closed', s.target / 'private'):
        directory.chmod(0o700)
    os.chown(s.app, USER, USER)
    write(s.app, {'tool': 'x', 'out': f'-> {outside}', 'private/a': 'x', 'local-link/a': 'x'},
          0o6755, USER)
    os.mkfifo(s.app / 'fifo')
    with s.runner():
        s.wait()
        eq((attributes(s.target / 'tool'), (s.target / 'fifo').exists()),
           ((USER, USER, 0o755), False))
        (s.app / 'out').unlink()
        write(s.app, {'out/secret': 'replaced'}, owner=USER)
        (s.app / 'private').chmod(0o777)
        (s.app / 'roots').rename(s.app / 'tool')
        s.wait()
        eq(contents(outside), {'secret': 'SECRET'})
        eq([attributes(s.target / n) for n in ('tool', 'private')], [(0, 0, 0o600), (0, 0, 0o700)])
        for text in ('../secret', '../closed/secret', '../closed', f'{s.app}/tool'):
            write(s.app, {'peek': '-> ' + text}, owner=USER)
            eq('may not read' in s.wait(1), True, text)
            eq(os.path.lexists(s.target / 'peek'), False)
            (s.app / 'peek').unlink()


@test
def a_writer_of_the_path_gets_no_local_secret(t):
    s = Site(t)
    user = pwd.getpwnam('daemon').pw_uid
    s.configure('owner = daemon:daemon')
    s.app.chmod(0o777)
    write(s.app, {'roots/a': 'x', 'others/a': 'x', 'own': 'x'}, owner=user)
    write(s.target, {'roots/key': 'SECRET', 'others/key': 'SECRET', 'key': 'SECRET'}, 0o600)
    for name, owner in (('roots', 0), ('others', USER)):
        for directory, uid in ((s.target / name, owner), (s.app / name, user)):
            directory.chmod(0o700)
            os.chown(directory, uid, uid)
    with s.runner():
        s.wait()
        (s.target / 'key').rename(s.target / 'own')
        s.run('service', 'publish', 'app')
        s.wait()
    for path in (s.target / 'roots', s.target / 'others', s.target / 'own', s.app / 'own'):
        eq((path.stat().st_uid, path.stat().st_mode & 0o77), (0, 0), path)


@test
def nothing_empties_a_target(t):
    s = Site(t)
    write(s.d.mnt, {'file': 'text'})
    s.configure(f'path = {s.d.mnt}/file\ntarget = {s.etc}/new/file')
    whole = {'app/conf': 'one\n', 'new/file': 'text'}
    with s.runner():
        s.wait()
        for step in (lambda: write(s.d.mnt, {'file': ''}), lambda: s.change({'.git/HEAD': 'x'}),
                     lambda: shutil.rmtree(s.app)):
            step()
            s.wait(1)
            eq(contents(s.etc), whole)
    write(s.app, {'conf': 'one\n'})
    s.configure()  # without the second target
    with s.runner():
        s.wait()
        s.change({'conf': 'SICK'})
        s.wait(1)
        s.d.stop()
        s.run('service', 'recover')
    eq(contents(s.etc), whole)


@test
def a_target_cannot_hold_the_tree_or_the_definitions(t):
    s = Site(t)
    for s.target in (s.d.mnt / 'copy', s.services, s.services / 'new.conf', t.dir):
        s.configure()
        eq('cannot overlap' in s.run('put', s.app / 'conf', status=1), True)


@test
def two_services_share_a_target(t):
    s = Site(t)
    s.define('web', f'path = {s.d.mnt}/web\ntarget = {s.target}\nreload = true\nsettle = 100ms\n')
    with s.runner(2):
        for i in '123':
            files = {f'{name}/{sub}{name}{i}': i for name in ('app', 'web') for sub in ('', 'd/')}
            s.change(files, s.d.mnt)
            s.wait()
            s.run('service', 'wait', 'web')
            eq(contents(s.target), {name[4:]: i for name in files})
    eq(s.saved(), [])


@test
def a_rollout_reads_only_what_has_changed(t):
    s = Site(t)
    files = {f'{n % 20}/{n}': str(n) for n in range(100)}
    s.change(files)
    with s.runner():
        s.wait()
        with Meter(s.d) as meter:
            (s.app / '0/0').write_text('new')
            s.wait()
        at_most(meter['opens'], 20, 'opens')
        # Nor does it overlook changes of names and rights, whatever the times say.
        times = (s.app / '1').stat()
        (s.app / '1/1').rename(s.app / '1/moved')
        os.utime(s.app / '1', ns=(times.st_atime_ns, times.st_mtime_ns))
        (s.app / '2/2').chmod(0o600)
        (s.app / '3/3').unlink()
        (s.app / '4/link').symlink_to('4')
        s.wait()
        eq(contents(s.target), contents(s.app))
        eq((s.target / '2/2').stat().st_mode & 0o777, 0o600)

"""Sequences of `coterie service adopt`, `publish`, `discard` and `undo` on one node."""
import os
import shutil
import subprocess
import time

from daemon import BIN, wait_until
from harness import eq, group_options, test
from target_site import Site, contents, write

group_options(__name__, labels=['asan-nightly'])

MERGE = 'install = merge'


def says(said, *texts):
    eq([text for text in texts if text not in said], [], said)


def site(t, files, extra=''):
    s = Site(t)
    s.configure(f'{MERGE}\n{extra}')
    s.change(files)
    return s


def adopt(s, *options, status=0):
    """Without systemd, so that no unit of this machine is touched."""
    write(s.t.dir / 'bin', {'systemctl': '#!/bin/sh\nexit 1\n'}, 0o755)
    return s.run('service', 'adopt', 'app', s.target, *options, status=status,
                 PATH=f'{s.t.dir}/bin:{os.environ["PATH"]}')


def roll_out(s, status=0):
    with s.runner():
        return s.wait(status)


@test
def a_new_adoption_is_a_first_installation(t):
    tree = {'conf': 'hardened', 'sites/shop': 'shop'}
    s = site(t, tree)
    roll_out(s)
    definition = s.services / 'app.conf'
    whole = definition.read_text()
    for text in whole, f'path = {s.app}\nreload = true\nsettle = 100ms\n':
        if text == whole:
            definition.unlink()
            s.run('service', 'run')
        shutil.rmtree(s.target)
        write(s.target, {'conf': 'stock', 'sites/default': 'welcome'})
        s.define('app', text)
        says(adopt(s, status=1), 'conf differs', 'shop will be added', 'default stays local')
        adopt(s, '--yes')
        says(roll_out(s), 'sites/default')
        eq(contents(s.target), {**tree, 'sites/default': 'welcome'})


@test
def adopt_deletes_within_a_turn(t):
    s = site(t, {'conf': '1'}, 'exclude = *.key')
    kept = {'conf': '1', 'tls/node.key': 'key'}
    write(s.target, {**kept, 'tls/old': 'old', 'sites/default': 'BAD'})
    adopt(s, '--yes', status=1)
    says(adopt(s, '--delete', status=1), 'default will be saved and removed', 'nothing was changed')
    adopt(s, '--delete', '--yes')
    with s.runner():
        s.run('service', 'wait', 'app', '--exact')
    eq((contents(s.target), s.saved()), (kept, ['BAD', 'old']))

    write(s.target, {'needed': 'x'})
    s.define('app', f'path = {s.app}\ntarget = {s.target}\n{MERGE}\nexclude = *.key\n'
             f'settle = 100ms\nreload = test -e {s.target}/needed\n')
    for options, status in (['--delete'], 1), ([], 0):
        adopt(s, '--yes', *options)
        roll_out(s, status)
        eq(contents(s.target), {**kept, 'needed': 'x'})


@test
def discard_checks_and_loads(t):
    s = Site(t)
    test_of = f'! grep -f {t.dir}/%s {s.target}/conf'
    steps = dict.fromkeys(('check', 'reload'), '')
    write(t.dir, steps)
    s.define('app', f'path = {s.app}\ntarget = {s.target}\n{MERGE}\nsettle = 100ms\n'
             f'check = {test_of % "check"}\nstandby = test -e {t.dir}/stopped\n'
             f'reload = cat {s.target}/conf >>{s.log}; {test_of % "reload"}\n')
    roll_out(s)
    s.d.stop()
    for refusals, status, said, loaded in (
            ({}, 0, 'was reloaded', ['one']),
            ({'check': 'one'}, 1, 'put back', []),
            ({'reload': 'one'}, 1, 'put back', ['one', 'fix']),
            ({'check': '.'}, 0, 'fails with them too', []),
            ({'stopped': ''}, 0, 'standby', [])):
        write(t.dir, {**steps, **refusals, 'log': '', 'etc/app/conf': 'fix\n'})
        says(s.run('service', 'discard', 'app', status=status), said)
        eq((contents(s.target), s.log.read_text().split()),
           ({'conf': 'fix\n' if status else 'one\n'}, loaded))


@test
def a_rollout_waits_for_discard(t):
    s = site(t, {'conf': '1', 'other': '1'},
             f'timeout = 200s\nhealth = test -z "$PAUSE" || {{ touch {t.dir}/began; '
             f'until test -e {t.dir}/go; do sleep 0.1; done; }}')
    with s.runner():
        s.wait()
        write(s.target, {'conf': 'edited'})
        with subprocess.Popen([BIN / 'coterie', 'service', 'discard', 'app'],
                              env={**s.env, 'PAUSE': '1'}, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as discard:
            try:
                wait_until((t.dir / 'began').exists, 100, 'the health test')
                s.change({'conf': '1', 'other': '2'})
                wait_until(lambda: s.status()['app']['nodes'][0]['phase'] == 'running', 100, 'it')
            finally:
                (t.dir / 'go').touch()
        s.wait()
    eq((discard.returncode, contents(s.target)), (0, {'conf': '1', 'other': '2'}))


@test
def a_publication_is_corrected_and_saved_when_it_is_undone(t):
    tree = {'conf': '1', 'gone': '1'}
    s = site(t, tree)
    with s.runner():
        s.wait()
        (s.target / 'gone').unlink()
        write(s.target, {'conf': 'SICK', 'new/a': 'SICK'})
        s.run('service', 'publish', 'app', '--new')
        s.wait(1)
        shutil.rmtree(s.target / 'new')
        write(s.target, {**tree, 'conf': '2'})
        s.run('service', 'publish', 'app')
        s.wait()
        eq((contents(s.app), s.saved()), ({**tree, 'conf': '2'}, []))
        write(s.target, {'conf': 'precious fix', 'shop': 'precious site'})
        s.run('service', 'publish', 'app', '--new')
        s.wait()
        for files in tree, {**tree, 'conf': '3'}:
            s.change(files)
            s.run('service', 'wait', 'app', '--exact')
            eq((contents(s.target), s.saved()), (files, ['precious fix', 'precious site']))


@test
def publish_removes_nothing_behind_a_link(t):
    s = site(t, {'conf': '1', 'tls': '-> ../certbot/live', 'node': '-> ../.coterie/local/node'})
    write(s.d.mnt / 'certbot', {'archive/key1': 'key', 'live/key': '-> ../archive/key1'})
    write((s.d.mnt / '.coterie/local').resolve(), {'node': '1'})
    write(s.app, {'alias': f'-> {s.app}/conf'})
    roll_out(s)
    for name in 'tls/key', 'tls', 'node', 'alias':
        (s.target / name).rename(t.dir / os.path.basename(name))
        says(s.run('service', 'publish', 'app', status=1), 'which publish does not remove')
        s.run('service', 'discard', 'app')
        eq((s.app / name).exists(), True)


@test
def publish_makes_links_relative_and_needs_the_tree(t):
    s = site(t, {'all/shop': '1'})
    with s.runner():
        s.wait()
        write(s.target, {'on/shop': f'-> {s.target}/all/shop'})
        s.run('service', 'publish', 'app', '--new')
        s.wait()
    files = {'all/shop': '1', 'on/shop': '-> ../all/shop'}
    eq((contents(s.app), contents(s.target), s.saved()), (files, files, []))
    s.d.stop()
    s.run('service', 'publish', 'app', status=3)


@test
def a_published_file_is_as_new_as_the_other_nodes_copies(t):
    s = site(t, {'zone': '1'})
    roll_out(s)
    write(s.target, {'zone': 'from a backup'})
    os.utime(s.target / 'zone', (1000, 1000))
    s.run('service', 'publish', 'app')
    assert (s.target / 'zone').stat().st_mtime > 1000


@test
def wait_reloads_once_after_a_loaded_local_file_is_removed(t):
    s = Site(t)
    s.define('app', f'path = {s.app}\ntarget = {s.target}\n{MERGE}\nsettle = 100ms\n'
             f'reload = echo $(ls {s.target}) >>{s.log}\n')
    write(s.target, {'stray': 'x'})
    with s.runner():
        s.run('service', 'wait', 'app', '--exact', status=1)
        (s.target / 'stray').unlink()
        for _ in range(2):
            s.run('service', 'wait', 'app', '--exact')
            eq(s.log.read_text(), 'conf stray\nconf\n')


@test
def wait_reloads_after_a_loaded_fix_is_taken_back_but_loads_no_later_edit(t):
    s = Site(t)
    s.define('app', f'path = {s.app}\ntarget = {s.target}\n{MERGE}\nsettle = 100ms\n'
             f'reload = cat {s.target}/[ab] >{s.log}\n')

    def served_after(place, files):
        time.sleep(0.05)  # the clock of files has to move on
        write(place, files)
        s.run('service', 'wait', 'app')
        return s.log.read_text()

    write(s.app, {'a': 'a', 'b': 'b'})
    with s.runner():
        s.run('service', 'wait', 'app')
        eq(served_after(s.target, {'a': 'A', 'b': 'B'}), 'ab')
        eq(served_after(s.app, {'other': '1'}), 'AB')
        eq(served_after(s.target, {'a': 'a'}), 'aB')
        eq(served_after(s.target, {'a': 'A'}), 'aB')
        eq(served_after(s.app, {'other': '2'}), 'AB')
        eq(served_after(s.target, {'a': 'a', 'b': 'unfinished'}), 'AB')
        eq(served_after(s.target, {'b': 'b'}), 'ab')


@test
def wait_reloads_after_a_fix_that_somebody_else_has_loaded_is_taken_back(t):
    s = Site(t)
    load = f'echo $(cat {s.target}/[abc]) >>{s.log}'
    s.define('app', f'path = {s.app}\ntarget = {s.target}\n{MERGE}\nsettle = 100ms\n'
             f'exclude = *.jnl\nreload = {load}\n')

    def loads():
        for _ in range(2):
            s.run('service', 'wait', 'app', '--exact')
        lines = s.log.read_text().split()
        s.log.write_text('')
        time.sleep(0.05)  # the clock of files has to move on
        return lines

    write(s.app, {'a': 'a', 'b': 'b'})
    with s.runner():
        eq(loads(), ['ab'])
        write(s.target, {'a': 'A', 'b': 'B'})
        s.run('service', 'discard', 'app', s.target / 'b')
        time.sleep(0.05)
        write(s.target, {'a': 'a'})
        eq(loads(), ['Ab', 'ab'])

        write(s.target, {'c': 'C'})
        subprocess.run(['sh', '-c', load], check=True)
        (s.target / 'c').unlink()
        eq(loads(), ['abC'])  # only the directory's time tells of it, as of an editor's swap file
        (s.target / 'a').chmod(0o644)
        eq(loads(), [])

        write(s.target, {'a': 'A'})
        s.run('service', 'discard', 'app')
        eq(loads(), ['ab'])
        write(s.target, {'of the service.jnl': 'x'})
        eq(loads(), [])

        write(s.target, {'c': 'C'})
        s.run('service', 'wait', 'app')
        (s.target / 'c').unlink()
        eq(loads(), [])
    (s.target / 'a').write_text('A')
    subprocess.run(['sh', '-c', load], check=True)
    (s.target / 'a').write_text('a')
    with s.runner():
        eq(loads(), ['Ab', 'ab'])


@test
def a_withdrawn_fix_is_not_hidden_by_a_stray_file_or_bad_health(t):
    s = Site(t)
    s.define('app', f'path = {s.app}\ntarget = {s.target}\n{MERGE}\nsettle = 100ms\n'
             f'reload = cat {s.target}/a >{s.log}\nhealth = grep -qv broken {s.log}\n')
    write(s.app, {'a': 'a'})
    with s.runner():
        s.run('service', 'wait', 'app')
        time.sleep(0.05)  # the clock of files has to move on
        subprocess.run(['sed', '-i.bak', 's/a/fix/', s.target / 'a'], check=True)
        s.log.write_text('fix')
        s.run('service', 'wait', 'app')
        write(s.target, {'a': 'a'})
        assert 'there is no reload' in s.run('service', 'wait', 'app')
        s.run('service', 'wait', 'app', '--exact', status=1)
        eq(s.log.read_text(), 'fix')
        s.log.write_text('broken')
        (s.target / 'a.bak').unlink()
        s.run('service', 'wait', 'app', '--exact')
        eq(s.log.read_text(), 'a')
        time.sleep(0.05)
    write(s.target, {'draft': 'x'})
    with s.runner():  # it knows that the restored file was loaded
        s.run('service', 'wait', 'app')
        (s.target / 'a').chmod((s.target / 'a').stat().st_mode)  # as a package's script may do
        assert 'there is no reload' not in s.run('service', 'wait', 'app')
        subprocess.run(['sed', '-i.bak', '', s.target / 'a'], check=True)  # after an unseen fix
        assert 'there is no reload' in s.run('service', 'wait', 'app')
        s.run('service', 'wait', 'app', '--exact', status=1)

"""Checks of the records of targets and rollouts that a release left, for test_released.py."""
import contextlib
import json
import os
import shutil
import subprocess

from daemon import BIN, wait_until
from harness import eq
from machine import own_mounts, run
from released_files import (FIXTURE, agree, coterie, revert_to_each, same_contents, stop_and_check,
                            unpack)

LOCAL = FIXTURE / 'local'


def unpack_in_place(t, version):
    """Puts the files at the paths where they were written."""
    own_mounts()
    os.environ.pop('COTERIE_SERVICES_DIR', None)
    os.environ['COTERIE_RUN_DIR'] = str(FIXTURE / 'run')
    run('mount', '-n', '-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', '/run')
    FIXTURE.mkdir()
    run('mount', '-n', '--bind', t.dir, FIXTURE)
    expected = unpack(FIXTURE, version)
    run('mount', '-n', '--bind', FIXTURE / 'lib', '/var/lib')
    run('mount', '-n', '-t', 'overlay', '-o', f'ro,lowerdir={FIXTURE}/etc:/etc', 'overlay', '/etc')
    # The mark of an exchange names the inode number of the copy, which tar does not keep.
    for mark in list(LOCAL.glob('half/.coterie-work-*/copy-is-*')):
        copy = mark.with_name('copy')
        if (copy / 'mine').exists():  # already exchanged with the original
            copy = LOCAL / 'half/b'
        mark.rename(mark.with_name(f'copy-is-{copy.stat().st_ino}'))
    return expected


def an_interrupted_installation_is_taken_back(t, version):
    expected = unpack_in_place(t, version)
    original, = LOCAL.glob('half/.coterie-work-*/copy/mine')
    inode = original.parent.stat().st_ino
    coterie('service', 'recover')
    same_contents(LOCAL / 'half', expected / 'target-half')
    eq((LOCAL / 'half/b').stat().st_ino, inode)


def the_record_of_a_target_shows_and_discards_local_changes(t, version):
    expected = unpack_in_place(t, version)
    agree(json.loads(coterie('service', 'diff', 'web', '--json'))['changes'],
          json.loads((expected / 'local-changes.json').read_text())['changes'], 'path', 'change')
    discard_web()
    same_contents(LOCAL / 'web', expected / 'target-web')


def discard_web():
    shutil.rmtree(LOCAL / 'web/dir')
    (LOCAL / 'web/single').unlink()
    coterie('service', 'discard', 'web')


@contextlib.contextmanager
def running():
    with subprocess.Popen([BIN / 'coterie', 'service', 'run']) as runner:
        try:
            yield
        finally:
            runner.terminate()


def wait_for(d, *services):
    for name in services:
        wait_until(lambda: d.coterie('service', 'wait', name, '--timeout', '20s',
                                     check=False).returncode == 0, 60, name)


def fail_web_and_finish(d, expected, *services):
    """Runs the runner until it has reverted a bad change of web, and all services are current."""
    for name in 'web/conf', 'shared/certificate':
        (d.mnt / name).write_text('BAD\n')
    with running():
        wait_until(lambda: 'good' in (d.mnt / 'web/conf').read_text(), 60, 'the revert of web')
        same_contents(d.mnt / 'web', expected / 'good')
        eq((d.mnt / 'shared/certificate').read_text(), 'good\n')
        wait_for(d, 'web', *services)


def rollouts_go_on_from_their_records(t, version):
    """Only the records know the last good state of web, and that the copy of trial is unproven."""
    expected = unpack_in_place(t, version)
    coterie('service', 'recover')
    discard_web()
    d = t.daemon(FIXTURE, start=False)
    d.command = lambda: [BIN / 'coteried', '--config', '/etc/coterie/coterie.conf',
                         '--run-dir', d.run_dir, '--log-file', d.log]
    d.start()
    eq(coterie('get', 'acknowledge'), 'local\n')
    fail_web_and_finish(d, expected, 'trial', 'half')
    eq((FIXTURE / 'reloads').read_text().split(), ['good', 'unproven'])
    eq([(LOCAL / 'half/b' / name).read_text() for name in ('three', 'mine')], ['new\n', 'local\n'])
    same_contents(LOCAL / 'web', expected / 'target-web')
    eq([path.read_text() for path in FIXTURE.glob('lib/**/saved/**/*') if path.is_file()],
       ['local\n'], 'nothing that was installed counts as a local change')
    revert_to_each(d, expected, 'at', ['1.51', '1.81'])
    stop_and_check(d)


def interrupted_turns_are_taken_back(t, version):
    """Only the record of trial has the owner, ACL and xattr of the file that its turn replaced."""
    expected = unpack_in_place(t, version)
    coterie('service', 'recover')
    for name in 'web', 'trial', 'half', 'early':
        same_contents(LOCAL / name, expected / f'target-{name}')


def a_record_with_a_base_shows_and_discards_local_changes(t, version):
    expected = unpack_in_place(t, version)
    texts = (coterie('service', 'diff', 'web', '--json'),
             (expected / 'local-changes.json').read_text())
    agree(*([c for c in json.loads(text)['changes'] if c['change'] != 'new'] for text in texts),
          'path', 'change')
    discard_web()
    same_contents(LOCAL / 'web', expected / 'installed-web')


def merging_rollouts_go_on_from_their_records(t, version):
    """Only the records know which files are local changes, and which owners the tree had."""
    expected = unpack_in_place(t, version)
    coterie('service', 'recover')
    d = t.daemon(FIXTURE, db=FIXTURE / 'db/tree.db')
    os.chown(d.mnt / 'early/one', 77, -1)
    fail_web_and_finish(d, expected, 'trial', 'half', 'early')
    same_contents(LOCAL / 'web', expected / 'target-web')
    for name in 'trial', 'half', 'early':
        run('diff', '-r', d.mnt / name, LOCAL / name)
    eq((FIXTURE / 'reloads').read_text().split(), ['hotfix', 'unproven'])
    eq((LOCAL / 'early/one').stat().st_uid, 77)
    eq({path.read_text() for path in FIXTURE.glob('lib/**/saved/**/*') if path.is_file()},
       {'hotfix\n', 'local\n'}, 'nothing that was installed counts as a local change')
    revert_to_each(d, expected, 'at')
    stop_and_check(d)


def an_encrypted_report_is_read(t, version):
    unpack_in_place(t, version)
    d = t.daemon(FIXTURE, db=FIXTURE / 'db/tree.db')
    shutil.copy(FIXTURE / 'sealed/service.key', d.run_dir)
    d.coterie('node', 'set', 'coterie.service.web', (FIXTURE / 'sealed/report').read_text().strip())
    said = d.coterie('service', 'status', 'web', '--json', check=False).stdout
    assert 'BAD secret' in said, said


def a_node_remembers_exclusions_acls_and_former_targets(t, version):
    expected = unpack_in_place(t, version)
    run('mount', '-n', '--bind', FIXTURE / 'defs', '/etc/coterie/services.d')
    d = t.daemon(FIXTURE, db=FIXTURE / 'db/tree.db')
    got = json.loads(coterie('service', 'diff', 'web', '--json'))
    wanted = json.loads((expected / 'local-changes.json').read_text())
    for key in 'changes', 'excluded', 'replaced':
        agree(got[key], wanted[key], 'path')
    shutil.rmtree(LOCAL / 'web/closed')  # now only the record has its ACLs
    coterie('service', 'discard', 'web')
    same_contents(LOCAL / 'web', expected / 'target-web')

    shutil.copy(expected / 'former.conf', FIXTURE / 'defs')
    coterie('service', 'adopt', 'former', '--yes')
    (d.mnt / 'web/published').write_text('third\n')
    run('mkdir', '-m', '755', d.mnt / 'web/left')
    with running():
        wait_for(d, 'web', 'fresh', 'former')
        eq(sorted(os.listdir(LOCAL / 'fresh')), ['conf', 'later'], 'adoption.2')
        eq((LOCAL / 'former/conf').read_text(), 'tree\n', 'retired.2')
        saved = FIXTURE.glob('lib/coterie-service/web/saved/**/published')
        assert 'second\n' in [path.read_text() for path in saved], 'published.2'
        eq((LOCAL / 'web/left').stat().st_mode & 0o7777, 0o755, 'left.2')
        run('grep', '-w', 'absent', *(d.mnt / '.coterie/self').iterdir())  # of `service leave`
    revert_to_each(d, expected, 'at')
    stop_and_check(d)

"""/etc/pve/cluster-id is made once, and neither a program nor a command changes it."""
import errno
import json
import os
import re
import stat

import daemon
from harness import eq, fails, test
from hosts import DATABASE, PATIENCE, WWW_DATA, Host, corosync_conf, wait_until
from splitting import PAIR_AND_VOTER, STALE, force, records_on, running, wait_writable

ID, KNOWN, OTHER = '/etc/pve/cluster-id', 'abcdefghijklmnop2345', 'z' * 20 + '\n'
LINE = 'mode /cluster-id file=0440'
STAYS = 'cluster-id stays as it is'


def id_of(host):
    path = host.path(ID)
    st, text = path.stat(), path.read_text()
    eq((stat.S_IMODE(st.st_mode), st.st_uid, st.st_gid), (0o440, 0, WWW_DATA))
    eq(bool(re.fullmatch(r'[a-z2-7]{20}\n?', text)), True, text)
    return text


def rule_of(host):
    """The lines of all rules."""
    rules = json.loads(host.coterie('rule', 'list', '--json').stdout)
    return [line for rule in rules for line in rule['lines']]


def position(host):
    return '%(epoch)d.%(sequence)d' % host.status()


def switched_earlier(t, prepare=lambda path: None):
    """A stopped host with the path rule of 0.10.0, and a line of its administrator."""
    host = Host(t.dir)
    host.import_sample()
    host.tree.mkdir()
    host.run(daemon.BIN / 'coteried', '--standalone', '--db', DATABASE, '/etc/pve')
    lines = [line for line in rule_of(host) if line != LINE] + ['mode /own file=0600']
    host.path('/run/rule').write_text('\n'.join(lines))
    host.coterie('rule', 'add', 'pmxcfs', '--replace', '--file', '/run/rule')
    (host.tree / 'corosync.conf').unlink()
    prepare(host.path(ID))
    host.stop(pid=host.status()['pid'])
    return host, lines


@test
def no_system_call_changes_it(t):
    host = Host(t.dir)
    host.start()
    path, first, before = host.path(ID), id_of(host), host.status()['digest']
    for mode in 'w', 'a', 'r+':
        fails(errno.EACCES, open, path, mode)
    fails(errno.EACCES, os.truncate, path, 0)
    fails(errno.EACCES, os.utime, path)
    fails(errno.EACCES, os.unlink, path)
    fails(errno.EACCES, os.link, path, host.tree / 'other')
    fails(errno.EACCES, os.rename, path, host.tree / 'other')
    eq(host.status()['digest'], before)
    for name in 'other', 'cluster-id.tmp.1':
        (host.tree / name).write_text(OTHER)
        fails(errno.EACCES, os.rename, host.tree / name, path)
        (host.tree / name).unlink()
    host.run('flock', ID, 'true')
    fails(errno.EPERM, os.chmod, path, 0o640)
    os.chown(path, 0, WWW_DATA)
    host.write('below/cluster-id', 'an ordinary name')
    (host.tree / 'below/cluster-id').unlink()
    host.coterie('restart')
    fails(errno.EACCES, os.unlink, path)
    host.stop()
    host.start()
    eq(id_of(host), first)
    host.stop()


@test
def commands_leave_it_alone(t):
    host, _ = switched_earlier(t)
    host.start('-l')
    users, former = host.tree / 'user.cfg', id_of(host)
    host.run('mkdir', '/run/source')
    host.path('/run/source/cluster-id').write_text(OTHER)
    users.write_text('saved\n')
    saved = position(host)
    host.coterie('dump', '/run/tree.tar')
    host.coterie('repo', 'init', '/run/repo')
    host.coterie('repo', 'backup', '/run/repo')
    host.path(ID).unlink()
    host.stop()
    host.start()
    present = id_of(host)
    eq(present != former, True)

    users.write_text('changed\n')
    for argv in (('undo', '/etc/pve', '--from', saved, '--to', position(host), '--yes'),
                 ('revert', '/etc/pve', '--to', saved, '--yes'),
                 ('load', '/run/tree.tar', '--merge'),
                 ('repo', 'restore', '/run/repo', 'latest', '--to', '/etc/pve', '--overwrite')):
        told = host.coterie(*argv).stderr.count(STAYS)
        eq((users.read_text(), id_of(host), told), ('saved\n', present, 1), argv)
        users.write_text('changed\n')
    for argv, text in ((('put', ID), 'pmxcfs -l'), (('revert', ID, '--to', saved, '--yes'), STAYS)):
        done = host.coterie(*argv, check=False)
        eq((done.returncode, text in done.stderr, id_of(host)), (1, True, present), done.stderr)
    for text, says in (OTHER, True), (present, False), (None, False):
        source = host.path('/run/source/cluster-id')
        source.write_text(text) if text else source.unlink()
        host.path('/run/source/user.cfg').write_text(str(text))
        done = host.coterie('apply', '/run/source', '--delete', '--yes', '--keep-rights')
        eq((users.read_text(), id_of(host), STAYS in done.stderr), (str(text), present, says))
    host.stop()


@test
def a_host_that_was_switched_earlier_gets_one(t):
    host, lines = switched_earlier(t, lambda path: path.with_name('last').write_text('x'))
    host.start()
    first = id_of(host)
    eq(rule_of(host), [*lines, LINE])
    changes = host.coterie('undo', '/etc/pve', '--dry-run').stdout
    eq(('/last' in changes, 'cluster-id' in changes), (True, False), changes)
    host.coterie('rule', 'add', 'pmxcfs', '--replace', '--file', '/run/rule')  # as before
    host.coterie('export', 'pmxcfs', '/run/out.db')
    host.stop()
    host.run('sh', '-c', f'rm -r {DATABASE}*')
    host.run('cp', '/run/out.db', DATABASE)
    host.start()
    eq(id_of(host), first)
    host.stop()


@test
def a_valid_id_is_kept_and_other_content_is_replaced(t):
    for text, stays in (KNOWN, True), ('', False), (KNOWN.upper(), False), (KNOWN + '\n\n', False):
        host, _ = switched_earlier(t, lambda path: path.write_text(text))
        host.coterie('export', 'pmxcfs', '/run/out.db', '--from', DATABASE)
        host.start()
        eq(id_of(host) == text, stays, text)
        host.stop()


@test
def a_directory_is_left_alone_until_it_is_removed(t):
    host, _ = switched_earlier(t, lambda path: path.mkdir())
    host.start()
    host.path(ID).rmdir()
    host.wait_for_id()
    id_of(host)
    host.stop()


@test
def local_mode_lets_it_go_but_not_change(t):
    host = Host(t.dir)
    host.start('-l')
    path, first = host.path(ID), id_of(host)
    host.write('corosync.conf', corosync_conf(1))
    fails(errno.EACCES, path.write_text, OTHER)
    host.coterie('restart')
    path.rename(host.tree / 'former')
    fails(errno.EACCES, os.rename, host.tree / 'former', path)
    fails(errno.EACCES, path.write_text, OTHER)
    fails(errno.EACCES, path.mkdir)
    host.stop()
    host.start('-l')
    (host.tree / 'corosync.conf').unlink()
    eq(path.exists(), False)
    host.stop()
    host.start()
    eq(id_of(host) != first, True)
    host.stop()


@test(timeout=400)
def a_cluster_makes_one_when_most_nodes_are_synced(t):
    with running(t, PAIR_AND_VOTER) as cluster:
        first, second = cluster.hosts
        for host in cluster.hosts:
            host.wait_for_id()
            fails(errno.EACCES, host.path(ID).unlink)
        former = id_of(first)
        eq(id_of(second), former)
        cluster.stop(second)
        cluster.stop(first)
        first.start('-l')
        first.path(ID).unlink()
        first.stop()
        cluster.start(first)
        force(first, STALE)
        first.write('user.cfg', 'alone')
        eq(first.path(ID).exists(), False, 'one node of three')
        cluster.start(second)
        wait_writable(first, second)
        for host in cluster.hosts:
            host.wait_for_id()
        eq((id_of(second), id_of(first) != former), (id_of(first), True))


@test(timeout=400)
def conflict_records_do_not_change_it(t):
    with running(t, PAIR_AND_VOTER) as cluster:
        first, second = cluster.hosts
        second.wait_for_id()
        present = id_of(second)
        cluster.stop(second)
        wait_writable(first)
        first.write('newer', 'x')
        second.start('-l')
        second.path(ID).unlink()
        second.write('lost', 'x')
        second.stop()
        cluster.start(second)
        wait_writable(first, second)
        wait_until(lambda: records_on(second) == {'cluster-id', 'lost'}, PATIENCE, 'the records')
        eq(second.coterie('conflicts', 'apply', '/cluster-id', check=False).returncode, 1)
        eq(STAYS in second.coterie('conflicts', 'apply', '--all').stderr, True)
        eq((id_of(first), id_of(second), (first.tree / 'lost').read_text(), records_on(second)),
           (present, present, 'x', set()))

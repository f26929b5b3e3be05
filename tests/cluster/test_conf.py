"""corosync.conf is checked before it is written, reaches every member, and is never reverted."""
import fcntl
import json
import os
import re
import shlex
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import Layout, on
from harness import eq

ALL = (1, 2, 3)
DRAFT = '/etc/corosync/draft'


def path(c, node, name='corosync.conf'):
    return c.dir / ('node%d' % node) / 'etc' / name


def installed(c):
    return [path(c, n).read_text() for n in ALL]


def run(c, text, *words, node=1):
    path(c, node, 'draft').write_text(text)
    return c.coterie(node, '--timeout', 60, 'cluster', 'conf', *words, check=False)


def refused(done, *words):
    eq((done.returncode, done.stderr.count('\n')), (1, 1), done.stdout + done.stderr)
    for word in words:
        eq(word in done.stderr, True, done.stderr)


def loaded(c, node, key):
    return c.inside(node, 'corosync-cmapctl', '-g', key, check=False).stdout.split('= ')[-1].strip()


def with_version(text, version):
    return re.sub(r'config_version: \d+', 'config_version: %d' % version, text)


def faulty_files_change_nothing(c):
    c.wait_primary(ALL, 30, synced=3)
    before = installed(c)
    text = before[0]
    absent = ''.join('node {\nnodeid: %d\nring0_addr: 10.77.0.%d\n}\n' % (n, n) for n in (4, 5, 6))
    for verb in ('apply', 'put'):
        for draft, words in (
                (re.sub(r'(token: \d+)', r'\1 # ms', text), ['corosync -t', 'line 7', '# ms']),
                (text.replace('aes256', 'aes265'), ['corosync -t', 'line 5', 'cipher']),
                ('\ufeff' + text, ['line 1', 'byte order mark']),
                (re.sub(r'\s*nodeid: 2', '', text), ['line ', 'without nodeid']),
                (text.replace('nodeid: 3', 'nodeid: 2'), ['line ', 'same id'])):
            refused(run(c, draft, verb, DRAFT), *words)
    refused(run(c, text.replace('nodeid: 3', 'nodeid: 4'), 'apply', DRAFT), 'node 3', 'member')
    refused(run(c, text.replace('nodelist {\n', 'nodelist {\n' + absent), 'apply', DRAFT),
            '3 of 6 votes')
    refused(run(c, text.replace('10.77.0.3', '10.77.0.9'), 'apply', DRAFT), 'ring0_addr of node 3')
    refused(run(c, re.sub(r'.*crypto.*', '', text).replace(': knet', ': udpu'), 'apply', DRAFT),
            'transport')
    refused(run(c, re.sub(r'.*provider.*', '', text), 'apply', DRAFT), 'provider')
    c.write(1, 'corosync.conf', text.replace('aes256', 'aes265'))
    refused(run(c, '', 'install'), 'corosync -t')
    (c.mnt(1) / 'corosync.conf').unlink()
    done = run(c, text, 'apply', DRAFT, '--dry-run')
    eq((done.returncode, done.stdout), (0, 'would install version 1 of corosync.conf on 3 nodes\n'))
    eq((installed(c), list(c.mnt(1).iterdir())), (before, []))


def no_node_gets_the_host_name_of_another(c):
    """corosync finds its node by the host name, and would start as the other one."""
    before = installed(c)
    draft = before[0].replace('name: node2', 'name: second').replace('name: node3', 'name: node2')
    refused(run(c, draft, 'apply', DRAFT), 'node 2 (node2): ', 'would start as node 3')
    eq(installed(c), before)


def the_installed_file_is_read_once(c):
    done = c.inside(1, 'env', 'ASAN_OPTIONS=detect_leaks=0', 'strace', '-e', 'trace=openat',
                    c.bin / 'coterie', '--timeout', 60, 'cluster', 'conf', 'apply', '--dry-run')
    eq(done.stderr.count('"/etc/corosync/corosync.conf"'), 1, done.stderr)


def applied_everywhere(c):
    before = installed(c)
    done = run(c, before[1].replace('name: node3', 'name: third'), 'apply', DRAFT, node=2)
    eq((done.stdout, done.stderr),
       ('installed and reloaded version 1 of corosync.conf on 3 nodes\n', ''))
    eq(installed(c), [c.read(1, 'corosync.conf')] * 3)
    eq([path(c, n, 'corosync.conf.old').read_text() for n in ALL], before)
    c.wait(lambda: all(loaded(c, n, 'nodelist.node.2.name') == 'third' for n in ALL), 20, 'reload')
    c.wait(lambda: 'coteried.conf' not in c.coterie(1, 'node', 'get').stdout, 20, 'no key is left')
    eq([p.name for p in c.mnt(1).iterdir()], ['corosync.conf'])


def a_file_in_the_tree_is_no_request(c):
    """Whoever may write to the tree cannot change /etc on the nodes that way."""
    before = installed(c)
    c.write(1, 'corosync.conf.pending', with_version(before[0], 99))
    time.sleep(2.5)  # two ticks of every daemon
    eq(installed(c), before)


def newer_files_are_not_reverted(c):
    text = with_version(path(c, 2).read_text(), 10).replace('name: node1', 'name: first')
    path(c, 2).write_text(text)
    before = installed(c)
    refused(run(c, '', 'apply'), 'node 2', 'config_version 10', 'nothing was changed')
    eq(installed(c), before)
    c.coterie(2, 'cluster', 'rename', 'third', 'node3')
    eq(run(c, '', 'apply').returncode, 0)
    eq(installed(c), [with_version(text, 12).replace('third', 'node3')] * 3)
    refused(run(c, text, 'apply', DRAFT), 'config_version 10', '--force')


def a_failed_reload_is_undone(c):
    before = path(c, 1).read_text()
    tool = path(c, 1, 'corosync-cfgtool')
    tool.write_text('#!/bin/sh\nrm "$0"; echo refused; exit 1\n')
    tool.chmod(0o755)
    path(c, 1, 'draft').write_text(before.replace('name: first', 'name: other'))
    done = c.inside(1, 'env', 'PATH=/etc/corosync:/usr/bin', c.bin / 'coterie', '--timeout', 60,
                    'cluster', 'conf', 'apply', DRAFT, check=False)
    eq((done.returncode, 'refused' in done.stderr, 'was restored' in done.stderr), (1, True, True),
       done.stderr)
    eq(installed(c), [with_version(before, 14)] * 3)
    path(c, 3).write_text(before)
    eq("the tree's copy has 14" in c.coterie(3, 'doctor', '--json', check=False).stdout, True)


def as_user(c, script):
    c.inside(1, 'setpriv', '--reuid=4321', '--regid=4321', '--clear-groups', 'sh', '-ec',
             'cd /mnt; ' + script)


def a_users_copy_does_not_count(c):
    """Neither one that the user wrote, nor a file of root's that the user gave that name."""
    top, copy = c.mnt(1), c.mnt(1) / 'corosync.conf'
    before = installed(c)
    planted = with_version(before[0], 50) + 'uidgid {\nuid: 4321\n}\n'

    def distrusted(reason):
        for node, verb in ((1, 'apply'), (2, 'install')):
            refused(run(c, '', verb, node=node), 'is not trusted', reason, 'conf put')
        eq(installed(c), before)

    def plant(mode, script):
        copy.unlink(missing_ok=True)
        c.write(1, 'inbox/upload', planted)
        (top / 'inbox/upload').chmod(mode)
        as_user(c, script)

    (top / 'inbox').mkdir()
    os.chown(top / 'inbox', 4321, 4321)
    top.chmod(0o1777)
    plant(0o644, 'cp inbox/upload corosync.conf')
    distrusted('a user other than root owns it')
    eq('is not trusted' in c.coterie(3, 'doctor', '--json', check=False).stdout, True)
    for node in ALL:
        os.setxattr(copy, 'user.coterie.installed.%d' % node, b'1')
    refused(run(c, '', 'reload'), 'is not trusted')
    as_user(c, '! setfattr -n security.coterie.conf -v 1 corosync.conf')
    for script in ('ln -s inbox/upload corosync.conf', 'mkfifo corosync.conf'):
        plant(0o644, script)
        distrusted('not a regular file')
    plant(0o644, 'mv inbox/upload corosync.conf')
    distrusted('may have moved it')
    top.chmod(0o755)
    subprocess.run(['setfacl', '-m', 'u:4321:rwx', top], check=True)
    distrusted('may have moved it')
    subprocess.run(['setfacl', '-b', top], check=True)
    os.link(copy, top / 'inbox/link')
    distrusted('another hard link')
    (top / 'inbox/link').unlink()
    subprocess.run(['setfacl', '-m', 'u:4321:rw', copy], check=True)
    distrusted('may write to it')


def root_changes_the_file_among_users(c):
    """Whatever they have left under the names that the commands use."""
    top = c.mnt(1)
    path(c, 1, 'private').write_text('precious')
    top.chmod(0o1777)
    for name, obstacle in (('one', 'ln -s /etc/corosync/private'), ('two', 'mkdir'),
                           ('three', 'mkfifo'), ('first', 'cp inbox/planted')):
        (top / 'corosync.conf').rename(top / 'inbox/old')
        c.write(1, 'inbox/planted', with_version(path(c, 1).read_text(), 50) + '# planted\n')
        as_user(c, 'for end in "" .pending; do %s corosync.conf$end; done' % obstacle)
        as_user(c, 'for end in new partial; do ln -sf /etc/corosync/private corosync.conf.$end; '
                   'done')
        held = os.open(top / 'corosync.conf.pending', os.O_RDONLY | os.O_NONBLOCK) \
            if name == 'first' else os.open(path(c, 1, 'private'), os.O_RDONLY)
        fcntl.flock(held, fcntl.LOCK_EX)
        eq('ignoring /mnt/corosync.conf' in c.coterie(1, 'cluster', 'rename', 1, name).stderr, True)
        os.close(held)
        eq('name: %s\n' % name in c.read(1, 'corosync.conf'), True)
    done = run(c, '', 'apply', node=2)
    eq((done.returncode, done.stderr), (0, ''))
    eq(installed(c), [c.read(1, 'corosync.conf')] * 3)
    eq(('planted' in installed(c)[0], path(c, 1, 'private').read_text()), (False, 'precious'))
    eq(run(c, '', 'install', node=3).returncode, 0)
    os.removexattr(top / 'corosync.conf', 'security.coterie.conf')  # as version 0.2.0 leaves it
    eq(run(c, '', 'apply', '--dry-run').stderr, '')
    top.chmod(0o755)


NEW_NODE = """read -r describe
echo '{"reply": 1, "name": "node4", "host": "node4", "feature_level_max": 99,' \\
     '"addresses": ["10.77.0.4"]}'
read -r check; echo '{"reply": 1}'
read -r start; printf %s "$start" >/etc/corosync/received
echo '{"reply": 1, "problem": "it is only a script"}'
"""


def a_new_node_gets_no_users_copy(c):
    before = path(c, 1).read_text()
    c.write(1, 'corosync.conf', with_version(before, 50) + '# planted\n')
    os.chown(c.mnt(1) / 'corosync.conf', 4321, 4321)
    done = c.coterie(1, '--timeout', 60, 'cluster', 'add', 'node4', '--ssh',
                     'sh -c ' + shlex.quote(NEW_NODE), check=False)
    eq('it is only a script' in done.stderr, True, done.stderr)
    sent = json.loads(path(c, 1, 'received').read_text())['conf']
    eq((installed(c), 'node4' in sent, 'planted' in sent), ([sent] * 3, True, False))
    eq(run(c, before, 'apply', DRAFT, '--force').returncode, 0)


def absent_nodes_are_named(c):
    c.shutdown(3)
    c.wait_primary((1, 2), 30, synced=2)
    done = run(c, '', 'apply')
    eq((done.returncode, 'on 2 nodes' in done.stdout), (0, True), done.stderr)
    eq('node 3 (node3) is offline and misses this change' in done.stderr, True, done.stderr)
    eq('node 3 (node3) is offline' in run(c, '', 'reload').stderr, True)


@on(Layout(2, votes=(1, 0)))
def a_new_vote_interrupts_no_writer(c):
    """The daemons learn of it at different moments; the round must not mix old and new figures."""
    def write():
        while not enough:
            c.write(1, 'busy', str(time.monotonic()))

    c.wait_primary((1, 2), 30, synced=2)
    enough = False
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            eq(run(c, path(c, 1).read_text().replace('quorum_votes: 0', ''), 'apply', DRAFT).stderr,
               '')
            c.wait(lambda: all(c.status(n)['cluster']['votes'] == 2 for n in (1, 2)), 20, '2 votes')
            c.wait_primary((1, 2), 30, synced=2)
        finally:
            enough = True
        writer.result()


TESTS = [(test, 120) for test in (
    faulty_files_change_nothing, no_node_gets_the_host_name_of_another,
    the_installed_file_is_read_once, applied_everywhere, a_file_in_the_tree_is_no_request,
    newer_files_are_not_reverted, a_failed_reload_is_undone, a_users_copy_does_not_count,
    root_changes_the_file_among_users, a_new_node_gets_no_users_copy, absent_nodes_are_named,
    a_new_vote_interrupts_no_writer)]

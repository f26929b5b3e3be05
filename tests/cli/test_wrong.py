"""Wrong calls: the exit status of each kind of failure, one line that says what would be right, and a daemon that does not mind."""
import json
import os
import re
import subprocess

from daemon import BIN
from harness import eq, group_options, test
from metrics import ROOT

group_options(__name__, tier='quick', labels=['asan-nightly'])

# What each command takes, so that it gets as far as asking the daemon; the others need none.
ASK = {'status': [], 'members': [], 'nodes': [], 'usage': [], 'locks': [], 'lock': ['name', '--', 'true'], 'cluster': ['init'], 'sync': [], 'get': [], 'set': ['sync_level=file'],
       'log': [], 'node': ['get'], 'backup': ['FILE'], 'dump': [], 'load': [], 'conflicts': [], 'top': [], 'watch': [], 'metrics': [], 'trace': [],
       'wear': [],
       'put': ['PATH'], 'edit': ['PATH'], 'service': ['status'], 'apply': ['DIR'],
       'restart': [], 'scrub': [], 'stop': [], 'rule': ['list'], 'export': ['pmxcfs', 'FILE'],
       'changes': [], 'history': [], 'show': ['x', '--at', '1.1'], 'diff': ['x'], 'undo': ['x'], 'revert': ['x', '--to', '1.1']}
ALONE = {'import', 'check', 'restore', 'doctor', 'bench', 'probe-sync', 'completion', 'version', 'repo'}
# Arguments that are none, beside an option and a row of words.
WRONG = {'lock': [['x'], ['x', '--'], ['x', '--ttl', 'y', '--', 'true']], 'cluster': [['init', '--db'], ['rename', '1'], ['conf'], ['conf', 'put'], ['remove'],
                                                                                      ['join'], ['remove', '1', '--force']],
         'set': [['sync_level'], ['none_such=1'], ['inodes_max=0'], ['sync_level=loud']], 'get': [['none_such']],
         'log': [['--severity', 'loud'], ['--since', 'x'], ['-n', '0'], ['--append', '--severity', 'loud', 'x']], 'node': [['set'], ['set', 'a/b', 'c']],
         'put': [[], ['f', '--mode', '8'], ['f', '--if-sha256', 'ab'], ['f', '--owner', 'none such'], ['f', '--owner', '0:'], ['f', '--mode'],
                 ['f', '--if-absent', '--if-sha256', '0' * 64]], 'apply': [[], ['d', '--to'], ['d', '--owner', ':']],
         'check': [[]], 'backup': [[]], 'restore': [['FILE'], ['--db', 'x']], 'conflicts': [['show'], ['drop'], ['none']],
         'top': [['--interval', '0'], ['--count', 'x']], 'watch': [['--since', 'x'], ['--count', '0']], 'bench': [[], ['write'], ['write', '/', '--size', 'x']],
         'import': [[], ['pmxcfs', 'FILE'], ['etcd', 'FILE', '--db', 'x']], 'export': [[], ['pmxcfs'], ['etcd', 'FILE']],
         'rule': [[], ['add', 'x'], ['add', 'a/b', 'plain', '/'], ['remove'], ['list', 'x']],
         'wear': [['--duration', '0'], ['--duration', 'x'], ['--count', '0'], ['/', '/']],
         'probe-sync': [[], ['/', '--seconds', 'x']], 'completion': [[], ['ksh']], 'repo': [[], ['init'], ['none', 'DIR']]}


def commands():
    text = subprocess.run([str(BIN / 'coterie'), '--help'], check=True, capture_output=True, text=True).stdout
    return re.findall(r'^  ([a-z][a-z-]*)', text, re.M)


@test(needs_fuse=False)
def without_a_daemon(t):
    eq(set(commands()), set(ASK) | ALONE)
    for name, words in ASK.items():
        done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(t.dir / 'none'), name, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              cwd=t.dir)
        eq((name, done.returncode, done.stdout), (name, 3, ''))
        eq((done.stderr.count('\n'), 'start it, or use --run-dir' in done.stderr), (1, True), done.stderr)
    eq(list(t.dir.iterdir()), [], 'nothing is made')


@test(timeout=240)
def wrong_arguments(t):
    d = t.daemon()
    for name in commands():
        for words in [['--no-such-option'], ['x', 'y', 'z', 'v', 'w'], *WRONG.get(name, [])]:
            if name == 'watch' and words[0] == 'x':
                words = ['--exec']
            done = d.coterie(name, *words, check=False)
            eq((name, words, done.returncode, done.stdout), (name, words, 2, ''), done.stderr)
            eq((done.stderr.count('\n'), done.stderr.startswith('coterie %s: ' % name)), (1, True), done.stderr)
            eq(bool(re.search(r'--help|valid: |give a position|lists them|below the mountpoint|invalid key|takes a number from|not \S+ as well', done.stderr)), True, done.stderr)
    eq('inodes_max: bad value "5x"; valid: 16 to' in d.coterie('set', 'inodes_max=5x', check=False).stderr, True)
    for words, near in ((['statsu'], 'status'), (['set', 'inode_max=5'], 'inodes_max'), (['get', 'sync-levl'], 'sync_level')):
        eq('did you mean "%s"?' % near in d.coterie(*words, check=False).stderr, True, words)
    for words in ([], ['statsu'], ['--wat', 'status'], ['--timeout', 'x', 'status']):
        eq(d.coterie(*words, check=False).returncode, 2, words)
    eq(d.alive(), True)


@test(timeout=240)
def nonsense_over_the_control_socket(t):
    """Whatever is asked: an answer, and a daemon that goes on."""
    d = t.daemon()
    (d.mnt / 'file').write_text('x')
    words = ['', 'x', '0', '-1', '18446744073709551616', 'read', 'append', 'begin', 'next', 'end', 'set', 'get', 'unset', 'init', 'info', 'a/b', '\x01', 'y' * 5000]
    asked = 0
    for name in ('status', 'metrics', 'locks', 'usage', 'sync', 'set', 'get', 'log', 'node', 'trace', 'cluster', 'image', 'rule', 'txn', 'history', 'changed-since', 'acl-inodes', 'nothing', ''):
        for first in words:
            for rest in ([], ['x'], ['0', '0', 'loud', '0'], ['0', 'x', 'info', '0'], ['0', '0', 'info', '-1'], ['self', ''], ['x'] * 20):
                try:
                    d.ask(name, first, *rest)
                except AssertionError as e:
                    eq('status ' in str(e), True, e)
                asked += 1
    eq((d.alive(), (d.mnt / 'file').read_text()), (True, 'x'))
    json.loads(d.coterie('status', '--json').stdout)
    t.note('%d requests' % asked)


@test
def options_in_every_form(t):
    """--name VALUE and --name=VALUE are one; what is wrong is named, with what was meant or what is valid."""
    d = t.daemon()
    eq(len(d.coterie('top', '--count=2', '--interval=0.1', '--json').stdout.splitlines()), 2)
    eq(d.coterie('dump', t.dir / 'x.tar', '--json').returncode, 0)
    for words, says in (
            (['sync', '--chekpoint'], 'unknown option "--chekpoint"; did you mean "--checkpoint"?'), (['status', '--frobnicate'], 'see coterie status --help'),
            (['top', '--count', '0'], '--count: bad value "0"; valid: 1 or more'), (['top', '--interval=x'], '--interval: bad value "x"; valid: 100ms to 1h'),
            (['watch', '--since', 'x'], '--since: bad value "x": give a position such as 3.1042'), (['load', '--into'], '--into needs a value; usage: coterie load'),
            (['help', 'statsu'], 'did you mean "status"?'), (['--timeout'], '--timeout needs a value'), (['--run-dir'], '--run-dir needs a value'),
            (['--run-dir=', 'status'], '--run-dir needs a value'), (['--run-dir', '', 'status'], '--run-dir needs a value'),
            (['--tim', '1'], 'unknown option "--tim"'), (['cluster', 'init', '--db', ''], '--db needs a value')):
        done = d.coterie(*words, check=False)
        eq((done.returncode, done.stdout, done.stderr.count('\n'), says in done.stderr), (2, '', 1, True), done.stderr)
    eq(json.loads(d.coterie('--json', 'version').stdout)['version'] in d.coterie('--version').stdout, True)


@test
def output_that_does_not_arrive(t):
    """A full disk is a failure, whatever was printed."""
    d = t.daemon()
    for words in (['--help'], ['help'], ['--version'], ['version'], ['status', '--help'], ['status'], ['status', '--json'], ['members'], ['locks'], ['get'], ['metrics'],
                  ['node', 'get'], ['trace'], ['completion', 'bash'], ['doctor'], ['dump'], ['top', '--count=1', '--interval=0.1']):
        with open('/dev/full', 'w') as full:
            done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), *words], stdin=subprocess.DEVNULL, stdout=full, stderr=subprocess.PIPE, text=True)
        eq((words, done.returncode, 'No space left on device' in done.stderr or 'standard output: ' in done.stderr), (words, 1, True), done.stderr)


@test
def closed_standard_files(t):
    """What is printed goes into no file that was opened meanwhile."""
    d = t.daemon()
    (d.mnt / 'file').write_text('content')
    closed = subprocess.run(['sh', '-c', 'exec "$0" "$@" >&- 2>&-', str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'dump', str(t.dir / 'x.tar')])
    eq(closed.returncode, 1)
    d.coterie('dump', t.dir / 'y.tar')
    eq((t.dir / 'x.tar').read_bytes() == (t.dir / 'y.tar').read_bytes(), True)


@test
def several_settings_at_once(t):
    """All or none."""
    d = t.daemon()
    for words in (['file_size_max=3M', 'sync_level=loud'], ['sync_level=none', 'file_size_max=loud'], ['sync_level=none', 'nothing=1']):
        eq(d.coterie('set', *words, check=False).returncode, 2)
        eq((d.coterie('get', 'file_size_max').stdout, d.coterie('get', 'sync_level').stdout), ('16777216\n', 'filesystem\n'))
    d.coterie('set', 'file_size_max=3M', 'sync_level=none')
    eq((d.coterie('get', 'file_size_max').stdout, d.coterie('get', 'sync_level').stdout), ('3145728\n', 'none\n'))


@test
def what_is_not_there_is_said(t):
    d = t.daemon()
    done = d.coterie('conflicts', '--db', t.dir / 'none.db', check=False)
    eq((done.returncode, done.stdout, 'none.db: no such database' in done.stderr), (1, '', True), done.stderr)
    eq(d.coterie('conflicts', '--db', d.db).stdout, 'no conflicts\n')
    (t.dir / 'noise').write_bytes(b'x' * 2000)
    for words, says in ((['load', t.dir / 'noise'], 'noise: Unrecognized archive format; it must be a tar archive'), (['load', '--into', t.dir], 'standard input: Unrecogn'),
                        (['load', t.dir], 'Is a directory')):
        done = d.coterie(*words, '--merge', check=False)
        eq((done.returncode, done.stderr.count('\n'), says in done.stderr), (1, 1, True), done.stderr)
    d.coterie('backup', t.dir / 'b')
    done = subprocess.run([str(BIN / 'coterie'), 'restore', str(t.dir / 'b'), '--db', ''], cwd=t.dir, capture_output=True)
    eq((done.returncode, [p for p in os.listdir(t.dir) if p.startswith('-')]), (2, []))
    directory = os.open(t.dir, os.O_RDONLY)
    done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'log', '--append'], stdin=directory, capture_output=True, text=True)
    os.close(directory)
    eq((done.returncode, 'standard input: Is a directory' in done.stderr), (1, True), done.stderr)


@test(needs_fuse=False)
def tools_called_wrong(t):
    """They make and remove nothing but what is theirs."""
    (t.dir / 'mine').write_text('')
    for words, status in (['cluster.sh', '--dir', t.dir, 'down'], 0), (['cluster.sh', '--dir'], 1), (['package.sh', '--help'], 2), (['package.sh', 'a', 'b'], 2):
        done = subprocess.run([ROOT / 'tools' / words[0], *words[1:]], capture_output=True, text=True)
        eq((words, done.returncode, done.stderr.count('\n')), (words, status, status > 0), done.stderr)
    eq((os.listdir(t.dir), (ROOT / '--help').exists()), (['mine'], False))


@test(needs_fuse=False)
def no_test_cluster_there(t):
    """As with --dir /etc/corosync."""
    for name in 'authkey', 'corosync.conf', 'node1':
        (t.dir / name).write_text('mine')
        for words in ['down'], ['up', '0', '--no-daemon']:
            done = subprocess.run([ROOT / 'tools/cluster.sh', '--dir', t.dir, *words], capture_output=True, text=True)
            eq((done.returncode, os.listdir(t.dir)), (1, [name]), done.stderr)
            eq((t.dir / name).read_text(), 'mine')
        (t.dir / name).unlink()

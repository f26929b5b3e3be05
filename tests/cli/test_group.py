"""control_group: its members may look at the daemon without being root, and do nothing else."""
import grp
import json
import os
import re
import signal
import socket
import stat
import struct
import subprocess
import time
from pathlib import Path

from daemon import BIN, receive, varint, wait_until
from harness import eq, group_options, test
from machine import run

group_options(__name__, tier='quick', labels=['asan'])

NOBODY, OWN, GROUP, OTHER = 65534, 65533, 4242, 4243
LOOKS = {('status',), ('metrics',), ('locks',), ('get',), ('log', 'read'), ('node', 'get')}
DELEGATED = ['delegated-txn', 'delegation', 'catch-up', 'events', 'history', 'lease']  # cli.writes.delegation tries these
REFUSED = 'permission denied: members of the control group cannot use this command (run as root)'


def member(first=OWN, more=(GROUP,)):
    return {'user': NOBODY, 'group': first, 'extra_groups': list(more)}


def coterie(d, *argv, who=None, **kw):
    return subprocess.run([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), *map(str, argv)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=100, **(who or member()), **kw)


def as_user(who, function):
    """The JSON of what the function returns in a process that is this user."""
    read, write = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            os.setgroups(who['extra_groups'])
            os.setresgid(*[who['group']] * 3)
            os.setresuid(*[who['user']] * 3)
            os.write(write, json.dumps(function()).encode())
        except BaseException as e:  # noqa: B036
            os.write(write, json.dumps('%s: %s' % (type(e).__name__, e)).encode())
        os._exit(0)
    os.close(write)
    with os.fdopen(read) as f:
        text = f.read()
    os.waitpid(pid, 0)
    return json.loads(text)


def asked(d, *words, who=None):
    """Straight over the socket: 'ok', or why not."""
    def ask():
        try:
            d.ask(*words)
            return 'ok'
        except AssertionError as e:
            return str(e)
    return as_user(who or member(), ask)


def open_way(t):
    for directory in (t.dir, *t.dir.parents):
        if directory.stat().st_uid == os.getuid():
            directory.chmod(directory.stat().st_mode | 0o111)


def daemon(t, group=GROUP, **kw):
    open_way(t)
    return t.daemon(options=['--control-group=%s' % group, *kw.pop('options', [])], **kw)


def socket_of(d):
    return os.stat(d.run_dir / 'control.sock')


@test
def members_learn_no_private_name_of_an_incomplete_file(t):
    d = daemon(t)
    (d.mnt / 'closed').mkdir(0o700)
    with subprocess.Popen(['sh', '-c', 'exec 3>"$0/open" 4>"$0/closed/secret"; echo; read x', d.mnt],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        writer.stdout.readline()
        d.stop()
        d.start()
    eq([f['path'] for f in d.status()['incomplete_files']], ['/open', '/closed/secret'])
    for text in (coterie(d, 'status', '--json').stdout, coterie(d, 'status').stdout,
                 coterie(d, 'doctor').stdout, (d.mnt / '.coterie/status').read_text()):
        eq(('/open counts' in text, 'secret' in text, 'closed' in text), (True, False, False), text)
        assert 'inode %d counts' % (d.mnt / 'closed/secret').stat().st_ino in text, text


@test
def members_look(t):
    d = daemon(t, caps='+chown')
    st = socket_of(d)
    eq((oct(stat.S_IMODE(st.st_mode)), st.st_uid, st.st_gid), ('0o660', 0, GROUP))
    eq(d.status()['control_group'], str(GROUP))
    eq('group %d' % GROUP in d.coterie('status').stdout, True)
    for words in (['status'], ['members'], ['locks'], ['get'], ['get', 'sync_level'], ['log'], ['node', 'get'], ['metrics'], ['top', '--count', '1']):
        for who in (member(), member(GROUP, ()), member(more=range(5000, 5300)) | {'extra_groups': [*range(5000, 5300), GROUP]}):
            done = coterie(d, *words, who=who)
            eq((done.returncode, done.stderr), (0, ''), words)
    for who in (member(more=()), member(more=(OTHER,)), member(OTHER, ())):
        done = coterie(d, 'status', who=who)
        eq((done.returncode, len(done.stderr.splitlines()), 'control_group' in done.stderr), (1, 1, True), done.stderr)
        eq(asked(d, 'status', who=who).split(':')[0], 'PermissionError')
    eq(d.coterie('stop').returncode, 0)
    d.expect_alive = False


@test
def nobody_is_let_in_by_default(t):
    open_way(t)
    d = t.daemon()
    eq((oct(stat.S_IMODE(socket_of(d).st_mode)), socket_of(d).st_gid, d.status()['control_group']), ('0o600', 0, ''))
    eq(asked(d, 'status', who=member(0)).split(':')[0], 'PermissionError')


def arguments(name, least):
    """Words with which root would be obeyed, or at least understood."""
    return {'set': ['file_size_max', '1M'], 'lease': ['a', '1000', 'forever'], 'watch': ['now'], 'cluster': ['init'], 'image': ['begin'],
            'log': ['append', 'info', 'x', 'y'], 'node': ['set', 'a', 'b']}.get(name, ['x'] * least)


@test
def every_other_command_is_refused(t):
    """Each command of the daemon, with every first word that its usage has: what is not named here must not be answered, also what is new."""
    d = daemon(t)
    source = (Path(__file__).resolve().parents[2] / 'src/admin/commands.c').read_text()
    table = re.findall(r'\{"(\w+)", (\d+), [^"]*"([^"]*)", \w+, (NULL|"\w*")(?:, "list")?\}', source[source.index('daemon_commands[] = {'):])
    eq(re.findall(r'\{"([\w-]+)",.*, NULL, ""', source), DELEGATED)
    eq(len(table) >= 14, True, table)
    before = d.counters()['operations']
    answered = set()
    for name, least, usage, _ in table:
        firsts = {part.split()[0] for part in usage.split(' ', 1)[1].replace('[', '').replace(']', '').split('|')} if ' ' in usage else set()
        eq(asked(d, name, *arguments(name, int(least))), 'ok' if (name,) in LOOKS else '%s: status 1: %s' % (
            ' '.join([name, *arguments(name, int(least))]), REFUSED))
        for first in firsts | {'READ', 'read', 'get', '', 'status'}:
            words = [first] + ['1'] * (int(least) - 1) if (name, first) not in LOOKS else {'log': ['read', '0', '0', '7', '0'], 'node': ['get']}[name]
            got = asked(d, name, *words)
            if REFUSED not in got:
                answered.add((name,) if (name,) in LOOKS else (name, words[0]))
        for words in ([], ['x'] * 31):
            got = asked(d, name, *words)
            eq(REFUSED in got, (name,) not in LOOKS, got)
    eq(answered, LOOKS)
    eq(d.counters()['operations'], before)
    eq(d.alive(), True)


@test
def commands_say_it_in_a_line(t):
    d = daemon(t)
    (d.mnt / 'file').write_text('x')
    wanted = {'sync': [], 'scrub': [], 'set': ['file_size_max=1M'], 'stop': [], 'trace': [], 'watch': [], 'lock': ['a', '--', 'true'], 'cluster': ['init'],
              'backup': ['/tmp/none'], 'dump': [], 'log': ['--append', 'x'], 'node': ['set', 'a', 'b']}
    for name, words in wanted.items():
        done = coterie(d, name, *words)
        eq((done.returncode, done.stdout, done.stderr), (1, '', 'coterie %s: %s\n' % (name, REFUSED)), name)
    names = set(re.findall(r'(?m)^  ([a-z-]+) ', d.coterie('--help').stdout))
    eq(set(wanted) <= names, True)
    eq(d.alive(), True)
    eq(coterie(d, 'status').returncode, 0)


@test
def locks_tell_no_closed_names(t):
    """Who looks without being root sees names of locked files where every user could list them, also in .coterie/locks."""
    d = daemon(t, options=['-o', 'posix_locks=cluster'])
    for name, mode in (('open', 0o755), ('closed', 0o700), ('no-list', 0o711), ('group', 0o705), ('acl', 0o755)):
        (d.mnt / name / 'below').mkdir(parents=True)
        (d.mnt / name / 'below' / ('of-' + name)).write_text('x')
        (d.mnt / name).chmod(mode)
    run('setfacl', '-m', 'u:%d:---' % NOBODY, d.mnt / 'acl')
    holder = subprocess.Popen(['python3', '-c', 'import fcntl, sys, time\nfiles = [open(p, "r+") for p in sys.argv[1:]]\n'
                               'for f in files: fcntl.flock(f, fcntl.LOCK_EX)\nprint("held", flush=True)\ntime.sleep(1000)',
                               *map(str, sorted(d.mnt.glob('*/below/*')))], stdout=subprocess.PIPE, text=True)
    try:
        eq(holder.stdout.readline(), 'held\n')
        names = {'of-open', 'of-closed', 'of-no-list', 'of-group', 'of-acl'}

        def seen(text):
            return set(re.findall(r'of-[a-z-]+', text))
        eq(seen(d.coterie('locks', '--json').stdout), names)
        eq(seen(coterie(d, 'locks', '--json').stdout), {'of-open'})
        eq(len(json.loads(coterie(d, 'locks', '--json').stdout)), 5)
        eq(seen((d.mnt / '.coterie/locks').read_text()), {'of-open'})
        eq(len((d.mnt / '.coterie/locks').read_text().splitlines()), 5)
        d.mnt.chmod(0o700)
        eq(seen(coterie(d, 'locks', '--json').stdout), set())
    finally:
        holder.kill()
        holder.wait()


@test
def hostile_members(t):
    """Junk, half requests and more connections than there are places keep neither root nor, for long, other members away."""
    d = daemon(t)
    path = str(d.run_dir / 'control.sock')

    def junk():
        results = []
        for data in (b'\xff\xff\xff\xff', b'\x00' * 64, b'\x02\x00\x00\x00\x01\x01', os.urandom(4096), b'\x06\x00\x00\x00\x01\x01\xff\xff\xff\x7f'):
            with socket.socket(socket.AF_UNIX) as s:
                s.settimeout(100)
                s.connect(path)
                try:
                    s.sendall(data)
                    s.shutdown(socket.SHUT_WR)
                    while s.recv(4096):
                        pass
                    results.append('closed')
                except ConnectionError:
                    results.append('closed')
        return results
    eq(as_user(member(), junk), ['closed'] * 5)

    def crowd():
        kept = []
        for i in range(200):
            s = socket.socket(socket.AF_UNIX)
            s.connect(path)  # waits for a place in the backlog
            s.settimeout(100)
            try:
                s.sendall(b'\xff\x00\x00\x00\x01')  # begun, never finished
            except BrokenPipeError:
                pass
            kept.append(s)
        os.write(begun, b'x')
        refused = [receive(s, 4) for s in kept[-3:]]
        text = kept[-1].recv(4096)
        os.read(over, 1)
        return [len(refused), 'too many members' in text.decode(errors='replace')]
    begun_read, begun = os.pipe()
    over, over_write = os.pipe()
    pid = os.fork()
    if pid == 0:
        eq_result = as_user(member(), crowd)
        os._exit(0 if eq_result == [3, True] else 1)
    os.close(begun)
    eq(os.read(begun_read, 1), b'x')
    began = time.monotonic()
    eq(d.coterie('status').returncode, 0)
    d.coterie('set', 'file_size_max=2M')
    t.note('root was answered in %d ms' % ((time.monotonic() - began) * 1000))
    done = coterie(d, 'status')
    eq((done.returncode in (1, 3), 'too many members' in done.stderr or 'closed the connection' in done.stderr), (True, True), done.stderr)
    os.write(over_write, b'x')
    eq(os.waitpid(pid, 0)[1], 0)
    wait_until(lambda: coterie(d, 'status').returncode == 0, 100, 'a member is served when the others have gone')


@test
def idle_members_give_way(t):
    d = daemon(t)
    path = str(d.run_dir / 'control.sock')

    def sit():
        kept = []
        for i in range(8):
            s = socket.socket(socket.AF_UNIX)
            s.connect(path)
            kept.append(s)
        time.sleep(1.5)
        d.ask('status')
        s = kept[0]
        s.settimeout(100)
        return [s.recv(1).decode(), 'ok']
    eq(as_user(member(), sit), ['', 'ok'])


@test
def the_group_is_checked(t):
    """What is no group is refused with the line of the file, by --check-config too."""
    path = t.dir / 'c.conf'
    for value, good in (('no-such-group', False), ('4294967295', False), ('-1', False), ('12x', False), ('4242', True), ('', True),
                        (grp.getgrgid(0).gr_name, True)):
        path.write_text('db = /tmp/x.db\n\ncontrol_group = %s\n' % value)
        done = subprocess.run([str(BIN / 'coteried'), '--check-config', '--config', str(path)], capture_output=True, text=True)
        eq(done.returncode, 0 if good else 2, (value, done.stderr))
        if not good:
            eq(done.stderr, 'coteried: %s:3: control_group: bad value "%s"; valid: a group name or number on this system, or empty\n' % (path, value))
    d = t.daemon(start=False)
    done = d.try_start('--control-group', 'no-such-group', '--check-config')
    eq((done.returncode, 'no-such-group' in done.stderr, len(done.stderr.splitlines())), (2, True, 1), done.stderr)


@test
def reload_lets_others_in(t):
    open_way(t)
    path = t.dir / 'c.conf'
    path.write_text('control_group = %d\n' % GROUP)
    d = t.daemon(options=['--config', str(path)], caps='+chown')
    begin, go = os.pipe()

    def stays():
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(100)
            s.connect(str(d.run_dir / 'control.sock'))
            body = b'\x01\x01' + varint(1) + varint(6) + b'status'
            answers = []
            for i in range(2):
                s.sendall(struct.pack('<I', len(body)) + body)
                try:
                    answers.append(receive(s, struct.unpack('<I', receive(s, 4))[0])[2])
                except ConnectionError:
                    answers.append('closed')
                if i == 0:
                    os.write(ready, b'x')
                    os.read(begin, 1)
            return answers
    ready_read, ready = os.pipe()
    pid = os.fork()
    if pid == 0:
        os._exit(0 if as_user(member(), stays) == [0, 'closed'] else 1)
    os.close(ready)
    eq(os.read(ready_read, 1), b'x')
    path.write_text('control_group = %d\n' % OTHER)
    d.signal(signal.SIGHUP)
    wait_until(lambda: socket_of(d).st_gid == OTHER, 100, 'reloaded')
    wait_until(lambda: asked(d, 'status', who=member(more=(OTHER,))) == 'ok', 100, 'the new group is let in')
    eq('control_group changed from %d to %d' % (GROUP, OTHER) in d.log_tail(), True, d.log_tail())
    os.write(go, b'x')
    eq(os.waitpid(pid, 0)[1], 0, 'who was let in by the old group is out')
    eq(asked(d, 'status').split(':')[0], 'PermissionError')
    eq(d.status()['control_group'], str(OTHER))
    path.write_text('control_group = nonsense\n')
    d.signal(signal.SIGHUP)
    wait_until(lambda: 'configuration not reloaded' in d.log_tail(), 100, 'told')
    eq(asked(d, 'status', who=member(more=(OTHER,))), 'ok')
    path.write_text('')
    d.signal(signal.SIGHUP)
    wait_until(lambda: stat.S_IMODE(socket_of(d).st_mode) == 0o600 and socket_of(d).st_gid != OTHER, 100, 'closed again')
    eq((socket_of(d).st_gid, asked(d, 'status', who=member(more=(OTHER,))).split(':')[0]), (0, 'PermissionError'))
    line = "pid %d: changed this node's setting control_group" % os.getpid()
    wait_until(lambda: d.log.read_text().count(line) == 2 and line in d.coterie('log').stdout, 100, 'audited')
    eq(d.coterie('set', 'control_group=0', check=False).returncode, 2)


@test
def without_the_right_to_give_files_away(t):
    """As in the unit files: the group is let in by an access control list."""
    open_way(t)
    d = t.daemon(start=False)
    argv = ['setpriv', '--bounding-set', '-all,+sys_admin', '--inh-caps', '-all', *d.command('--control-group', GROUP)]
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    eq(done.returncode, 0, done.stderr)
    d.pid = d.read_pid()
    eq((socket_of(d).st_gid, oct(stat.S_IMODE(socket_of(d).st_mode))), (0, '0o660'))
    eq(asked(d, 'status'), 'ok')
    eq(REFUSED in asked(d, 'stop'), True)
    for who in (member(more=()), member(0, ()), member(more=(OTHER, 0))):
        eq(asked(d, 'status', who=who).split(':')[0], 'PermissionError', who)
    d.stop()


@test
def a_closed_run_directory_is_told(t):
    open_way(t)
    d = t.daemon(start=False, options=['--control-group=%d' % GROUP])
    d.run_dir.mkdir(mode=0o700)
    d.start()
    eq('chmod 0755 %s' % d.run_dir in d.log_tail(), True)
    eq(asked(d, 'status').split(':')[0], 'PermissionError')
    d.stop()
    d.run_dir.rmdir()
    old = os.umask(0o077)  # as in the unit files
    d.start()
    os.umask(old)
    eq(asked(d, 'status'), 'ok')

"""The cluster log, what nodes say of themselves, who set a setting: by command and as files."""
import errno
import json
import os
import re
import select
import socket
import subprocess
import time

from daemon import BIN
from harness import eq, group_options, test

group_options(__name__, tier='quick', labels=['asan'])

COUNTS = ('log_bytes', 'content_bytes', 'home_bytes', 'operations')


def say(d, *words, **kw):
    return d.coterie('log', '--append', *words, **kw)


def entries(d, *words):
    return json.loads(d.coterie('log', '--json', *words).stdout)


def texts(d, *words):
    return [e['text'] for e in entries(d, *words)]


def own(d):
    return d.mnt / '.coterie/self'


@test
def said_and_read(t):
    d = t.daemon()
    eq(d.coterie('log').stdout, '')
    say(d, 'a', 'plain', 'message')
    say(d, '--severity', 'warning', '--tag', 'backup', 'it takes long')
    say(d, '--severity=err', '--tag=backup', '--', '--it has failed')
    say(d, '--severity', 'warning', '--tag', 'backup', 'it takes long')
    eq(texts(d), ['a plain message', '--it has failed', 'it takes long'])
    last = entries(d)[-1]
    eq((last['count'], last['severity'], last['tag'], last['uid'], last['node']), (2, 'warning', 'backup', 0, 1))
    eq(last['first'] < last['time'] and last['sequence'] > entries(d)[0]['sequence'], True)
    eq(texts(d, '-n', '1'), ['it takes long'])
    eq(texts(d, '--severity', 'err'), ['--it has failed'])
    eq(texts(d, '--severity', '4'), ['--it has failed', 'it takes long'])
    eq(len(texts(d, '--since', '1h')), 3)
    eq(texts(d, '--since', '2100-01-01'), [])
    eq(len(texts(d, '--since', '2020-01-01 10:00')), 3)
    line = d.coterie('log', '-n', '1').stdout
    eq(bool(re.fullmatch(r'\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z \S+ warning backup: it takes long \(2 times\)\n', line)), True, line)
    eq((d.mnt / '.coterie/log').read_text(), d.coterie('log').stdout)
    done = subprocess.run([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'log', '--append', '--tag', 'lines'], input='one\n\ntwo\n', text=True, check=True)
    eq(done.returncode, 0)
    eq(texts(d)[-2:], ['one', 'two'])
    d.stop()
    d.start()
    eq(texts(d), ['a plain message', '--it has failed', 'it takes long', 'one', 'two'])
    d.kill()
    d.start()
    eq(len(texts(d)), 5)
    d.stop()
    eq(d.check().returncode, 0)


@test
def what_is_refused(t):
    d = t.daemon()
    for words, word in ((['--severity', 'loud', 'x'], 'emerg, alert, crit'), (['  '], 'empty'), (['x' * 1025], '1024'),
                        (['--tag', 'y' * 33, 'x'], 'tag'), (['\x01' * 257], '1024')):
        done = say(d, *words, check=False)
        eq((done.returncode, len(done.stderr.strip().split('\n')), word in done.stderr), (2, 1, True), done.stderr)
    for words in (['--nonsense'], ['word'], ['--since', 'soon'], ['-n', '0'], ['--severity', 'loud'], ['--append', '-n', '3', 'x']):
        eq(d.coterie('log', *words, check=False).returncode, 2)
    eq(len(entries(d, '--severity', 'error')), 0)
    say(d, 'two\nlines \x1b[31mand more\x7f')
    eq(texts(d), ['two\\x0alines \\x1b[31mand more\\x7f'])
    say(d, '--tag', 'a b\n', 'a tag')
    eq(entries(d)[-1]['tag'], 'a_b_')


@test
def a_flood_is_bounded(t):
    d = t.daemon()
    log = d.mnt / '.coterie/log'
    d.coterie('set', 'log_entries_max=50')
    fd = os.open(log, os.O_WRONLY)
    began = time.monotonic()
    said = refused = 0
    for i in range(400):
        try:
            os.write(fd, b'<7>number %d\n' % i)
            said += 1
        except OSError as e:
            eq(e.errno, errno.EAGAIN)
            refused += 1
    os.close(fd)
    eq(100 <= said <= 101 + 10 * (time.monotonic() - began) and refused > 0, True, said)  # so many at once, and ten a second
    eq(len(texts(d)), 50)
    done = say(d, 'one more', check=False)
    time.sleep(1.2)
    say(d, 'after a while')
    eq(any('messages from this node dropped' in x for x in texts(d)), True, texts(d))
    eq(done.returncode in (0, 1), True)
    d.coterie('set', 'log_entries_max=')
    eq(d.coterie('set', 'log_entries_max=1', check=False).returncode, 2)


@test
def written_as_a_file(t):
    d = t.daemon()
    log = d.mnt / '.coterie/log'
    subprocess.run('printf "<3>bad\\n" > %s; echo plain >> %s; printf "no newline" > %s' % (log, log, log), shell=True, check=True)
    eq([(e['severity'], e['text']) for e in entries(d)], [('err', 'bad'), ('info', 'plain'), ('info', 'no newline')])
    st = log.stat()
    eq((oct(st.st_mode), st.st_uid, st.st_size), ('0o100644', 0, 0))
    before = d.counters()['operations']
    say(d, 'one record')
    eq(d.counters()['operations'] - before, 1)
    eq('.coterie' in os.listdir(d.mnt), False)
    done = subprocess.run(['setpriv', '--reuid', '1000', '--regid', '1000', '--clear-groups', 'sh', '-c', 'cat %s >/dev/null && echo x > %s' % (log, log)],
                          capture_output=True, text=True)
    eq((done.returncode != 0, 'Permission denied' in done.stderr), (True, True), done.stderr)


@test
def followed(t):
    d = t.daemon()
    say(d, 'before')
    p = subprocess.Popen([str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'log', '--follow', '--json'], stdout=subprocess.PIPE, text=True)
    eq(json.loads(p.stdout.readline())['text'], 'before')
    say(d, 'after')
    eq(json.loads(p.stdout.readline())['text'], 'after')
    say(d, 'before')
    again = json.loads(p.stdout.readline())
    eq((again['text'], again['count']), ('before', 2))
    p.terminate()
    eq(p.wait(100), 0)


@test
def own_keys(t):
    d = t.daemon()
    eq([k['key'] for k in json.loads(d.coterie('node', 'get', '--json').stdout)[0]['keys']], ['version'])  # the daemon's own
    d.coterie('node', 'set', 'role', 'standby')
    (own(d) / 'load').write_text('0.7\n')
    eq((own(d) / 'role').read_text(), 'standby')
    eq(d.coterie('node', 'get', 'self', 'load').stdout, '0.7\n')
    eq(sorted(os.listdir(own(d))), ['load', 'role', 'version'])
    eq(os.readlink(own(d)), 'nodes/' + os.listdir(d.mnt / '.coterie/nodes')[0])
    eq((own(d) / 'load').stat().st_size, 4)
    with open(own(d) / 'load', 'a') as f:
        f.write('more\n')
    eq((own(d) / 'load').read_text(), '0.7\nmore\n')
    d.coterie('node', 'unset', 'role')
    os.unlink(own(d) / 'load')
    eq(os.listdir(own(d)), ['version'])
    for words, code in ((['set', '.x', 'y'], 2), (['set', 'k', 'x' * 4097], 2), (['unset', 'none'], 1), (['get', 'nobody'], 1), (['get', 'self', 'none'], 1),
                        (['set', 'k'], 2), (['frob'], 2)):
        done = d.coterie('node', *words, check=False)
        eq((words, done.returncode, len(done.stderr.strip().split('\n'))), (words, code, 1), done.stderr)
    for call, number in ((lambda: os.mkdir(own(d) / 'd'), errno.EPERM), (lambda: os.unlink(own(d) / 'none'), errno.ENOENT),
                         (lambda: open(own(d) / ('x' * 65), 'w'), errno.ENAMETOOLONG),
                         (lambda: open(own(d) / 'a b', 'w'), errno.EINVAL), (lambda: open(d.mnt / '.coterie/nodes/x', 'w'), errno.EPERM),
                         (lambda: os.chmod(d.mnt / '.coterie/nodes', 0o700), errno.EPERM), (lambda: os.stat(d.mnt / '.coterie/nodes/nobody'), errno.ENOENT)):
        try:
            call()
            raise AssertionError('it must fail with %s' % errno.errorcode[number])
        except OSError as e:
            eq(errno.errorcode[e.errno], errno.errorcode[number])
    d.coterie('node', 'set', 'role', 'standby')
    d.stop()
    d.start()
    eq(os.listdir(own(d)), ['version'])


@test
def never_a_byte_to_disk(t):
    image = t.image(size=128 << 20)
    d = t.daemon(db=os.path.join(image.directory, 'db'))
    d.sync(checkpoint=True)
    image.settle()
    before, device = d.counters(), image.counters().written
    for i in range(200):
        (own(d) / 'load').write_text('%d\n' % i)
        if i % 20 == 0:
            d.coterie('node', 'set', 'k%d' % (i // 20), 'x' * 1000)
    for key in os.listdir(own(d)):
        os.unlink(own(d) / key)
    d.sync(checkpoint=True)
    image.settle()
    after = d.counters()
    eq({k: after[k] - before[k] for k in COUNTS}, {k: 0 for k in COUNTS})
    eq(image.counters().written - device, 0)


@test
def files_that_differ_by_node(t):
    d = t.daemon()
    name = os.path.basename(os.readlink(d.mnt / '.coterie/local'))
    (d.mnt / 'nodes' / name).mkdir(parents=True)
    (d.mnt / 'nodes' / name / 'motd').write_text('of this node\n')
    os.symlink('.coterie/local/motd', d.mnt / 'motd')
    eq((d.mnt / 'motd').read_text(), 'of this node\n')
    os.symlink('.coterie/self/role', d.mnt / 'role')
    d.coterie('node', 'set', 'role', 'primary')
    eq((d.mnt / 'role').read_text(), 'primary')


@test
def who_set_it(t):
    d = t.daemon()
    name = os.path.basename(os.readlink(own(d)))
    settings = {s['name']: s for s in json.loads(d.coterie('get', '--json').stdout)}
    eq({s['changed'] for s in settings.values() if s['scope'] == 'cluster'}, {None})
    for s in settings.values():
        if s['scope'] == 'cluster' and isinstance(s['default'], str):  # text has no range
            eq((s['value'], bool(s['valid'])), (s['default'], True), s)
        elif s['scope'] == 'cluster':
            eq(s['min'] <= s['default'] <= s['max'] and s['value'] == s['default'], True, s)
            for bad in (str(s['max'] + 1), 'x', '-1', '1.5', '10T') + ((str(s['min'] - 1),) if s['min'] else ()):
                done = d.coterie('set', '%s=%s' % (s['name'], bad), check=False)
                eq((done.returncode, str(s['min']) in done.stderr, str(s['max']) in done.stderr), (2, True, True), done.stderr)
    d.coterie('set', 'file_size_max=32M')
    set_at = d.status()['sequence'] - 1  # its line in the cluster log follows
    changed = json.loads(d.coterie('get', 'file_size_max', '--json').stdout)[0]['changed']
    eq((changed['node'], changed['name'], changed['uid'], changed['program'], changed['sequence']), (1, name, 0, 'coterie', set_at))
    eq(bool(re.fullmatch(r'\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ', changed['time'])), True)
    row = [x for x in d.coterie('get', '--verbose').stdout.split('\n') if x.startswith('file_size_max')][0]
    eq(('0 coterie' in row, '1 (%s)' % name in row, str(set_at) in row), (True, True, True), row)
    d.sync(checkpoint=True)
    d.stop()
    d.start()
    eq(json.loads(d.coterie('get', 'file_size_max', '--json').stdout)[0]['changed'], changed)
    say(d, 'in the backup as well')
    d.coterie('backup', str(t.dir / 'backup'))
    (t.dir / 'restored').mkdir()
    subprocess.run([str(BIN / 'coterie'), 'restore', str(t.dir / 'backup'), '--db', str(t.dir / 'restored/tree.db')], check=True, capture_output=True)
    d.coterie('set', 'file_size_max=')
    eq(json.loads(d.coterie('get', 'file_size_max', '--json').stdout)[0]['changed']['sequence'] > set_at, True)
    d.stop()
    r = t.daemon('r', db=t.dir / 'restored/tree.db')
    eq(json.loads(r.coterie('get', 'file_size_max', '--json').stdout)[0]['changed'], changed)
    eq([text.rpartition(': ')[2] for text in texts(r)],
       ['changed the setting file_size_max from 16777216 to 33554432', 'in the backup as well'])


@test
def version_of_a_part(t):
    """An attribute that changes exactly when something below changes."""
    d = t.daemon()
    (d.mnt / 'etc/foo').mkdir(parents=True)
    (d.mnt / 'etc/bar').mkdir()
    (d.mnt / 'etc/foo/conf').write_text('1')

    def version(path):
        return os.getxattr(d.mnt / path, 'coterie.version').decode()
    before = {p: version(p) for p in ('', 'etc', 'etc/foo', 'etc/bar', 'etc/foo/conf')}
    eq({p: version(p) for p in before}, before)
    (d.mnt / 'etc/foo/conf').write_text('2')
    after = {p: version(p) for p in before}
    eq({p for p in before if before[p] != after[p]}, {'', 'etc', 'etc/foo', 'etc/foo/conf'})
    os.rename(d.mnt / 'etc/foo/conf', d.mnt / 'etc/bar/conf')
    eq({p for p in ('', 'etc', 'etc/foo', 'etc/bar') if version(p) == after[p]}, set())
    say(d, 'no change of the tree')
    d.coterie('node', 'set', 'k', 'v')
    after = {p: version(p) for p in ('', 'etc', 'etc/foo', 'etc/bar')}
    eq(os.listxattr(d.mnt / 'etc'), [])
    (d.mnt / 'etc/foo/more').write_text('x')
    eq(version('etc/bar'), after['etc/bar'])
    for path, number in (('.coterie/status', errno.ENODATA), ('none', errno.ENOENT)):
        try:
            version(path)
            raise AssertionError(path)
        except OSError as e:
            eq(e.errno, number)
    try:
        os.setxattr(d.mnt / 'etc', 'coterie.version', b'x')
        raise AssertionError('it must not be set')
    except OSError as e:
        eq(e.errno, errno.EOPNOTSUPP)


@test
def first_impressions(t):
    d = t.daemon()
    eq(abs(time.time() - d.mnt.stat().st_mtime) < 3600, True)
    eq(d.coterie('conflicts').stdout, 'no conflicts\n')
    eq(d.coterie('help').stdout, d.coterie('--help').stdout)
    eq(d.coterie('help', 'log').stdout, d.coterie('log', '--help').stdout)


@test
def several_settings_of_which_one_fails(t):
    """Both pass the check; then one of them does not get to the daemon."""
    d = t.daemon(level='file')
    real = d.run_dir / 'control.sock'
    with socket.socket(socket.AF_UNIX) as relay:
        relay.bind(str(t.dir / real.name))
        relay.listen()
        for lost, size, told in (b'file_size_max', 16 << 20, []), (b'sync_level', 32 << 20, ['coterie set: file_size_max=32M was already set and remains in effect']):
            setter = subprocess.Popen([BIN / 'coterie', '--run-dir', t.dir, 'set', 'sync_level=none', 'file_size_max=32M'], stderr=subprocess.PIPE, text=True)
            while pass_on(relay, real, lost):
                pass
            eq((setter.communicate()[1].splitlines()[1:], setter.returncode), (told, 3))
            eq([d.coterie('get', name).stdout.strip() for name in ('sync_level', 'file_size_max')], ['file', str(size)])


def pass_on(relay, real, lost):
    """One connection. False: it was to set `lost`, and was cut."""
    with relay.accept()[0] as client, socket.socket(socket.AF_UNIX) as server:
        server.connect(str(real))
        while True:
            source = select.select([client, server], [], [])[0][0]
            data = source.recv(65536)
            if not data or (source is client and lost in data and b'check' not in data):
                return not data
            (server if source is client else client).sendall(data)

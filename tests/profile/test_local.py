"""The pmxcfs profile on one node."""
import errno
import json
import os
import re
import random
import signal
import socket
import stat
import subprocess
import time

import client
import daemon
import recordings
from harness import eq, fails, group_options, test
from hosts import DATABASE, PATIENCE, WWW_DATA, Host, corosync_conf, wait_until
from machine import need_program

group_options(__name__, labels=['asan'])

FILES = {'.version': client.VERSIONS, '.members': client.MEMBERS, '.vmlist': client.GUESTS}
LINKS = {'local': '', 'qemu-server': '/qemu-server', 'lxc': '/lxc', 'openvz': '/openvz'}


def started(t, sample=False):
    host = Host(t.dir)
    if sample:
        host.import_sample()
    host.start('-l')
    return host


def shown(path):
    st = os.lstat(path)
    return stat.S_IMODE(st.st_mode), st.st_uid, st.st_gid


@test
def the_recorded_exchanges_are_reproduced(t):
    host = started(t, sample=True)
    eq(recordings.replay([host], 'local'), 77)
    host.stop()


@test
def the_root_has_the_virtual_files(t):
    host = started(t)
    c = host.client()
    stored = {'%0200d' % n for n in range(700)}  # more than one reply to the kernel
    for name in stored:
        (host.tree / name).touch()
    with open(host.tree / 'x.tmp.1', 'w'):
        eq(sorted(os.listdir(host.tree)),
           sorted({*stored, *FILES, *LINKS, '.clusterlog', '.rrd', '.debug', 'cluster-id',
                   'x.tmp.1'}))
    c.set('rrd/pve-storage-9.0/alder/local', b'1:2:3\0')
    texts = {name: c.ask(number) for name, number in FILES.items()}
    texts['.clusterlog'] = c.ask(client.GET_LOG, bytes(17))
    texts['.rrd'] = b'pve-storage-9.0/alder/local:1:2:3\n'
    for name, text in texts.items():
        path = host.tree / name
        eq((path.read_bytes(), shown(path)), (text, (0o440, 0, WWW_DATA)), name)
        eq((path.stat().st_size, path.stat().st_mtime), (len(text), 0), name)
        fails(errno.EIO, path.write_text, 'x')
    for name, below in LINKS.items():
        eq((os.readlink(host.tree / name), shown(host.tree / name)),
           ('nodes/alder' + below, (0o755, 0, WWW_DATA)))
    for name in ('.version', 'local'):
        fails(errno.EPERM, os.unlink, host.tree / name)
        fails(errno.EPERM, os.rename, host.tree / name, host.tree / 'other')
        fails(errno.EPERM, os.rename, host.tree / min(stored), host.tree / name)
        fails(errno.EPERM, os.rename, host.tree / 'x.tmp.1', host.tree / name)
        fails(errno.EEXIST, os.mkdir, host.tree / name)
    eq(json.loads(texts['.vmlist']), {'version': 1})

    debug = host.tree / '.debug'
    eq((debug.read_text(), shown(debug)), ('0\n', (0o640, 0, WWW_DATA)))
    fails(errno.EINVAL, debug.write_text, '7\n')
    debug.write_text('1\n')
    eq(debug.read_text(), '1\n')
    host.stop()


@test
def a_new_tree_gets_the_rules_and_settings(t):
    host = started(t)
    host.write('priv/token.cfg', 'secret\n')
    host.write('nodes/alder/qemu-server/100.conf', 'name: a\n')
    eq([shown(host.tree / path) for path in ('', 'priv', 'priv/token.cfg', 'qemu-server/100.conf')],
       [(mode, 0, WWW_DATA) for mode in (0o755, 0o700, 0o600, 0o640)])
    fails(errno.EEXIST, host.write, 'nodes/birch/lxc/100.conf', 'name: b\n')
    fails(errno.EFBIG, (host.tree / 'large').write_bytes, bytes((1 << 20) + 1))

    def operations_of_a_replace():
        before = host.status()['sequence']
        host.write('priv/token.cfg', 'another\n')
        return host.status()['sequence'] - before
    eq(min(operations_of_a_replace() for _ in range(10)), 2)  # a slow writer takes one more

    host.coterie('set', 'file_size_max=2M')
    host.stop()
    host.start('-l')
    (host.tree / 'large').write_bytes(bytes(2 << 20))
    eq(host.client().call(client.GET_FILE, b'large\0'), (-errno.EMSGSIZE, b''))
    host.stop()


@test
def large_replies_come_in_pieces(t):
    host = started(t)
    host.coterie('set', 'file_size_max=4M')
    c, other = host.client(), host.client(WWW_DATA, WWW_DATA)
    content, refused = os.urandom(3 << 20), (-errno.EINVAL, client.LAST, 0, b'')
    for size in 0, 1, client.BUFFER - 40, client.BUFFER - 39, client.BUFFER, len(content):
        (host.tree / 'large').write_bytes(content[:size])
        eq(c.in_pieces(client.GET_FILE, b'large\0') == content[:size], True, size)
        eq(c.next_piece(0), refused)
    eq(c.piece(client.GET_FILE, b'absent\0'), (-errno.ENOENT, client.LAST, 0, b''))
    eq(other.piece(client.GET_FILE, b'priv/x\0'), (-errno.EPERM, client.LAST, 0, b''))

    first = other.piece(client.GET_FILE, b'large\0')[3]
    for interrupt in (lambda: c.ask(client.VERSIONS), lambda: c.in_pieces(client.VERSIONS),
                      lambda: eq(c.next_piece(2), refused),
                      lambda: eq(c.piece(client.NEXT_PIECE, b'\1'), refused)):
        eq(c.piece(client.GET_FILE, b'large\0')[:3], (0, client.MORE, 0))
        interrupt()
        eq(c.next_piece(1), refused)
    (host.tree / 'large').write_text('changed')
    eq(first + other.next_piece(1)[3] == content[:2 * len(first)], True, 'the former content')
    eq([entry for entry in c.log() if entry['tag'] == 'coterie'], [], 'warnings')
    host.stop()  # with an unfinished reply


@test
def counters_move_with_their_files(t):
    host = started(t)
    c = host.client()
    last = c.json(client.VERSIONS)
    paths = list(last)[3:-1]
    eq(len(paths), 47)
    paths.remove('cluster-id')

    def moved():
        nonlocal last
        before, last = last, c.json(client.VERSIONS)
        return {key for key in last if last[key] != before[key]}
    for path in paths:
        host.write(path, 'one')
        eq(moved(), {path})
    (host.tree / 'user.cfg').write_text('two')
    eq(moved(), {'user.cfg'})
    (host.tree / 'user.cfg').unlink()
    eq(moved(), {'user.cfg'})
    host.write('user.cfg', 'for a moment')
    (host.tree / 'user.cfg').unlink()
    eq(moved(), {'user.cfg'})
    (host.tree / 'mapping').rename(host.tree / 'elsewhere')
    eq(moved(), {path for path in paths if path.startswith('mapping/')})
    host.write('untracked', 'x')
    eq(moved(), set())
    host.stop()


@test
def the_guest_list_follows_random_changes(t):
    host = started(t)
    c, rng = host.client(), random.Random(1)
    types = {'qemu-server': 'qemu', 'lxc': 'lxc', 'openvz': 'openvz', 'other': None}
    nodes = ['a', 'b-2', 'no_node']
    for node in nodes:
        for kind in types:
            (host.tree / 'nodes' / node / kind).mkdir(parents=True)

    def anywhere():
        name = rng.choice(['100', '101', '4294967295', '4294967296', '0100', 'x'])
        return host.tree / 'nodes' / rng.choice(nodes) / rng.choice(list(types)) / (name + '.conf')

    def files():
        return sorted((host.tree / 'nodes').glob('*/*/*'))
    known, version = {}, 0
    for step in range(200):
        try:
            action = rng.choice(['write', 'write', 'move', 'unlink', 'node'] if files()
                                else ['write'])
            if action == 'write':
                anywhere().write_text('name: n%d\n' % step)
            elif action == 'move':
                rng.choice(files()).rename(anywhere())
            elif action == 'unlink':
                rng.choice(files()).unlink()
            else:
                (host.tree / 'nodes' / nodes[0]).rename(host.tree / 'nodes' / ('n%d' % step))
                nodes[0] = 'n%d' % step
        except FileExistsError:
            pass
        guests = {path.stem: (path.parts[-3], types[path.parts[-2]], path.read_text()[6:-1])
                  for path in files() if path.stem in ('100', '101', '4294967295')
                  and types[path.parts[-2]] and path.parts[-3] != 'no_node'}
        listed, names = c.json(client.GUESTS), c.properties(0, 'name')
        ids = listed.get('ids', {})
        eq({i: (g['node'], g['type'], names[i]['name']) for i, g in ids.items()}, guests, step)
        now = {i: (guests[i], ids[i]['version']) for i in ids}
        for i in now.keys() & known.keys():
            eq(now[i][0] == known[i][0] or now[i][1] > known[i][1], True, 'version of ' + i)
        eq(now == known or listed['version'] > version, True, 'version of the list')
        eq(c.json(client.VERSIONS)['vmlist'], listed['version'])
        known, version = now, listed['version']
    host.stop()


@test
def odd_bytes_give_valid_json(t):
    host = started(t)
    c = host.client()
    host.write('nodes/alder/lxc/100.conf', '')
    (host.tree / 'lxc/100.conf').write_bytes(
        b'a:1\nb:\n c: 2\nd: x\ty \r\ne: \xff\x01\0z\nf: 1\nf:\n#' + b'x' * 40000 + b'\ng: h: i')
    eq(c.properties(100, *'abcdefg'),
       {'100': {'a': '1', 'd': 'x\ty', 'e': '\xff\x01\0z', 'f': '1', 'g': 'h: i'}})
    c.ask(client.LOG, client.log_body(6, 'u', 't', b'a\nb\x7f\\\xff' + '\U0001f600'.encode()))
    eq(c.log(1)[0]['msg'], 'a#010b#127\\?\U0001f600')
    for _ in range(40):
        c.ask(client.LOG, client.log_body(6, 'u', 't', b'x' * 5000))
    entries = c.log(1000)
    eq((len(entries), entries[0]['uid'], 4000 < len(entries[0]['msg']) < 4096), (32, 42, True))
    host.stop()


@test
def the_log_passes_on_the_escapes_that_perl_sends(t):
    host = started(t)
    c = host.client()
    for sent, shown in ((r'sch\u00f6n \u20AC', 'schön €'), (r'\ud83d\ude00', '\U0001f600'),
                        (r'C:\\u00f6', r'C:\ö'), (r'\u0022\u005c', '"\\'),
                        *((text, text) for text in (r'\u00f', r'\u00fg', r'\ud83d x', r'\ude00',
                                                    r'\ud83d\ud83d', r'\u0000', r'\n', '\\u'))):
        c.ask(client.LOG, client.log_body(6, 'u', 't', sent.encode()))
        eq(c.log(1)[0]['msg'], shown)
        eq(json.loads((host.tree / '.clusterlog').read_text())['data'][0]['msg'], shown)
    c.ask(client.LOG, client.log_body(6, r'j\u00f6rg@pve', 't', br'\u00f6' * 1000))  # it is cut
    eq((c.log(1)[0]['user'], c.log(1)[0]['msg'][:600]), ('jörg@pve', 'ö' * 600))
    host.stop()


@test
def an_unknown_request_is_logged_once(t):
    host = started(t)
    for c in host.client(), host.client(WWW_DATA, WWW_DATA):
        for number in 14, 14, 15, 1000, 1001, -1:
            eq(c.call(number), (-errno.ECHRNG, b''))
        for number in 14, 16:
            eq(c.piece(number), (-errno.ECHRNG, client.LAST, 0, b''))
        eq(c.call(client.GET_FILE)[0], -errno.EINVAL)
    entries = [entry for entry in reversed(c.log()) if entry['tag'] == 'coterie']
    eq({entry['pri'] for entry in entries}, {4})
    for text in '\n'.join(entry['msg'] for entry in entries), host.log():
        eq(re.findall(r'unknown request (\S+); .* upgrade Coterie', text),
           ['14', '15', '1000', '16'])
    host.stop()


@test(programs=('dpkg-query',))
def doctor_advises_when_proxmox_is_newer(t):
    def doctor(version, state='installed'):
        host.path('/var/lib/dpkg/status').write_text(
            f'Package: pve-cluster\nStatus: install ok {state}\nVersion: {version}\n'
            'Architecture: all\nMaintainer: test\nDescription: test\n' if version else '')
        done = host.coterie('doctor', '--json', check=False)
        return done.returncode, [(finding['level'], finding['finding'].split()[1])
                                 for finding in json.loads(done.stdout)
                                 if finding['check'] == 'proxmox']

    host = started(t)
    host.path('/var/lib/dpkg').mkdir()
    status, findings = doctor(None)
    eq(findings, [])
    for version in '9.1.17', '9.1.5', '9.0.7', '8.4.1', '9':
        eq(doctor(version), (status, []), version)
    eq(doctor('9.2.0', 'config-files'), (status, []))
    newer = {'9.1.18': '9.1.18', '9.2.0': '9.2.0', '9.10.1': '9.10.1', '10.0~1': '10.0.0',
             '1:9.3': '9.3.0'}
    for version, shown in newer.items():
        eq(doctor(version), (status, [('advice', shown)]), version)
    host.stop()


@test
def secrets_stay_with_root(t):
    host = started(t, sample=True)
    for uid in (0, WWW_DATA):
        c = host.client(uid, WWW_DATA)
        for path in ('priv', 'priv/absent', '/priv/token.cfg', '//priv//token.cfg',
                     'nodes//alder/priv/note'):
            eq(c.call(client.GET_FILE, client.strings(path)), (-errno.EPERM, b''), path)
        for path in ('./priv/token.cfg', 'ha/../priv/token.cfg', 'local/priv/note'):
            eq(c.call(client.GET_FILE, client.strings(path)), (-errno.ENOENT, b''), path)
    eq(host.client(WWW_DATA, 0).call(client.MEMBERS), (errno.EPERM, b''))
    for part in ('robot@pve!ci', 'robot@pve!ci 0', '00000000-0000-0000-0000-000000000001'):
        eq(c.call(client.TOKEN, client.strings(part)), (-errno.ENOENT, b''), part)
    host.stop()


@test
def malformed_requests_harm_nobody(t):
    host = started(t, sample=True)
    good, bad = host.client(), host.client()
    before = [good.ask(client.VERSIONS), good.log(), host.status()['digest']]
    for number, body in ((1, b''), (5, client.name('k') * 2), (6, b'user.cfg\0'),
                         (7, client.log_body(6, 'u', 't', b'm')), (8, bytes(16) + b'u\0'),
                         (11, b'd\0\0\0name\0'), (12, b'a b\0'), (13, b'd\0\0\0\2a\0b\0')):
        for cut in [*(body[:n] for n in range(len(body))), body + b'x']:
            eq(bad.call(number, cut), (-errno.EINVAL, b''), (number, cut))
    for number, body in ((4, b'k' * 300), (4, client.name('') + b'v'), (5, b'k' * 512),
                         (4, client.name('rrd/x') + b'1:2\nforged:3\0'), (7, b'\6\0\0x\0'),
                         (7, b'\6\xff\xffu\0t\0m\0'), (13, b'd\0\0\0\xffa\0'),
                         (6, b'x' * (client.BUFFER - 16))):
        eq(bad.call(number, body), (-errno.EINVAL, b''), (number, body[:20]))
    for size in (-1, 0, 15, 2 << 20, 0x7fffffff):
        eq(bad.call(client.GET_FILE, b'user.cfg\0', size), (-errno.EINVAL, b''), size)
    for _ in range(2000):  # and never reads a reply
        bad.call(client.GUESTS, wait=False)
    eq([good.ask(client.VERSIONS), good.log(), host.status()['digest']], before)
    bad.process.kill()
    eq(good.ask(client.VERSIONS), before[0])
    host.stop()


def rrd_info(host, name):
    lines = host.run('rrdtool', 'info', '/var/lib/rrdcached/db/' + name, check=False).stdout
    return dict(line.replace('"', '').split(' = ') for line in lines.splitlines())


def wait_for_rrd(host, name, when):
    wait_until(lambda: rrd_info(host, name).get('last_update') == str(when), PATIENCE, name)
    info = rrd_info(host, name)
    return [value for key, value in info.items() if key.endswith('.last_ds')]


@test
def metrics_go_to_rrd_files(t):
    need_program('rrdtool')
    host = Host(t.dir)
    graphs = host.path('/var/lib/rrdcached/db')
    for name, mode in (('pve-storage-9.0', 0o755), ('pve-storage-9.0/birch', 0o755),
                       ('pve-storage-9.0/own', 0o775), ('other', 0o755)):
        (graphs / name).mkdir()
        (graphs / name).chmod(mode)
    host.start('-l')
    c, now = host.client(), int(time.time()) + 1
    numbers = [str(n) for n in range(1, 30)]
    for key in ('pve-vm-9.0/../../escaped', 'pve-storage-9.0/../x', 'unknown/1'):
        c.set('rrd/' + key, b'0:0:0:0:%d:1\0' % now)
    for step, (key, name, unstored, given, kept) in enumerate((
            ('pve-node-9.0/alder', 'pve-node-9.0/alder', '5::', 19, 19),
            ('pve2-node/alder', 'pve-node-9.0/alder', '5::', 12, 19),
            ('pve-vm-9.0/100', 'pve-vm-9.0/100', '5:web:running:0:', 17, 17),
            ('pve2.3-vm/100', 'pve-vm-9.0/100', '5:web:running:0:', 10, 17),
            ('pve-vm-10.0/100', 'pve-vm-9.0/100', '5:web:running:0:', 25, 17),
            ('pve2-storage/alder/local', 'pve-storage-9.0/alder/local', '', 2, 2))):
        value = '%s%d:%s\0' % (unstored, now + step, ':'.join(numbers[:given]))
        c.set('rrd/' + key, value.encode())
        eq(wait_for_rrd(host, name, now + step), (numbers[:given] + ['U'] * kept)[:kept], key)
    eq(sum(path.is_file() for path in host.path('/var/lib/rrdcached').rglob('*')), 3)
    eq({path.name: shown(path)[0] for path in graphs.rglob('*') if path.is_dir()},
       {'own': 0o775, 'other': 0o755, **dict.fromkeys(
           ('pve-node-9.0', 'pve-vm-9.0', 'pve-storage-9.0', 'alder', 'birch'), 0o750)})
    info = rrd_info(host, 'pve-vm-9.0/100')
    eq((info['step'], info['ds[cpu].minimal_heartbeat'], info['ds[cpu].type']),
       ('60', '120', 'GAUGE'))
    eq([key[3:-6] for key, value in info.items() if value == 'DERIVE'],
       ['netin', 'netout', 'diskread', 'diskwrite'])
    eq([tuple(info['rra[%d].%s' % (n, key)] for key in ('cf', 'pdp_per_row', 'rows'))
        for n in range(8)],
       [(cf, *span) for cf in ('AVERAGE', 'MAX')
        for span in (('1', '1440'), ('30', '1440'), ('360', '1440'), ('10080', '570'))])
    host.stop()


def pending(host, name):
    """What rrdcached holds for a file; None if it does not listen."""
    with socket.socket(socket.AF_UNIX) as s:
        if s.connect_ex(str(host.path('/run/rrdcached.sock'))) != 0:
            return None
        s.sendall(b'PENDING /var/lib/rrdcached/db/%s\nQUIT\n' % name.encode())
        return s.makefile('rb').read()


@test
def metrics_go_through_rrdcached_while_it_runs(t):
    need_program('rrdtool', 'rrdcached')
    host = started(t)
    c, now, name = host.client(), int(time.time()) + 1, 'pve-storage-9.0/alder/local'
    for step in (0, 1):  # the second time, the daemon still has the old connection
        cache = host.spawn('rrdcached', '-g', '-l', 'unix:/run/rrdcached.sock', '-w', '3600', '-F',
                           '-j', '/run', '-p', '/run/rrdcached.pid')
        wait_until(lambda: pending(host, name) is not None, PATIENCE, 'rrdcached listens')
        update = b'%d:10:%d' % (now + step, step)
        c.set('rrd/' + name, update + b'\0')
        wait_until(lambda: update in pending(host, name), PATIENCE, 'rrdcached has the update')
        eq(int(rrd_info(host, name)['last_update']) < now + step, True, 'only in the cache')
        cache.terminate()
        cache.wait()
        eq(wait_for_rrd(host, name, now + step), ['10', str(step)])
    c.set('rrd/' + name, b'%d:10:2\0' % (now + 2))
    eq(wait_for_rrd(host, name, now + 2), ['10', '2'])
    host.stop()


@test
def a_restart_keeps_mount_status_and_log(t):
    host = started(t, sample=True)
    c = host.client()
    c.set('kv/large', b'x' * 32768)
    c.set('rrd/unknown/1', b'1:2\0')
    c.ask(client.LOG, client.log_body(6, 'u', 't', b'before'))
    pid, start_times = host.pid(), [c.json(client.VERSIONS)['starttime']]
    with open(host.tree / '.vmlist') as guests, open(host.tree / 'user.cfg', 'a') as users:
        for _ in range(3):
            host.coterie('restart')
            eq(c.call(client.MEMBERS)[0] < 0, True, 'the old connection is closed')
            c = host.client()
            start_times.append(c.json(client.VERSIONS)['starttime'])
        eq(json.load(guests)['ids'].keys(), c.json(client.GUESTS)['ids'].keys())
        users.write('# after\n')
    eq((host.pid(), len(set(start_times)), host.is_quorate()), (pid, 4, True))
    eq((c.get('kv/large'), c.metrics()), (b'x' * 32768, {'unknown/1': '1:2'}))
    eq([entry['msg'] for entry in c.log(user='u')], ['before'])
    eq(c.ask(client.GET_FILE, b'user.cfg\0').endswith(b'# after\n'), True)
    eq(host.path('/run/pve-cluster/cfs-restart-flag').exists(), False)
    host.stop()


@test
def the_launcher_takes_the_flags_of_pmxcfs(t):
    host = Host(t.dir)
    flag = host.path('/run/pve-cluster/cfs-restart-flag')
    pid_file = host.path('/run/pve-cluster.pid')
    for flags in (['-x'], ['extra']):
        done = host.start(*flags, check=False)
        eq((done.returncode, 'usage:' in done.stderr), (2, True), flags)
    host.path('/etc/corosync/corosync.conf').write_text(corosync_conf(1))
    process = host.spawn(daemon.BIN / 'coteried-pmxcfs', '-f', '-d', '-l')
    wait_until(lambda: os.path.islink(host.tree / 'local'), PATIENCE, 'the mount')
    eq((host.pid(), (host.tree / '.debug').read_text(), host.is_quorate()),
       (process.pid, '1\n', True))
    eq((host.tree / 'corosync.conf').exists(), False, 'imported in spite of -l')
    eq(shown(flag.parent), (0o750, 0, WWW_DATA))
    eq(host.start(check=False).returncode, 1, 'a second daemon')
    eq((host.pid(), flag.exists()), (process.pid, False))
    process.terminate()
    eq((process.wait(), flag.exists(), pid_file.exists()), (0, True, False))

    host.start()  # local, because the tree has no corosync.conf
    eq((host.members(), host.is_quorate(), flag.exists()),
       ({'nodename': 'alder', 'version': 0}, True, False))
    host.write('corosync.conf', corosync_conf(2))
    host.stop(signal.SIGKILL)
    host.start()  # in a cluster, without corosync
    eq((host.is_quorate(), (host.tree / 'corosync.conf').read_text()), (False, corosync_conf(2)))
    eq(host.client().ask(client.GET_FILE, b'corosync.conf\0').decode(), corosync_conf(2))
    fails(errno.EACCES, host.write, 'user.cfg', 'x')
    host.stop()


def check_rule_holds(host):
    host.write('priv/new', 's')
    eq(shown(host.tree / 'priv/new'), (0o600, 0, WWW_DATA))
    fails(errno.EEXIST, host.write, 'nodes/birch/lxc/100.conf', 'name: b\n')


@test
def removing_the_rule_is_refused(t):
    host = started(t, sample=True)
    before = host.status()['sequence']
    for flags in ((), ('--fix',)):
        done = host.coterie('rule', 'remove', 'pmxcfs', *flags, check=False)
        eq((done.returncode, 'rule add pmxcfs --replace' in done.stderr), (1, True), done.stderr)
    eq(host.status()['sequence'], before)
    check_rule_holds(host)
    host.coterie('rule', 'add', 'other', 'plain', '/other')
    host.coterie('rule', 'remove', 'other')
    host.stop()


@test
def a_lost_rule_is_added_again(t):
    host = started(t, sample=True)
    control = daemon.Daemon(t.dir / 'control')  # the command itself would refuse the removal
    control.run_dir = host.path('/run/coterie')
    rules = control.ask('rule', 'list')
    control.ask('rule', 'remove', 'pmxcfs')
    wait_until(lambda: control.ask('rule', 'list') == rules, PATIENCE, 'the rule is back')
    wait_until(lambda: host.status()['writable'], PATIENCE, 'writes are allowed')
    check_rule_holds(host)
    eq(host.log().count('the rule pmxcfs is missing'), 1, host.log())

    # A symlink keeps the rule away, which shows what holds in the meantime.
    host.coterie('rule', 'add', 'pmxcfs', '--replace', 'plain', '/priv')
    os.symlink('x', host.tree / 'l')
    control.ask('rule', 'remove', 'pmxcfs')
    fails(errno.EACCES, host.write, 'priv/newer', 's')
    wait_until(lambda: 'only removals' in host.status()['reason'], PATIENCE, 'the rule is refused')
    host.wait_quorate(False)
    os.unlink(host.tree / 'l')
    host.wait_quorate()
    eq(control.ask('rule', 'list'), rules)
    check_rule_holds(host)
    host.stop()


@test
def only_removals_work_until_the_rule_fits(t):
    host = Host(t.dir)
    tree, secret = host.tree, host.tree / 'priv/new'
    host.import_sample()
    tree.mkdir()
    host.run(daemon.BIN / 'coteried', '--standalone', '--db', DATABASE, '/etc/pve')
    host.coterie('rule', 'remove', 'pmxcfs')
    os.symlink('x', tree / 'l')
    os.setxattr(tree, 'user.a', b'1')
    (tree / 'nodes/birch/lxc/100.conf').touch()
    (tree / 'corosync.conf').write_text(corosync_conf(9))
    os.chown(tree / 'corosync.conf', 4321, 4321)  # the rule would make it root's
    host.stop(pid=host.status()['pid'])
    host.start('-l')
    for text in ('"/etc/pve/l" ', '"/etc/pve/" ', '"/etc/pve/nodes/birch/lxc/100.conf" ',
                 '"/etc/pve/corosync.conf" is not trusted',
                 'in 5 places; remove the paths above with rm PATH'):
        eq(host.log().count(text), 1, (text, host.log()))
    for repair in (lambda: os.unlink(tree / 'l'), lambda: os.removexattr(tree, 'user.a'),
                   lambda: os.unlink(tree / 'nodes/birch/lxc/100.conf'),
                   lambda: os.unlink(tree / 'corosync.conf')):
        fails(errno.EACCES, secret.write_text, 's')
        fails(errno.EACCES, (tree / 'user.cfg').write_text, 's')
        fails(errno.EACCES, os.mkdir, tree / 'dir')
        fails(errno.EACCES, os.chmod, tree / 'priv', 0o755)
        fails(errno.EACCES, os.rename, tree / 'priv', tree / 'public')
        fails(errno.EACCES, os.setxattr, tree, 'user.b', b'1')
        done = host.coterie('put', '/etc/pve/priv/new', check=False)
        eq((done.returncode, 'only removals' in done.stderr), (1, True), done.stderr)
        eq(host.is_quorate(), False)
        status = host.status()
        eq((status['writable'], 'only removals' in status['reason']), (False, True), status)
        eq('\ncoterie_writable 0\n' in host.coterie('metrics').stdout, True)
        repair()
    host.wait_quorate()
    eq((host.status()['writable'], host.status()['reason']), (True, ''))
    secret.write_text('s')
    eq((shown(secret), 'writes are allowed again' in host.log()), ((0o600, 0, WWW_DATA), True))
    host.stop()


@test
def transactions_refuse_virtual_names(t):
    host = started(t, sample=True)
    names, before = [*FILES, *LINKS, '.clusterlog', '.rrd', '.debug'], host.status()['digest']

    def refused(*argv):
        done = host.coterie(*argv, check=False)
        eq((done.returncode, 'reserved for a virtual file' in done.stderr), (1, True), done.stderr)
    refused('put', '/etc/pve/.debug')
    for name in names:
        refused('put', '/etc/pve/' + name, '--if-absent')
    host.run('cp', '-a', '/etc/pve', '/run/c')
    refused('apply', '/run/c', '--delete')
    eq(host.status()['digest'], before)
    for name in names:
        host.path('/run/c/' + name).unlink()
    host.path('/run/c/local2').write_text('x')
    host.coterie('apply', '/run/c', '--delete')
    eq((host.tree / 'local2').read_text(), 'x')
    host.coterie('export', 'pmxcfs', '/run/out.db')
    host.stop()


@test
def the_plain_daemon_has_none_of_it(t):
    eq(os.listdir(t.daemon().mnt), [])
    for program, wanted in (('coteried', False), ('coterie', False), ('coteried-pmxcfs', True)):
        needed = subprocess.check_output(['readelf', '-Wds', daemon.BIN / program], text=True)
        eq(('librrd' in needed, 'qb_ipcs_run' in needed), (wanted, wanted), program)
    eq(b'pve2' in (daemon.BIN / 'coteried').read_bytes(), False)

"""Status, doctor and metrics show the fenced processes of a node."""
import json
import re
from contextlib import ExitStack

from harness import eq, group_options, test
from lock_actor import actor
from test_fence_ends import findings, stop_and_start
from test_fencing import ALL

OPTIONS = ['--ack-timeout=3s']
TOKEN_MS = 1500
group_options(__name__, seconds=20)


def counted(c, node=3):
    return int(re.search(r'^coterie_fenced_processes (\d+)$', c.read(node, '.coterie/metrics'),
                         re.M)[1])


def paths(status):
    return sorted(p['path'] for p in status['fenced_processes'])


@test(timeout=120)
def each_process_counts_once_until_it_closes_its_locks(c):
    c.wait_primary(ALL, 30, synced=3)
    (c.mnt(3) / 'closed').mkdir(0o700)
    for name in ('one', 'two', 'closed/secret'):
        c.write(3, name, '')
    with ExitStack() as stack:
        several, private = actor(c, stack), actor(c, stack)
        eq(several('take("one", flock, LOCK_EX); take("two", lockf, LOCK_SH)'), 'ok')
        eq(private('take("closed/secret", flock, LOCK_EX)'), 'ok')
        eq((counted(c), paths(c.status(3))), (0, []))
        stop_and_start(c)
        eq((counted(c), counted(c, 1), several('write("data")')), (2, 0, 'EIO'))
        status, text = c.status(3), c.coterie(3, 'status').stdout
        eq((status['fenced_processes_total'], paths(status)), (2, ['/closed/secret', '/one']))
        eq(findings(c), ['advice: ' + p['finding'] for p in status['fenced_processes']])
        for p in status['fenced_processes']:
            assert p['finding'] in text and p['remedy'] in text, text
            eq(c.inside(3, 'cat', f'/proc/{p["pid"]}/comm').stdout.strip(), p['command'])
        public = c.read(3, '.coterie/status')
        eq((paths(json.loads(public)), 'secret' in public), (['', '/one'], False))

        # Nothing tells the daemon of this close, and the process stays idle.
        several('files.clear()')
        c.wait(lambda: counted(c) == 1, 10, 'the daemon has noticed the close')
        private('print(flush=True); os._exit(0)')
        c.wait(lambda: counted(c) == 0, 10, 'the daemon has noticed the exit')
        assert 'nothing to do' in c.coterie(3, 'status').stdout


@test(timeout=120)
def a_process_that_has_lost_only_a_claim(c):
    c.wait_primary(ALL, 30, synced=3)
    c.write(3, 'mapped', 'x' * 4096)
    with ExitStack() as stack:
        do = actor(c, stack)
        eq(do('import mmap; f = open("/mnt/mapped", "r+"); m = mmap.mmap(f.fileno(), 0)'), 'ok')
        eq((do('m[0] = 97; m.flush()'), counted(c)), ('ok', 0))
        c.script('kill', 3, 'corosync')
        c.wait_primary((1, 2), 30, synced=2)
        c.inside(1, 'python3', '-c', 'import mmap; f = open("/mnt/mapped", "r+"); '
                 'm = mmap.mmap(f.fileno(), 0); m[0] = 98; m.flush()')
        c.script('start', 3, 'corosync')
        c.wait_primary(ALL, 60, synced=3)
        eq((do('m[1] = 97; m.flush()'), counted(c), paths(c.status(3))), ('EIO', 1, ['/mapped']))
        assert 'has lost the claim on /mapped' in findings(c)[0], findings(c)
        do('m.close()')
        do('f.close()')
        c.wait(lambda: counted(c) == 0, 10, 'the kernel has released the file')


@test(timeout=120)
def a_file_is_incomplete_until_its_refused_write_is_repeated(c):
    """It is listed under its temporary name, which only this node knows."""
    def incomplete():
        return [f['path'] for f in c.status(3)['incomplete_files']]

    c.wait_primary(ALL, 30, synced=3)
    c.coterie(3, 'set', 'temp_names=*.tmp', 'gather_time=60s')
    with ExitStack() as stack:
        do = actor(c, stack)
        eq((do('f = open("/mnt/f.tmp", "wb", 0); f.write(b"one")'), incomplete()), ('ok', []))
        c.script('kill', 3, 'corosync')
        c.wait_not_primary(3, 30)
        eq((do('f.write(b"two")'), incomplete()), ('EROFS', ['/f.tmp']))
        c.script('start', 3, 'corosync')
        c.wait_primary(ALL, 60, synced=3)
        eq((do('f.write(b"two"); f.close()'), incomplete()), ('ok', []))
        eq((do('os.rename("/mnt/f.tmp", "/mnt/f")'), c.read(1, 'f')), ('ok', 'onetwo'))

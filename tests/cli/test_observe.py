"""metrics, trace, what is left after a crash, probes."""
import ctypes
import ctypes.util
import json
import os
import platform
import re
import shutil
import signal
import subprocess
import time

import daemon
from daemon import BIN, wait_until
from harness import eq, group_options, test
from machine import Skip, need_plain_build
from metrics import ROOT, parse, pinned
from threads import threads_of

group_options(__name__, tier='quick', labels=['asan-nightly'])


# --- metrics

def some_of_each(d):
    """Requests of many kinds, errors, a barrier and a checkpoint."""
    (d.mnt / 'a').write_bytes(b'x' * 100000)
    (d.mnt / 'a').read_bytes()
    (d.mnt / 'dir').mkdir()
    os.listdir(d.mnt / 'dir')
    for wrong in (lambda: (d.mnt / 'none').stat(), lambda: os.rmdir(d.mnt / 'a'), lambda: os.unlink(d.mnt / 'dir')):
        try:
            wrong()
        except OSError:
            pass
    fd = os.open(d.mnt / 'a', os.O_RDWR)
    os.pwrite(fd, b'y', 5)
    os.fsync(fd)
    os.close(fd)
    d.coterie('sync', '--checkpoint')


@test(tier='full')
def metrics_as_prometheus_wants_them(t):
    if not shutil.which('promtool'):
        raise Skip('no promtool (package prometheus)')
    d = t.daemon()
    some_of_each(d)
    text = (d.mnt / '.coterie' / 'metrics').read_text()
    done = subprocess.run(['promtool', 'check', 'metrics'], input=text, capture_output=True, text=True)
    eq((done.returncode, done.stdout + done.stderr), (0, ''))
    broken = subprocess.run(['promtool', 'check', 'metrics'], input=text + 'coterie_broken{ 1\n', capture_output=True, text=True)
    eq(broken.returncode != 0, True, 'the check can fail')


@test
def metrics_fit_each_other(t):
    d = t.daemon()
    some_of_each(d)
    families, samples = parse(d.coterie('metrics').stdout)
    histograms = [name for name, f in families.items() if f['type'] == 'histogram']
    eq({'coterie_request_seconds', 'coterie_flush_seconds', 'coterie_checkpoint_seconds'} <= set(histograms), True)
    for series in [s for s in samples if re.match(r'\w+_count(\{|$)', s) and s.split('_count')[0] in histograms]:
        name, _, labels = series.partition('_count')
        inside = labels.strip('{}')
        buckets = [v for s, v in samples.items() if s.startswith(name + '_bucket{' + (inside + ',' if inside else 'le='))]
        eq((len(buckets), buckets, buckets[-1]), (26, sorted(buckets), samples[series]), series)

    def at_rest():
        """No request has been counted as received that is not yet as answered, such as one of the kernel's own."""
        nonlocal status
        status = json.loads(d.coterie('status', '--json').stdout)
        latency, counters = status['latency'], status['counters']
        return (latency['request']['write']['count'], latency['request']['lookup']['count'], sum(kind['count'] for kind in latency['request'].values())) == (
            counters['fuse_write_calls'], counters['lookups'], counters['fuse_requests'])
    status = None
    wait_until(at_rest, 100, 'each request counted twice')
    latency, counters = status['latency'], status['counters']
    eq(latency['checkpoint']['all']['count'], counters['checkpoints'])
    eq(latency['flush']['barrier']['count'], counters['barriers'])
    eq(latency['request']['mkdir']['p50_us'] <= latency['request']['mkdir']['p99_us'], True)
    eq(sum(latency['request']['mkdir']['buckets']), 1)
    eq({'ENOTDIR', 'EISDIR'} & set(status['errors']), set(), 'refused by the kernel')
    eq(samples['coterie_records_by_kind_total{kind="create"}'], status['by_kind']['create']['records'])
    eq('replication' in latency, False, 'a node alone replicates nothing')


@test
def errors_are_counted(t):
    d = t.daemon()
    os.mkdir(d.mnt / 'full')
    (d.mnt / 'full' / 'x').write_text('')
    for _ in range(3):
        try:
            os.rmdir(d.mnt / 'full')
        except OSError as e:
            eq(e.errno, 39)
    eq(json.loads(d.coterie('status', '--json').stdout)['errors'].get('ENOTEMPTY'), 3)
    eq('coterie_request_errors_total{errno="ENOTEMPTY"} 3\n' in d.coterie('metrics').stdout, True)


@test
def level_file_counts_its_flushes(t):
    d = t.daemon(options=['--sync-level', 'file'])
    for i in range(10):
        (d.mnt / str(i)).mkdir()
    status = json.loads(d.coterie('status', '--json').stdout)
    eq(10 <= status['latency']['flush']['log']['count'] <= status['counters']['log_flushes'] + 10, True, status['latency']['flush'])


@test
def every_metric_has_help_and_is_pinned(t):
    d = t.daemon()
    d.coterie('node', 'set', 'coterie.service.app', '{}')
    some_of_each(d)
    os.mkdir(d.mnt / 'full')
    (d.mnt / 'full' / 'x').write_text('')
    try:
        os.rmdir(d.mnt / 'full')
    except OSError:
        pass
    families, _ = parse(d.coterie('metrics').stdout)
    eq([n for n, f in families.items() if not f['help'].strip()], [], 'without help')
    rows, alone = pinned('daemon', 'cluster'), pinned('daemon')
    eq(sorted(set(families) - set(rows)), [], 'not in tests/data/metrics.txt')
    eq(sorted(set(alone) - set(families)), [], 'not told by the daemon')
    eq([(n, rows[n][0], f['type']) for n, f in families.items() if rows[n][0] != f['type']], [])
    eq([(n, rows[n][1], f['labels']) for n, f in families.items() if set(rows[n][1]) != f['labels']], [])


# --- probes

def probes():
    """Names of the probes in the program, and how many arguments each has."""
    if not shutil.which('readelf'):
        raise Skip('no readelf')
    notes = subprocess.run(['readelf', '-n', str(BIN / 'coteried')], check=True, capture_output=True, text=True).stdout
    found = re.findall(r'Provider: coterie\s+Name: (\w+)\s+.*\s+Arguments: ?(.*)', notes)
    if '-DCOTERIE_USDT' not in (BIN.parent / 'compile_commands.json').read_text():
        raise Skip('built without <sys/sdt.h> (package systemtap-sdt-dev)')
    eq(bool(found), True, 'coteried has probes')
    return {name: len(arguments.split()) for name, arguments in found}


@test(needs_fuse=False)
def probes_are_documented(t):
    found = probes()
    text = (ROOT / 'docs' / 'internals/probes.md').read_text()
    rows = re.findall(r'^\| `(\w+)\(([^)]*)\)` \|', text[text.index('provider `coterie`'):].split('\n\n')[0], re.M)
    eq({name: len(arguments.split(', ')) for name, arguments in rows}, found)


@test(tier='full')
def probes_fire(t):
    found = probes()
    if not shutil.which('bpftrace'):
        raise Skip('no bpftrace')
    daemon.BIN = t.dir  # probes attach to a file: a copy keeps the daemons of other tests out
    traced = shutil.copy(BIN / 'coteried', t.dir)
    control = subprocess.run(['bpftrace', '-e', 'uprobe:%s:main { @n++; } interval:ms:1 { exit(); }' % traced], stdin=subprocess.DEVNULL,
                             capture_output=True, text=True)
    if control.returncode != 0:
        t.note(control.stderr.strip()[-200:])
        raise Skip('bpftrace cannot attach uprobes on this kernel')
    d = t.daemon()
    program = '\n'.join('usdt:%s:coterie:%s { @["%s"]++; if (@["%s"] == 1) { printf("%s\\n"); } }' % (traced, name, name, name, name)
                        for name in found)
    tracer = subprocess.Popen(['bpftrace', '-e', program], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    os.set_blocking(tracer.stdout.fileno(), False)
    want = {'request_in', 'request_out', 'message_sent', 'message_delivered', 'operation_applied', 'operation_stable', 'log_append', 'log_flushed',
            'checkpoint_begin', 'checkpoint_end'}
    eq(sorted(set(found) - want), ['view_change'], 'this test does not reach it')
    seen = b''

    def all_fired():
        """Attaching takes its time, one probe after the other."""
        nonlocal seen
        if tracer.poll() is not None:
            raise AssertionError('bpftrace cannot attach to the probes: %s' % tracer.stderr.read().decode().strip()[-200:])
        (d.mnt / 'a').write_text(str(time.monotonic()))
        d.sync(checkpoint=True)
        seen += tracer.stdout.read() or b''
        return want <= set(seen.decode().split('\n'))
    try:
        wait_until(all_fired, 100, 'probes')
    finally:
        tracer.terminate()
        tracer.wait(30)


# --- trace and crash

@test
def trace_live(t):
    d = t.daemon()
    (d.mnt / 'a').write_text('x')
    d.coterie('sync', '--checkpoint')
    lines = d.coterie('trace').stdout.split('\n')
    eq(all(re.match(r'\d+\.\d{9} \S', line) for line in lines if line), True, lines)
    for what in ('role: primary', 'view: ', 'checkpoint: begins', 'checkpoint: ended', 'barrier: '):
        eq(any(what in line for line in lines), True, what)
    eq(d.coterie('trace', '--crash', check=False).returncode, 1)
    eq(d.coterie('trace', 'x', check=False).returncode, 2)


def crash_file(d):
    path = d.run_dir / 'trace.txt'
    wait_until(path.exists, 100, 'trace.txt')
    return path


def after_crash(d, begins):
    d.expect_alive = False
    path = crash_file(d)
    wait_until(lambda: not d.alive(), 100, 'its end')
    eq((path.stat().st_mode & 0o7777, path.stat().st_size < 700000), (0o600, True))
    text = d.coterie('trace', '--crash').stdout
    eq(text.startswith(begins), True, text[:300])
    eq('coteried ' in text and 'role: primary' in text, True, text[:600])
    return text


@test
def crash_by_signal(t):
    for number, begins in ((signal.SIGSEGV, 'signal 11 (SIGSEGV), sent by process %d' % os.getpid()), (signal.SIGABRT, 'signal 6 (SIGABRT), sent by')):
        d = t.daemon(number.name)
        need_plain_build(d, 'a sanitizer handles these signals')
        (d.mnt / 'a').write_text('x')
        os.kill(d.pid, number)
        after_crash(d, begins)


class Regs(ctypes.Structure):
    _fields_ = [(name, ctypes.c_ulonglong) for name in
                'r15 r14 r13 r12 rbp rbx r11 r10 r9 r8 rax rcx rdx rsi rdi orig_rax rip cs eflags rsp ss fs_base gs_base ds es fs gs'.split()]


def break_thread(tid, change):
    """Lets a thread run on with other registers."""
    libc = ctypes.CDLL(ctypes.util.find_library('c'), use_errno=True)
    libc.ptrace.argtypes = [ctypes.c_ulong, ctypes.c_ulong, ctypes.c_void_p, ctypes.c_void_p]
    libc.ptrace.restype = ctypes.c_long
    attach, detach, getregs, setregs = 16, 17, 12, 13
    if libc.ptrace(attach, tid, None, None) < 0:
        raise Skip('no ptrace')
    os.waitpid(tid, 0x40000000)  # __WALL
    regs = Regs()
    eq(libc.ptrace(getregs, tid, None, ctypes.addressof(regs)), 0)
    regs.orig_rax = 2 ** 64 - 1  # no system call is begun again
    change(regs)
    eq(libc.ptrace(setregs, tid, None, ctypes.addressof(regs)), 0)
    eq(libc.ptrace(detach, tid, None, None), 0)


@test(timeout=280)
def crash_by_fault_in_every_thread(t):
    """A jump to nowhere, and a stack pointer at unmapped memory, as after an overflow: only a handler with a stack of its own can run then."""
    if platform.machine() != 'x86_64':
        raise Skip('registers of x86_64')

    def jump(regs):
        regs.rip = 0x10

    def overflow(regs):
        regs.rsp = 0x2000
        regs.rip = 0x10
    nth = 0
    while True:
        d = t.daemon(str(nth))
        need_plain_build(d, 'a sanitizer handles these signals')
        tids = []
        wait_until(lambda: find_lasting_threads(d.pid, tids), 60, 'every thread has begun and waits')
        if nth == len(tids):
            break
        break_thread(tids[nth], overflow if nth % 2 else jump)
        text = after_crash(d, 'signal 11 (SIGSEGV), address 0x')
        eq('thread %d (' % tids[nth] in text, True, text[:300])
        nth += 1
    t.note('%d threads' % nth)
    eq(nth >= 10, True, 'threads: main, engine, store, control, workers, notifications')


def find_lasting_threads(pid, tids):
    """False while one is busy, or while one of those runs that end after a single job."""
    try:
        found = [thread for thread in threads_of(pid) if not is_guardians(pid, thread.id)]
    except (FileNotFoundError, ProcessLookupError):
        return False
    tids[:] = sorted(thread.id for thread in found)
    return all(thread.state == 'S' and thread.name not in (
        'cmdline', 'owner-lookup', 'group-lookup', 'refresh', 'fetch', 'revalidate')
        for thread in found)


def is_guardians(pid, tid):
    """The thread that the guardian watches has a table of files of its own, and does nothing but end."""
    return len(os.listdir('/proc/%d/task/%d/fd' % (pid, tid))) <= 2

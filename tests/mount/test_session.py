"""When the daemon leaves its caller's process group. kernel.automount has a real automounter."""
import os
import re
import signal
import subprocess

from daemon import BIN, wait_until
from harness import eq, test


@test(tier='standard', programs=('strace',))
def all_processes_leave_only_after_the_mount(t):
    d = t.daemon(start=False)
    calls = t.dir / 'calls'
    options = f'standalone,log_size=1M,run_dir={d.run_dir},log_file={d.log}'
    with subprocess.Popen(['strace', '-f', '-o', calls, '-E', 'LSAN_OPTIONS=detect_leaks=0', '-e',
                           'trace=setsid,setpgid,mount,move_mount', BIN / 'mount.coterie', d.db,
                           d.mnt, '-o', options]):
        try:
            wait_until(lambda: calls.exists() and calls.read_text().count(' setsid(') == 2, 100,
                       'the daemon and its guardian have sessions of their own')
            eq(re.search(r'(setsid|setpgid|mount)\(', calls.read_text()).group(1), 'mount')
            wait_until(lambda: os.getsid(d.read_pid()) == d.read_pid(), 100, 'the new session')
        finally:
            d.coterie('stop')


@test(tier='standard', programs=('strace',))
def a_signal_that_the_caller_ignores_stops_no_start(t):
    for number in signal.SIGINT, signal.SIGTERM:
        d = t.daemon(start=False)
        options = f'standalone,log_size=1M,run_dir={d.run_dir},log_file={d.log}'
        with subprocess.Popen(
                ['strace', '-f', '-o', t.dir / 'calls', '-E', 'LSAN_OPTIONS=detect_leaks=0', '-e',
                 f'inject=signalfd4:signal={int(number)}', 'env', f'--ignore-signal={int(number)}',
                 BIN / 'mount.coterie', d.db, d.mnt, '-o', options]):
            try:
                wait_until(lambda: os.path.ismount(d.mnt), 100, 'the mount')
                wait_until(lambda: os.getsid(d.read_pid()) == d.read_pid(), 100, 'the new session')
                d.coterie('sync')
                (d.mnt / 'file').write_text('still mounted')
                eq(os.path.ismount(d.mnt), True)
            finally:
                d.coterie('stop')

"""doctor's advice on lazy_paths. The daemon's clock is moved (cluster/clockjump.c)."""
import json
import os
import shlex
import struct
import subprocess

from daemon import BIN, preloading
from harness import eq, test


def advice(d):
    findings = json.loads(d.coterie('doctor', '--json', check=False).stdout)
    return [f for f in findings if f['check'] == 'heartbeats']


@test
def only_heartbeats_are_added_to_the_setting(t):
    d = t.daemon(start=False, options=['--lazy-paths=/known*'])
    clock = t.dir / 'clock'
    clock.write_bytes(bytes(8))
    d.start(env=dict(os.environ, **preloading('libclockjump.so'), COTERIE_CLOCK_FILE=str(clock)))
    for name in ('lock', 'app'):
        (d.mnt / name).mkdir()
    for second in range(0, 1900, 10):
        with open(clock, 'r+b') as f:
            f.write(struct.pack('=q', second))
        names = ['app/new', 'known', 'a*']
        names += ['app/by-cron.conf'] * (second % 60 == 0) + ['app/edited.conf'] * (second > 1700)
        for name in names:
            (d.mnt / name).write_text(str(second))
        (d.mnt / 'app/new').rename(d.mnt / "app/it's up")
        for name in ('lock', 'app'):
            os.utime(d.mnt / name, (second, second))
        (d.mnt / 'turn').mkdir()
        (d.mnt / 'turn').rmdir()
        if second == 300:
            eq(advice(d), [])
    [finding] = advice(d)
    command = shlex.split(finding['remedy'].split('`')[1])
    eq(command[-1], "lazy_paths=/known*,/app/it's up,/lock,/turn")
    subprocess.run([BIN / command[0], *command[1:]], check=True, capture_output=True)
    eq(advice(d), [])

    d.coterie('set', 'lazy_paths=/' + 'x' * 250)
    [finding] = advice(d)
    eq('add patterns' in finding['remedy'], True, finding)
    d.coterie('set', 'sync_level=file')
    eq(advice(d), [])

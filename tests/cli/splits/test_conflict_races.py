"""`conflicts apply --all` does not replace an edit that comes between its look and its write."""
import os
import signal
import subprocess

from daemon import BIN, wait_until
from harness import eq, test
from path_records import REMOVAL, directory_of, item, paths, save


def apply_and_edit(t, d):
    """The command stops when it has saved the versions that it means to replace."""
    trace = t.dir / (d.mnt.parent.name + '.trace')
    trace.touch()
    p = subprocess.Popen(['strace', '-qq', '-f', '-o', trace, '-P', directory_of(d), '-e',
                          'inject=fsync:signal=STOP:when=1', BIN / 'coterie', '--run-dir',
                          d.run_dir, 'conflicts', 'apply', '--all'],
                         stderr=subprocess.PIPE, text=True)
    wait_until(lambda: 'stopped by' in trace.read_text(), 100, 'the flush')
    (d.mnt / 'f').write_text('newest')
    os.kill(int(trace.read_text().split()[0]), signal.SIGCONT)
    errors = p.communicate()[1]
    eq((p.returncode, 'in the meantime' in errors), (1, True), errors)
    eq((os.listdir(d.mnt).count('f'), (d.mnt / 'f').read_text(), paths(d)), (1, 'newest', ['/f']))


@test(programs=['strace'])
def an_edit_after_the_look_stays(t):
    records = item('/f', b'lost'), item('/f', kind=REMOVAL), item('/f', b'x', names=['/f', '/g'])
    for i, record in enumerate(records):
        for exists in (True, False):
            d = t.daemon(f'd{i}{exists}')
            if exists:
                (d.mnt / 'f').write_text('old')
            save(d, record)
            apply_and_edit(t, d)

"""Random operations by a process that a crash of the daemon can interrupt, against a model."""
import errno
import os
import shutil
import sys

import workload
from harness import eq
from machine import run
from workload import carry_out, content_of, difference, outcomes, read_journal, snapshot, work


def start_worker(*arguments, interruptions=(), **kw):
    pid = os.fork()
    if pid == 0:
        workload.GONE += interruptions
        try:
            work(*arguments, **kw)
        except BaseException as e:
            print('worker: %r' % e, file=sys.stderr)
            os._exit(1)
        os._exit(0)
    return pid


def write_first_page(root, op):
    """The kernel sends a write(2) that begins within an uncached page as two requests. A sync can
    come between them."""
    path = root / op[1]
    if path.is_file():
        data, offset = ((content_of(op[2], op[3]), op[4]) if op[0] == 'edit' else
                        (content_of(op[2], op[3] // 8), path.stat().st_size))
        with open(path, 'r+b') as f:
            os.pwrite(f.fileno(), data[:-offset % os.sysconf('SC_PAGESIZE')], offset)


def rewrite_incomplete(root, model):
    """A file that was being written in a crash must be rewritten before it can be renamed."""
    for path in model.rglob('*'):
        file = root / path.relative_to(model)
        if path.is_symlink() or not path.is_file():
            continue
        try:
            os.link(file, root / 'probe')
            os.unlink(root / 'probe')
        except OSError as e:
            eq(e.errno, errno.EIO, file)
            for side in (file, path):
                side.write_bytes(side.read_bytes())


class Worker:
    """A process that works in a directory of its own, and a local model of that directory."""

    def __init__(self, t, tree, index):
        self.root = tree / ('w%d' % index)
        self.model = t.dir / ('model%d' % index)
        self.journal = t.dir / ('journal%d' % index)
        self.root.mkdir()
        self.model.mkdir()
        self.index = index
        self.operations = 0

    def start(self, seed, **kw):
        self.journal.unlink(missing_ok=True)
        rewrite_incomplete(self.root, self.model)
        self.pid = start_worker(self.root, seed * 100 + self.index, self.journal, piece=None,
                                **kw)

    def begun(self):
        return len(read_journal(self.journal)) if self.journal.exists() else 0

    def wait(self):
        eq(os.waitpid(self.pid, 0)[1], 0, 'status of the worker')

    def check(self):
        """What was acknowledged is there; of the last request, all or nothing. The model then
        continues from what is there."""
        done = read_journal(self.journal)
        self.operations += len(done)
        for op, _, result in done[:-1]:
            eq(carry_out(self.model, op), result, 'the model disagrees about %r' % op)
        if not done:
            return
        op, finished, result = done[-1]
        got = snapshot(self.root)
        if result is not None:
            carry_out(self.model, op)
            lost = difference(got, snapshot(self.model))
            if lost:
                raise AssertionError('lost, of %d acknowledged operations, the last %r:\n%s' % (
                    len(done), op, lost))
            return
        reasons = []
        for upto in outcomes(self.model, op, finished) + ['page'] * (op[0] in ('edit', 'append')):
            spare = self.model.with_name('spare%d' % self.index)
            run('cp', '-a', self.model, spare)
            if upto == 'page':
                write_first_page(spare, op)
            else:
                carry_out(spare, op, upto=upto)
            reasons.append(difference(got, snapshot(spare)))
            if not reasons[-1]:
                shutil.rmtree(self.model)
                spare.rename(self.model)
                return
            shutil.rmtree(spare)
        raise AssertionError('after %d steps of %r no state that may be:\n%s' % (
            finished, op, '\n--- or\n'.join(reasons)))

"""What the tests of the history share."""
import json
import os
import stat

from workload import snapshot


def position(status):
    return '%d.%d' % (status['epoch'], status['sequence'])


def state(root):
    """What a revert restores: a snapshot without times and hard links, and with the root."""
    found = snapshot(root)
    for entry in found.values():
        for key in ('mtime', 'nlink', 'first name'):
            del entry[key]
    st = os.lstat(root)
    found[''] = {'mode': stat.S_IMODE(st.st_mode), 'uid': st.st_uid, 'gid': st.st_gid}
    return found


def listing(done):
    return json.loads(done.stdout)


def changes(done):
    """[(path, change)] from the output of `coterie history --json`."""
    return [(v['path'], v['change']) for v in listing(done)['versions']]


def undo_last(coterie, path, *options, node=None, **kw):
    """Names the last change, whichever job has made it. `coterie` is a daemon's or a cluster's."""
    on = [] if node is None else [node]
    last, = listing(coterie(*on, 'changes', path, '-n', 1, '--json'))['changes']
    return coterie(*on, 'undo', path, '--yes', '--change', last['position'], *options, **kw)


def refused(done, status, *words):
    """One line on standard error that has all the words, and nothing else."""
    assert (done.returncode, done.stdout, done.stderr.count('\n')) == (status, '', 1), done
    assert all(word in done.stderr for word in words), done.stderr

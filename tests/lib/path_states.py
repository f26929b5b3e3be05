"""What `coterie conflicts apply` must restore of a tree, in a form that can be compared."""
import collections
import os
import stat
from pathlib import Path

from harness import eq

CONFLICT_DATA = Path(__file__).resolve().parents[1] / 'data' / 'conflicts'
State = collections.namedtuple('State', 'mode uid gid content xattrs names')


def states(root):
    """By path in the tree, as bytes. `names` are all paths of the same inode."""
    root, found, names = os.fsencode(root), {}, collections.defaultdict(set)
    for top, directories, files in os.walk(root):
        directories[:] = [name for name in directories if name != b'.coterie']
        for path in (os.path.join(top, name) for name in directories + files):
            st = os.lstat(path)
            content = os.readlink(path) if stat.S_ISLNK(st.st_mode) else b''
            if stat.S_ISREG(st.st_mode):
                content = Path(os.fsdecode(path)).read_bytes()
            xattrs = {name: os.getxattr(path, name, follow_symlinks=False)
                      for name in os.listxattr(path, follow_symlinks=False)}
            names[st.st_ino].add(path[len(root):])
            found[path[len(root):]] = State(st.st_mode, st.st_uid, st.st_gid, content, xattrs,
                                            names[st.st_ino])
    return found


def assert_states(root, wanted):
    got = states(root)
    eq({path: (got.get(path), wanted.get(path)) for path in {*got, *wanted}
        if got.get(path) != wanted.get(path)}, {}, 'paths that differ (got, wanted)')

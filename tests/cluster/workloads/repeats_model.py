"""What each call means for one directory, and what docs/reference/guarantees.md promises for it.

A call is recorded as one or more steps, because finding a file and changing it are separate
moments. A step either *reads* the copy of its node, or is an *operation* with a place in the one
order. A call that failed with ENOENT or the like is a read: the kernel may have answered it.

The tree is a value, so that the search can remember it: a tuple with the entry of each name.
"""
import collections
import dataclasses
import itertools
import math

NAMES = ('a', 'b', 'c')
FILE, DIRECTORY, SYMLINK = 'file', 'directory', 'symlink'
DONE, REFUSED, UNKNOWN = 'done', 'refused', 'unknown'
GATHER_TIME = 1
ROOT, USER = 0, 4001

# `inode` is any value that tells inodes apart, and `data` the content or a symlink's target.
Entry = collections.namedtuple('Entry', 'inode kind data mode xattr owner', defaults=(ROOT,))
# The inode that a client has found. `emptied`: its O_TRUNC has taken effect already.
Handle = collections.namedtuple('Handle', 'inode emptied', defaults=(False,))
LOST = Handle('an inode of a history that was discarded')
# One way in which a step can have happened. `ordered`: as an operation, and not as a read.
Effect = collections.namedtuple('Effect', 'tree handle ordered')
PowerCut = collections.namedtuple('PowerCut', 'node begun ended')


@dataclasses.dataclass(eq=False)
class Step:
    node: int
    what: str  # a key of READS or CHANGES, or 'fsync'
    args: tuple
    begun: float
    ended: float
    outcome: str = DONE
    waited: bool = False  # for all members, whatever `acknowledge` says
    before: int = 1  # the node's epoch before and after the call; 0: it was not synced
    after: int = 1
    gathered: float = 0  # of an early truncation: the seconds from the open to the write
    may_be_skipped: bool = False  # the call may have done without this step
    may_go_back: bool = False  # its mount was disconnected, or its node had lost power
    admits: bool = False  # a check of permissions for a change that succeeded
    note: str = ''
    # Set by apply_promises():
    shown_at: float = math.inf  # from then on, members of `shown_epoch` and later ones show it
    shown_epoch: float = math.inf
    may_be_lost: bool = False

    @property
    def epoch(self):
        """The epoch of which its node was a member throughout, or 0."""
        return self.before if self.before == self.after else 0

    def __str__(self):
        flags = [name for name in ('waited', 'admits', 'may_be_lost') if getattr(self, name)]
        return (f'{self.begun:.4f}-{self.ended:.4f} node {self.node} epoch {self.before}-'
                f'{self.after} {self.what}{self.args} {self.outcome} '
                + ' '.join([*flags, self.note])).rstrip()


def entry_at(tree, name):
    return tree[NAMES.index(name)]


def kind_at(tree, name):
    entry = entry_at(tree, name)
    return entry and entry.kind


def entry_of(tree, handle):
    """None if the inode has no name any more."""
    return next((e for e in tree if e and handle and e.inode == handle.inode), None)


def with_entry(tree, name, entry):
    return tuple(entry if n == name else e for n, e in zip(NAMES, tree))


def with_inode(tree, entry):
    return tuple(entry if e and e.inode == entry.inode else e for e in tree)


def listing(tree):
    """What can be seen of a tree: (kind, data, mode, xattr, owner) or None, for each name."""
    return tuple(e and tuple(e[1:]) for e in tree)


def tree_of(seen):
    """The reverse, without hard links."""
    return tuple(e and Entry(name, *e) for name, e in zip(NAMES, seen))


def links(tree):
    """For each name, the first name of the same inode."""
    inodes = [e and e.inode for e in tree]
    return tuple(inodes.index(inode) for inode in inodes)


# --- reads: whether this tree explains the result

def is_one_of(tree, _handle, name, kinds):
    return kind_at(tree, name) in kinds


def shows(tree, handle, field, value):
    """What becomes of an inode without a name is not followed."""
    entry = entry_of(tree, handle)
    return not entry or getattr(entry, field) == value


def permits(tree, handle, right, granted):
    """Whether USER has a right. In all modes, the owner may read and write, and no other writes."""
    entry = entry_of(tree, handle)
    return not entry or granted == (
        entry.owner == USER or (right == 'read' and bool(entry.mode & 0o004)))


def is_unlinked(tree, handle):
    return not entry_of(tree, handle)


def differs(tree, _handle, name, data):
    return kind_at(tree, name) != FILE or entry_at(tree, name).data != data


def equals_source(tree, _handle, source, delete):
    return all(have == wanted for have, wanted in zip(listing(tree), source) if wanted or delete)


def is_final(tree, _handle, seen, seen_links):
    return listing(tree) == seen and links(tree) == seen_links


READS = {'find': is_one_of,  # also gives the client its handle
         'kind': is_one_of, 'shows': shows, 'unlinked': is_unlinked, 'differs': differs,
         'equals': equals_source, 'final': is_final, 'permits': permits,
         'unexpected': lambda *_: False}


# --- changes: each yields the ways in which it can succeed on this tree

def make(tree, handle, step, name, kind, data, mode):
    if not entry_at(tree, name):
        entry = Entry(step, kind, data, mode, None)
        yield Effect(with_entry(tree, name, entry), Handle(step, emptied=True), True)


def open_or_create(tree, handle, step, name, mode):
    yield from make(tree, handle, step, name, FILE, b'', mode)
    if kind_at(tree, name) == FILE:
        yield Effect(tree, Handle(entry_at(tree, name).inode), False)


def edit(variants):
    """A change through the handle. That of a file without a name stays on its node."""
    def change(tree, handle, _step, *args):
        entry = entry_of(tree, handle)
        if entry:
            for fields in variants(entry, handle, *args):
                yield Effect(with_inode(tree, entry._replace(**fields)), handle, True)
        elif handle != LOST:
            yield Effect(tree, handle, False)
    return change


@edit
def overwrite(entry, _handle, data):
    yield {'data': data + entry.data[len(data):]}


@edit
def rewrite(entry, handle, data):
    yield {'data': data}
    if handle.emptied:  # others may have written since
        yield {'data': data + entry.data[len(data):]}


@edit
def append(entry, _handle, data):
    yield {'data': entry.data + data}


@edit
def truncate(entry, _handle, size):
    yield {'data': entry.data[:size].ljust(size, b'\0')}


def rewrite_file(tree, handle, step, data):
    yield from rewrite(tree, handle, step, data)
    if handle and handle.emptied and not data:
        yield Effect(tree, handle, False)  # nothing was left to send


def truncate_early(tree, handle, step):
    for effect in truncate(tree, handle, step, 0):
        yield effect._replace(handle=handle and handle._replace(emptied=True))


@edit
def chmod(_entry, _handle, mode):
    yield {'mode': mode}


@edit
def chown(_entry, _handle, owner):
    yield {'owner': owner}


@edit
def set_xattr(entry, _handle, value):
    """None removes it."""
    if value is not None or entry.xattr is not None:
        yield {'xattr': value}


def remove(tree, handle, _step, name, kinds):
    if kind_at(tree, name) in kinds:
        yield Effect(with_entry(tree, name, None), handle, True)


def rename(tree, handle, _step, old, new):
    moved, replaced = entry_at(tree, old), entry_at(tree, new)
    if replaced and handle and replaced.inode == handle.inode:
        yield Effect(tree, handle, False)  # the kernel found one inode under both names
    if not moved or (replaced and (moved.kind == DIRECTORY) != (replaced.kind == DIRECTORY)):
        return
    if not replaced or replaced.inode != moved.inode:
        tree = with_entry(with_entry(tree, old, None), new, moved)
    yield Effect(tree, handle, True)


def link(tree, handle, _step, name):
    entry = entry_of(tree, handle)
    if entry and entry.kind != DIRECTORY and not entry_at(tree, name):
        yield Effect(with_entry(tree, name, entry), handle, True)


def put(tree, handle, step, name, data, mode, condition):
    """`condition`: None, 'absent', or the content that the file must have."""
    old = entry_at(tree, name)
    if old and old.kind != FILE:
        return
    if condition is not None and condition != (old.data if old else 'absent'):
        return
    new = Entry(step, FILE, data, mode or (old.mode if old else 0o644), old and old.xattr,
                old.owner if old else ROOT)
    if old and old.data == data:  # only new content is promised a new inode
        yield Effect(with_inode(tree, new._replace(inode=old.inode)), handle, True)
    yield Effect(with_entry(tree, name, new), handle, True)


def apply(tree, handle, step, source, delete):
    """The transaction. That the directory then equalled the source is a read of its own."""
    choices = []
    for name, old, wanted in zip(NAMES, tree, source):
        if not wanted:  # no condition can cover a name that appears meanwhile
            choices.append([old, None] if delete and old else [old])
            continue
        choices.append([Entry((step, name), *wanted)])
        if old and (old.kind, old.data) == wanted[:2]:
            choices[-1].append(Entry(old.inode, *wanted))
    for chosen in itertools.product(*choices):
        new = chosen
        for entry, wanted in zip(chosen, source):
            new = with_inode(new, entry) if wanted else new
        yield Effect(new, handle, True)


CHANGES = {'make': make, 'open': open_or_create, 'overwrite': overwrite, 'rewrite': rewrite_file,
           'append': append, 'truncate': truncate, 'chmod': chmod, 'xattr': set_xattr,
           'remove': remove, 'rename': rename, 'link': link, 'put': put, 'apply': apply,
           'chown': chown, 'early truncation': truncate_early}
TRANSACTIONS = ('put', 'apply')
GIVE_HANDLE = ('find', 'open', 'make')
IN_PLACE = ('overwrite', 'rewrite', 'append', 'truncate', 'early truncation')
USE_HANDLE = ('shows', 'permits', 'unlinked', *IN_PLACE, 'chmod', 'chown', 'xattr', 'rename',
              'link')


def effects(step, tree, handle):
    if step.what in CHANGES:
        yield from CHANGES[step.what](tree, handle, step, *step.args)
    elif READS[step.what](tree, handle, *step.args):
        if step.what == 'find':
            entry = entry_at(tree, step.args[0])
            handle = entry and Handle(entry.inode)
        yield Effect(tree, handle, False)


def is_torn(step, handle, bytes_from, size_from=None):
    """Whether a read got the file's bytes from one tree, and its size from another, or any."""
    entry, other = entry_of(bytes_from, handle), size_from and entry_of(size_from, handle)
    if step.what != 'shows' or step.args[0] != 'data' or not entry:
        return False
    size = len(other.data if other else step.args[1])
    return step.args[1] == entry.data[:size].ljust(size, b'\0')


# --- the promises that depend on other calls, also those in other directories

def overlaps(step, begun, ended):
    return step.begun <= ended and step.ended >= begun


def is_confirmed(step, fsyncs, power_cuts):
    """An fsync on its node has succeeded since, and would have reported its loss: no other fsync
    has failed before that, and the node has not rebooted."""
    own = [f for f in fsyncs if f.node == step.node]
    good = min((f.ended for f in own if f.outcome == DONE and f.waited and f.begun >= step.ended),
               default=None)
    failures = [*(f for f in own if f.outcome != DONE), *power_cuts]
    return good is not None and not any(overlaps(f, step.begun, good) for f in failures)


def apply_promises(steps, local, with_records=(), power_cuts=()):
    """Completes all steps of a round. `with_records`: the nodes that saved conflict records."""
    fsyncs = [s for s in steps if s.what == 'fsync']
    transactions = [s for s in steps if s.what in TRANSACTIONS]
    barriers = sorted((s for s in fsyncs + transactions
                       if s.outcome == DONE and s.waited and s.after), key=lambda s: s.ended)
    for step in steps:
        cuts = [cut for cut in power_cuts if cut.node == step.node]
        step.may_go_back |= not step.epoch and any(cut.begun < step.ended for cut in cuts)
        if step.what == 'early truncation':
            # O_TRUNC is an operation of its own only if time or a transaction sends it.
            if step.gathered < GATHER_TIME and not any(
                    t.node == step.node and overlaps(t, step.begun, step.begun + step.gathered)
                    for t in transactions):
                step.outcome = REFUSED
        at_risk = step.node in with_records or any(cut.ended > step.begun for cut in cuts)
        if local and at_risk:
            step.admits = False  # its change may be one that was discarded
        if step.what not in CHANGES or step.outcome != DONE:
            continue
        shown_by = step
        if local and not step.waited:
            shown_by = next((b for b in barriers if b.begun >= step.ended), None)
            step.may_be_lost = at_risk and not is_confirmed(step, fsyncs, cuts)
        if shown_by and shown_by.after:
            step.shown_at, step.shown_epoch = shown_by.ended, shown_by.after

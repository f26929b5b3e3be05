"""What a history of clients must satisfy (docs/reference/guarantees.md): nothing acknowledged is lost, nothing refused has happened, and what a member of the
synced set shows is not older than what had been acknowledged before the read began. Checks return the first violations as text.

A call that ended with EROFS surely did not happen. Any other error leaves it open."""
import bisect
import errno
import json
import os

SURELY_NOT = ('EROFS',)
SAID_NO = SURELY_NOT + ('EEXIST', 'ENOENT', 'EAGAIN')  # of calls that somebody else's came before
LOOKS = ('read', 'list')  # calls that change nothing
FOREVER = float('inf')


class Call:
    def __init__(self, what, node, name, value, begun, ended, epoch, error):
        self.what, self.node, self.name, self.value, self.begun, self.ended, self.epoch, self.error = what, node, name, value, begun, ended, epoch, error
        self.ok = error == ''

    def end(self):
        return self.ended if self.ok else FOREVER

    def __repr__(self):
        return '%s %s %r on node %d at %.3f to %.3f, epoch %d%s' % (self.what, self.name, self.value, self.node, self.begun, self.ended, self.epoch,
                                                                   ', ' + self.error if self.error else '')


def load(paths):
    calls = []
    for p in paths:
        with open(p) as f:
            calls += [Call(*json.loads(line)) for line in f if line.endswith('\n')]
    return sorted(calls, key=lambda c: c.begun)


def whole(text):
    """What a file of equal lines holds: that line; what else it may be stays as it is."""
    line = text.split('\n', 1)[0]
    return line if text == (line + '\n') * (text.count('\n')) else 'torn: %r ... %r, %d bytes' % (text[:30], text[-30:], len(text))


class Tree:
    """One node's tree at the end."""

    def __init__(self, root):
        self.root, self.lists = root, {}

    def content(self, name):
        try:
            return (self.root / name).read_text()
        except FileNotFoundError:
            return None

    def target(self, name):
        try:
            return os.readlink(self.root / name)
        except FileNotFoundError:
            return None

    def xattr(self, name):
        try:
            return os.getxattr(self.root / name, 'user.value').decode()
        except OSError as e:
            if e.errno in (errno.ENOENT, errno.ENODATA):
                return None
            raise

    def mode(self, name):
        try:
            return oct(os.stat(self.root / name).st_mode & 0o7777)
        except FileNotFoundError:
            return None

    def shown(self, name):
        """What a look at the name gives, and what a list of its directory says of it."""
        path = self.root / name
        try:
            found = path.read_text() if path.is_file() else 'directory' if path.is_dir() else None
        except FileNotFoundError:
            found = None
        if path.parent not in self.lists:
            self.lists[path.parent] = set(os.listdir(path.parent)) if path.parent.is_dir() else set()
        return found, path.name in self.lists[path.parent]

    def names(self, directory):
        try:
            return {p.name for p in (self.root / directory).iterdir()}
        except FileNotFoundError:
            return set()


def check_files(calls, tree):
    """Files that are written once."""
    for c in calls:
        if c.what not in ('write', 'fsync'):
            continue
        found = tree.content(c.name)
        if c.ok and found != c.value:
            yield 'lost: %r; there is %r' % (c, found)
        if not c.ok and found not in (None, '', c.value):
            yield 'mixed: %r; there is %r' % (c, found)
        if c.error in SURELY_NOT and found == c.value:
            yield 'refused, and yet there: %r' % c


class Writes:
    """All writes of one register, for asking what a reader may not have missed."""

    def __init__(self, writes):
        self.of_value = {w.value: w for w in writes}
        self.epochs = {}
        for w in sorted((w for w in writes if w.ok), key=lambda w: w.ended):
            ends, latest = self.epochs.setdefault(w.epoch, ([], []))
            ends.append(w.ended)
            latest.append(w if not latest or w.begun > latest[-1].begun else latest[-1])

    def newest(self, before, epoch):
        """Of the writes that had ended before, in an epoch up to this one: that which began last."""
        found = None
        for e, (ends, latest) in self.epochs.items():
            i = bisect.bisect_left(ends, before)
            if 0 < e <= epoch and i > 0 and (found is None or latest[i - 1].begun > found.begun):
                found = latest[i - 1]
        return found


def check_registers(calls, tree):
    """Registers: reads by epoch, and what is there at the end."""
    for name in sorted({c.name for c in calls}):
        mine = [c for c in calls if c.name == name]
        all_writes = [c for c in mine if c.what == 'write']
        failed = any(not w.ok for w in all_writes)
        writes = Writes(all_writes)
        final = tree.content(name)
        last = max((w for w in all_writes if w.ok), key=lambda w: w.begun, default=None)
        if final in (None, ''):
            if last and not (final == '' and failed):
                yield 'lost: %r; there is %r' % (last, final)
        elif final not in writes.of_value:
            yield '%s holds %r, which nobody wrote' % (name, final)
        else:
            w = writes.of_value[final]
            if last and last.begun > w.end():
                yield 'lost: %r; there is %r' % (last, w)
            if w.error in SURELY_NOT:
                yield 'refused, and yet there: %r' % w
        for r in mine:
            if r.what != 'read' or not r.ok or not r.epoch or r.value == '':
                continue
            w, newest = writes.of_value.get(r.value), writes.newest(r.begun, r.epoch)
            if w is None:
                yield 'nobody wrote what was read: %r' % r
            elif newest and newest.begun > w.end():
                yield 'stale: %r; before it %r was acknowledged' % (r, newest)


def check_append(calls, tree):
    lines = (tree.content('appended') or '').split('\n')
    if lines.pop() != '':
        yield 'half a record at the end'
    by_value = {c.value: c for c in calls}
    seen, latest = set(), None
    for line in lines:
        c = by_value.get(line)
        if c is None:
            yield 'a record that nobody wrote: %r' % line
            continue
        if line in seen:
            yield 'twice: %r' % c
        seen.add(line)
        if c.error in SURELY_NOT:
            yield 'refused, and yet there: %r' % c
        if latest and c.end() < latest.begun:
            yield 'out of order: %r stands behind %r' % (c, latest)
        if latest is None or c.begun > latest.begun:
            latest = c
    for c in calls:
        if c.ok and c.value not in seen:
            yield 'lost: %r' % c


def check_entries(calls, tree):
    there = {'entries/' + n for n in tree.names('entries')}
    removed, created = {}, {}
    for c in calls:
        if c.what == 'remove':
            removed[c.name] = c
        if c.what == 'create':
            created[c.name] = c
    for name, c in created.items():
        r = removed.get(name)
        gone = r is None or r.error in SURELY_NOT
        if c.ok and gone and name not in there:
            yield 'lost: %r' % c
        if r and r.ok and name in there:
            yield 'lost: %r' % r
        if c.error in SURELY_NOT and name in there:
            yield 'refused, and yet there: %r' % c
    for ls in calls:
        if ls.what != 'list' or not ls.ok or not ls.epoch:
            continue
        seen = set(ls.value)
        for name, c in created.items():
            r = removed.get(name)
            short = name.split('/')[1]
            if c.ok and c.ended < ls.begun and 0 < c.epoch <= ls.epoch and (r is None or r.begun > ls.ended) and short not in seen:
                yield 'stale: a list on node %d at %.3f, epoch %d, lacks %r' % (ls.node, ls.begun, ls.epoch, c)
            if r and r.ok and r.ended < ls.begun and 0 < r.epoch <= ls.epoch and short in seen:
                yield 'stale: a list on node %d at %.3f, epoch %d, ignores %r' % (ls.node, ls.begun, ls.epoch, r)


def check_claims(calls, tree):
    """Of all who tried to make one directory at most one did; who was told that it exists came after somebody who may have made it."""
    there = {'claims/' + n for n in tree.names('claims')}
    for name in sorted({c.name for c in calls}):
        mine = [c for c in calls if c.name == name]
        makers = [c for c in mine if c.ok]
        maybe = [c for c in mine if c.error not in SAID_NO]
        if len(makers) > 1:
            yield 'claimed twice: %r and %r' % tuple(makers[:2])
        if makers and name not in there:
            yield 'lost: %r' % makers[0]
        if not maybe and name in there:
            yield 'refused, and yet there: %s' % mine
        for c in mine:
            if c.error == 'EEXIST' and not any(m.begun < c.ended for m in maybe):
                yield 'nobody made it before: %r' % c


def chain_of(final, sections):
    """The sections that a counter has seen, from its last value back, and what is wrong with them."""
    of_new, chain, wrong = {c.value['new']: c for c in sections}, set(), []
    new = final
    while new and not wrong:
        c = of_new.get(new)
        if c is None or new in chain:
            wrong.append('%s was written by nobody, or twice' % new)
        elif c.error in SURELY_NOT:
            wrong.append('refused, and yet there: %r' % c)
        chain.add(new)
        new = ''.join(c.value['prev']) if c else None
    return chain, wrong


def check_locks(calls, tree):
    """Each section found what the one before it had left, and two were never in at the same time. A section that a view change met may have written
    too late (docs/reference/guarantees.md: what a call was waiting to write): it may have overwritten those that were in meanwhile, and nothing else."""
    for name in sorted({c.name for c in calls}):
        sections = [c for c in calls if c.what == 'section' and c.name == name]
        chain, wrong = chain_of(''.join((tree.content(name) or '').split()[-1:]), sections)
        yield from wrong
        found = {}  # when a value was found by the next section
        for c in sections:
            prev = ''.join(c.value['prev'])
            found[prev] = min(found.get(prev, FOREVER), c.value['granted'])
        late = [(c.value['granted'], c.ended if c.ok else found.get(c.value['new'], FOREVER)) for c in sections
                if c.value['before'] != c.epoch or not c.ok and (c.value['new'] in chain or c.value['new'] in found)]
        for c in sections:
            if c.ok and c.value['new'] not in chain and not any(begun < c.ended and c.value['granted'] < ended for begun, ended in late):
                yield 'lost: %r' % c
        last = {}
        for c in sorted((c for c in sections if c.ok and c.epoch and c.epoch == c.value['before']), key=lambda c: c.value['granted']):
            if c.epoch in last and last[c.epoch].value['released'] > c.value['granted']:
                yield 'two holders: %r and %r' % (last[c.epoch], c)
            last[c.epoch] = c


def check_leases(calls, tree):
    """One holder at a time; who came later has the higher token."""
    del tree
    held = [c for c in calls if c.ok]
    for c in held:
        if c.value[1] != 'alone':
            yield 'two holders: %r' % c
    tokens = {}
    for c in held:
        if c.value[0] in tokens:
            yield 'twice: %r and %r' % (tokens[c.value[0]], c)
        tokens[c.value[0]] = c
    highest = None
    for when, _, c in sorted([(c.begun, 1, c) for c in held] + [(c.ended, 0, c) for c in held], key=lambda x: x[:2]):
        if when == c.ended:
            highest = max(highest or c, c, key=lambda c: c.value[0])
        elif highest and highest.value[0] > c.value[0]:
            yield 'out of order: %r after %r' % (c, highest)


def check_moves(calls, tree):
    """A directory is at one place. Whoever moved it has it there, or somebody moved it on; nobody moved it away twice."""
    names = tree.names('moves')
    mine = [c for c in calls if c.what == 'move']
    left = {}
    for c in mine:
        short = c.name.split('/')[1]
        if c.ok and c.value in left and left[c.value].ok:
            yield 'moved twice: %r and %r' % (left[c.value], c)
        if c.error not in SAID_NO and not (c.value in left and left[c.value].ok):
            left[c.value] = c
        if c.error in SURELY_NOT and short in names:
            yield 'refused, and yet there: %r' % c
        if c.ok and c.value.split('/')[1] in names:
            yield 'lost: %r; it is where it was' % c
    for c in mine:
        moved_on = left.get(c.name)
        if c.ok and c.name.split('/')[1] not in names and (moved_on is None or moved_on.begun < c.begun):
            yield 'lost: %r' % c
    for kind in {c.name.split('/')[1].split('.')[0] for c in mine}:
        here = sorted(n for n in names if n.split('.')[0] == kind)
        if len(here) != 1 or tree.names('moves/' + here[0]) != {'below'}:
            yield 'lost or doubled: %s is %r' % (kind, here)
    for ls in calls:
        for c in mine if ls.what == 'list' and ls.ok and ls.epoch else ():
            if c.ok and c.ended < ls.begun and 0 < c.epoch <= ls.epoch and c.value.split('/')[1] in ls.value:
                yield 'stale: a list on node %d at %.3f, epoch %d, ignores %r' % (ls.node, ls.begun, ls.epoch, c)


def check_links(calls, tree):
    gone = {c.name: c for c in calls if c.what == 'unlink'}
    look = {'write': tree.content, 'link': tree.content, 'xattr': tree.xattr, 'mode': tree.mode, 'symlink': tree.target}
    for c in calls:
        if c.what == 'unlink':
            if c.ok and tree.target(c.name) is not None:
                yield 'lost: %r' % c
            continue
        found, removed = look[c.what](c.name), gone.get(c.name)
        if c.ok and found != c.value and (removed is None or removed.error in SURELY_NOT):
            yield 'lost: %r; there is %r' % (c, found)
        if c.error in SURELY_NOT and found == c.value:
            yield 'refused, and yet there: %r' % c


class Whole:
    """A tree of large files, by the line that each of them repeats."""

    def __init__(self, tree):
        self.tree = tree

    def content(self, name):
        text = self.tree.content(name)
        return text and whole(text)


def check_large(calls, tree):
    return check_registers(calls, Whole(tree))


CHECKS = {'files': check_files, 'fsynced': check_files, 'own_register': check_registers, 'register': check_registers, 'replaced': check_registers,
          'entries': check_entries, 'append': check_append, 'claims': check_claims, 'locks': check_locks, 'leases': check_leases,
          'moves': check_moves, 'links': check_links, 'large': check_large, 'interrupted': check_files}


def differences(calls, trees):
    """All nodes show the same, also of what may or may not have happened."""
    for name in sorted({c.name for c in calls if c.what != 'list'}):
        seen = [tree.shown(name) for tree in trees]
        if any(s != seen[0] for s in seen):
            yield 'the nodes differ in %s: %r; last %r' % (name, seen, [c for c in calls if c.name == name][-1])


def violations(workload, calls, roots, most=5):
    found = list(differences(calls, [Tree(root) for root in roots]))[:most]
    for root in roots:
        for text in CHECKS[workload](calls, Tree(root)):
            found.append(text)
            if len(found) >= most:
                return found
    return found

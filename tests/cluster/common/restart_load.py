"""Load from all nodes that allows no error at all, and checks each result against a model."""
import contextlib
import fcntl
import os
import random
import threading


class Load:
    """Runs the clients in threads. One process sees all mounts, so its memory orders the calls."""

    def __init__(self, clients):
        self.clients, self.errors, self.stop = clients, [], threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(c,), daemon=True) for c in clients]
        for thread in self.threads:
            thread.start()

    def run(self, client):
        try:
            while not self.stop.wait(client.rest):
                client.step()
                client.steps += 1
        except BaseException as e:
            self.errors.append(e)

    def steps(self):
        if self.errors:
            raise self.errors[0]
        return [client.steps for client in self.clients]

    def end(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()
        for client in self.clients:
            client.files.close()
        return sum(self.steps())


class Client:
    rest = 0.002

    def __init__(self):
        self.steps, self.files = 0, contextlib.ExitStack()

    def keep_open(self, path, flags):
        fd = os.open(path, flags)
        self.files.callback(os.close, fd)
        return fd

    def verify(self, tree):
        """After the load, on each node."""


class Editor(Client):
    """Random changes of its own names in a directory, and of an unlinked file that stays open."""

    def __init__(self, tree, directory, prefix, seed):
        super().__init__()
        self.directory, self.prefix, self.random = directory, prefix, random.Random(seed)
        self.here, self.model, self.unlinked = tree / directory, {}, bytearray(512)
        (self.here / prefix).write_bytes(self.unlinked)
        self.fd = self.keep_open(self.here / prefix, os.O_RDWR)
        (self.here / prefix).unlink()

    def step(self):
        name, other = ('%s%d' % (self.prefix, n) for n in self.random.sample(range(6), 2))
        data = self.random.randbytes(self.random.choice((1, 100, 20000)))
        action = self.random.choice(('write', 'append', 'rename', 'unlink', 'unlinked'))
        if action == 'unlinked':
            at = self.random.randrange(len(self.unlinked))
            self.unlinked[at:at + len(data[:8])] = data[:8]
            os.pwrite(self.fd, data[:8], at)
            os.posix_fadvise(self.fd, 0, 0, os.POSIX_FADV_DONTNEED)
        elif action == 'write' or name not in self.model:
            (self.here / name).write_bytes(data)
            self.model[name] = data
        elif action == 'append':
            with open(self.here / name, 'ab') as f:
                f.write(data)
            self.model[name] += data
        elif action == 'rename':
            os.rename(self.here / name, self.here / other)
            self.model[other] = self.model.pop(name)
        else:
            os.unlink(self.here / name)
            del self.model[name]
        assert os.pread(self.fd, 1024, 0) == self.unlinked, 'the unlinked file differs'
        found = (self.here / other).read_bytes() if (self.here / other).exists() else None
        assert found == self.model.get(other), '%s differs' % other

    def verify(self, tree):
        found = {p.name: p.read_bytes() for p in (tree / self.directory).glob(self.prefix + '*')}
        assert found == self.model, 'the files of %s differ in %s' % (self.prefix, tree)


class Register(Client):
    """Counts up in a file that it overwrites and in one that it replaces. After each change it
    reads both on the other nodes, where they are cached, and the first is open."""

    def __init__(self, tree, others, name):
        super().__init__()
        self.here, self.others = tree / name, [other / name for other in others]
        self.here.mkdir()
        (self.here / 'edited').write_bytes(b'%012d' % 0)
        self.open = [self.keep_open(other / 'edited', os.O_RDONLY) for other in self.others]

    def step(self):
        value = b'%012d' % (self.steps + 1)
        with open(self.here / 'edited', 'r+b') as f:
            f.write(value)
        seen = [os.pread(fd, 12, 0) for fd in self.open]
        (self.here / 'new').write_bytes(value)
        os.rename(self.here / 'new', self.here / 'replaced')
        seen += [(other / 'replaced').read_bytes() for other in self.others]
        assert set(seen) == {value}, 'stale read: %s after %s' % (seen, value)


class Replacer(Client):
    """Replaces a file without a rest, in a directory where all nodes do so, and looks at theirs."""

    rest = 0

    def __init__(self, tree, name):
        super().__init__()
        self.path = tree / 'shared' / name

    def step(self):
        self.path.with_suffix('.new').write_text(str(self.steps))
        os.rename(self.path.with_suffix('.new'), self.path)
        for path in self.path.parent.glob('*.replaced'):
            assert path.read_text().isdigit(), '%s is torn' % path

    def verify(self, tree):
        assert (tree / 'shared' / self.path.name).read_text() == str(self.steps - 1)


class Mover(Client):
    """Renames a directory that the other nodes have cached, and looks for it there."""

    rest = 0.05

    def __init__(self, trees):
        super().__init__()
        self.trees = trees
        (trees[0] / 'moved0/below').mkdir(parents=True)

    def step(self):
        old, new = 'moved%d' % self.steps, 'moved%d' % (self.steps + 1)
        os.rename(self.trees[0] / old, self.trees[0] / new)
        for tree in self.trees:
            assert (tree / new / 'below').is_dir() and not (tree / old).exists(), 'stale name'


class Counter(Client):
    """Increments a file under flock(2). A lock that is lost or granted twice loses a count."""

    def __init__(self, tree, counters):
        super().__init__()
        self.path, self.counters = tree / 'counter', counters
        self.lock = self.keep_open(tree / 'counter.lock', os.O_RDWR | os.O_CREAT)
        self.path.write_text('0')
        counters.append(self)

    def step(self):
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        try:
            os.pwrite(self.lock, b'x', 0)  # fails if the lock was lost
            self.path.write_text(str(int(self.path.read_text()) + 1))
        finally:
            fcntl.flock(self.lock, fcntl.LOCK_UN)

    def verify(self, tree):
        found, wanted = int((tree / 'counter').read_text()), sum(c.steps for c in self.counters)
        assert found == wanted, 'the counter is %d after %d increments' % (found, wanted)


def everything(trees, seed):
    """Each kind of client on each node."""
    counters, clients = [], []
    (trees[0] / 'shared').mkdir()
    for i, tree in enumerate(trees):
        clients += [Editor(tree, 'shared', 'node%d-' % i, seed + i), Counter(tree, counters),
                    Register(tree, trees[:i] + trees[i + 1:], 'register%d' % i),
                    Replacer(tree, '%d.replaced' % i)]
    return Load([*clients, Mover(trees)])

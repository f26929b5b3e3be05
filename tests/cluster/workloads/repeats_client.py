"""A program that changes and reads the few names of one directory with the same few values.

It records its calls as the steps of repeats_model.py. Each client is a process of its own: a
child of another thread would close copies of its descriptors, and so send its writes. It is root,
and makes some calls as USER.
"""
import contextlib
import errno
import hashlib
import json
import os
import stat
import subprocess
import time

from repeats_model import (DIRECTORY, DONE, FILE, NAMES, REFUSED, ROOT, SYMLINK, UNKNOWN, USER,
                           Step)

CONTENTS = (b'on\n', b'off\n', b'')
MODES = (0o644, 0o600)
TARGETS = (b'missing/on', b'missing/off')  # following them leads nowhere, even with O_CREAT
XATTR = 'user.switch'
ANYTHING = (FILE, DIRECTORY, SYMLINK)

# The errors that say nothing about the tree.
OUTCOMES = {errno.EROFS: REFUSED, errno.ESTALE: REFUSED, errno.ENOSPC: REFUSED,
            errno.EIO: UNKNOWN, errno.EINTR: UNKNOWN, errno.ENOTCONN: UNKNOWN,
            errno.ECONNABORTED: UNKNOWN}
# What an error of open(2) with O_NOFOLLOW says about the name.
OPEN_ERRORS = {errno.ENOENT: (None,), errno.ELOOP: (SYMLINK,), errno.EISDIR: (DIRECTORY,),
               errno.EEXIST: ANYTHING}
EXIT_NO_QUORUM, EXIT_CONDITION = 4, 5


def source_file(data, mode=0o644, owner=USER):
    return (FILE, data, mode, None, owner)


ON, OFF, NOTHING = map(source_file, CONTENTS)
# What `coterie apply` copies: an entry for each name.
SOURCES = ((ON, OFF, None), (OFF, ON, None), (ON, ON, None),
           (source_file(b'off\n', owner=ROOT), None, None),
           (ON, source_file(b'on\n', 0o600, ROOT), NOTHING),
           (NOTHING, (SYMLINK, TARGETS[0], 0o777, None, ROOT), (DIRECTORY, b'', 0o755, None, ROOT)))


def make_directory(directory, source):
    directory.mkdir(parents=True)
    for name, entry in zip(NAMES, source):
        if not entry:
            continue
        path, (kind, data, mode, _, owner) = directory / name, entry
        if kind == FILE:
            path.write_bytes(data)
            path.chmod(mode)
        elif kind == SYMLINK:
            path.symlink_to(data.decode())
        else:
            path.mkdir(mode)
        os.lchown(path, owner, -1)


def make_sources(directory):
    for i, source in enumerate(SOURCES):
        make_directory(directory / str(i), source)


def read_xattr(file):
    try:
        return os.getxattr(file, XATTR)
    except OSError as e:
        if e.errno != errno.ENODATA:
            raise
        return None


def final_step(directory):
    """Reads a directory that is at rest."""
    assert set(os.listdir(directory)) <= set(NAMES), os.listdir(directory)
    seen, inodes = [], []
    for path in (directory / name for name in NAMES):
        st = path.lstat() if os.path.lexists(path) else None
        inodes.append(st and st.st_ino)
        if not st:
            seen.append(None)
        elif stat.S_ISLNK(st.st_mode):
            seen.append((SYMLINK, os.readlink(bytes(path)), 0o777, None, st.st_uid))
        else:
            kind, data = (DIRECTORY, b'') if path.is_dir() else (FILE, path.read_bytes())
            seen.append((kind, data, stat.S_IMODE(st.st_mode), read_xattr(path), st.st_uid))
    now = time.monotonic()
    return Step(0, 'final', (tuple(seen), tuple(map(inodes.index, inodes))), now, now)


class Call:
    """Makes a system call, and keeps its times and its result."""

    def __init__(self, function, *args, **options):
        self.begun, self.value, self.error = time.monotonic(), None, 0
        try:
            self.value = function(*args, **options)
        except OSError as e:
            self.error = e.errno
        self.ended = time.monotonic()
        self.outcome = OUTCOMES.get(self.error, REFUSED) if self.error else DONE
        self.note = f'{function.__name__}: {errno.errorcode[self.error]}' if self.error else ''


def call_as_user(function, *args):
    os.seteuid(USER)
    try:
        return Call(function, *args)
    finally:
        os.seteuid(ROOT)


class Client:
    """Works in the current directory. `coterie` starts that command on its node, where the
    directory is called `inside`. `status` is the path of the node's status file."""

    def __init__(self, node, random, status, coterie, inside, sources):
        self.node, self.random, self.status = node, random, status
        self.coterie, self.inside, self.sources = coterie, inside, sources
        self.steps = []

    # --- recording
    def add(self, call, what, *args, **fields):
        fields = {'begun': call.begun, 'ended': call.ended, 'outcome': call.outcome,
                  'note': call.note, **fields}
        self.steps.append(Step(self.node, what, args, **fields))

    def add_read(self, call, what, *args):
        self.add(call, what, *args, outcome=DONE)

    def check_error(self, call):
        if call.error and call.error not in OUTCOMES:
            self.add_read(call, 'unexpected')

    def add_change(self, call, what, *args, name=None, errors=()):
        """`errors`: for the errors that depend on the tree, what `name` then was."""
        self.add(call, what, *args)
        if call.error in errors:
            self.add_read(call, 'kind', name, errors[call.error])
        else:
            self.check_error(call)

    def add_lookup(self, call, name, kinds):
        """The lookup within a call. If the outcome is unknown, it may have found anything."""
        if call.outcome != REFUSED:
            self.add_read(call, 'find', name, kinds if call.outcome == DONE else (None, *ANYTHING))

    def epoch(self):
        try:
            with open(self.status) as f:
                status = json.load(f)
            return status['adopted'] if status['primary'] else 0
        except (OSError, ValueError):
            return 0

    # --- open files
    def open(self, name, flags, kinds=(FILE,)):
        mode = self.random.choice(MODES)
        call = Call(os.open, name, flags | os.O_NOFOLLOW, mode)
        if flags & os.O_EXCL:
            self.add(call, 'make', name, FILE, b'', mode)
        elif flags & os.O_CREAT:
            self.add(call, 'open', name, mode)
        elif not call.error:
            self.add(call, 'find', name, kinds)
        if call.error in OPEN_ERRORS and not (call.error == errno.ENOENT and flags & os.O_CREAT):
            self.add_read(call, 'kind', name, OPEN_ERRORS[call.error])
        else:
            self.check_error(call)
        if call.outcome == UNKNOWN and flags & os.O_TRUNC:
            self.add_lookup(call, name, kinds)
            self.add(call, 'truncate', 0)
        return call

    def finish(self, fd, sync):
        """Closes the file. Returns the call that sent its bytes."""
        synced = Call(os.fsync, fd) if sync else None
        if synced:
            # Of a file without a name, nothing is stored, and fsync waits for nobody.
            st = Call(os.fstat, fd).value
            self.add(synced, 'fsync', waited=bool(st and st.st_nlink))
            self.check_error(synced)
        closed = Call(os.close, fd)
        self.check_error(closed)
        return synced or closed

    def change_content(self, name, flags, what, value, sync):
        """One open, one write or truncation, and the close: together they are one operation."""
        opened = self.open(name, os.O_WRONLY | flags)
        if opened.error:
            return
        function = os.ftruncate if what == 'truncate' else os.write
        changed = Call(function, opened.value, value)
        self.check_error(changed)
        sent = self.finish(opened.value, sync)
        begun = opened.begun if flags & os.O_TRUNC else changed.begun
        if flags & os.O_TRUNC and not changed.error:
            self.add(sent, 'early truncation', begun=begun, gathered=changed.ended - begun,
                     may_be_skipped=True, outcome=DONE if sent.outcome == DONE else UNKNOWN)
        if not changed.error:
            self.add(sent, what, value, begun=begun, waited=sync)
            return
        if flags & os.O_TRUNC:
            self.add(sent, 'rewrite', b'', begun=begun, outcome=UNKNOWN)
        self.add(changed, what, value, begun=begun, ended=sent.ended)

    @contextlib.contextmanager
    def reading(self, name):
        opened = self.open(name, os.O_RDONLY, (FILE, DIRECTORY))
        yield opened
        if not opened.error:
            Call(os.close, opened.value)

    def show(self, call, field, value):
        if not call.error:
            self.add(call, 'shows', field, value)
        self.check_error(call)

    # --- the actions
    def look(self, name):
        """Returns the content, if it is a file."""
        with self.reading(name) as opened:
            if opened.error == errno.ELOOP:
                target = Call(os.readlink, name.encode())
                if not target.error:
                    self.add(target, 'find', name, (SYMLINK,))
                    self.add(target, 'shows', 'data', target.value)
            if opened.error:
                return None
            content = Call(os.pread, opened.value, 4096, 0)
            if content.error == errno.EISDIR:
                self.add_read(content, 'shows', 'kind', DIRECTORY)
            else:
                self.show(content, 'data', content.value)
            st = Call(os.fstat, opened.value)
            self.show(st, 'mode', st.value and stat.S_IMODE(st.value.st_mode))
            self.show(st, 'owner', st.value and st.value.st_uid)
            xattr = Call(read_xattr, opened.value)
            self.show(xattr, 'xattr', xattr.value)
            return content.value

    def write(self, name, what, flags, data=None):
        data = self.random.choice(CONTENTS[:2]) if data is None else data
        self.change_content(name, flags, what, data, self.random.random() < 0.5)

    def rewrite(self, name):
        flags = os.O_TRUNC | self.random.choice((0, os.O_CREAT, os.O_CREAT))
        self.write(name, 'rewrite', flags, self.random.choice(CONTENTS))

    def save_again(self, name):
        """Writes what it has just read, which on this node changes nothing."""
        data = self.look(name)
        if data is not None:
            self.write(name, 'rewrite', os.O_TRUNC, data)

    def overwrite(self, name):
        self.write(name, 'overwrite', self.random.choice((0, os.O_CREAT)))

    def append(self, name):
        self.write(name, 'append', os.O_APPEND | self.random.choice((0, os.O_CREAT)))

    def create(self, name):
        self.write(name, 'overwrite', os.O_CREAT | os.O_EXCL)

    def truncate(self, name):
        size = len(self.random.choice(CONTENTS))
        if self.random.random() < 0.5:
            self.write(name, 'truncate', 0, size)
            return
        call = Call(os.truncate, name, size)
        self.add_lookup(call, name, (FILE,))
        self.add_change(call, 'truncate', size, name=name,
                        errors={errno.ENOENT: (None, SYMLINK), errno.EISDIR: (DIRECTORY,)})

    def chmod(self, name):
        mode = self.random.choice(MODES)
        call = Call(os.chmod, name, mode)
        self.add_lookup(call, name, (FILE, DIRECTORY))
        self.add_change(call, 'chmod', mode, name=name, errors={errno.ENOENT: (None, SYMLINK)})

    def chown(self, name):
        owner = self.random.choice((ROOT, USER))
        call = Call(os.chown, name, owner, -1)
        self.add_lookup(call, name, (FILE, DIRECTORY))
        self.add_change(call, 'chown', owner, name=name, errors={errno.ENOENT: (None, SYMLINK)})

    def chmod_as_user(self, name):
        mode = self.random.choice(MODES)
        call = call_as_user(os.chmod, name, mode)
        if call.error == errno.EPERM:
            self.add_read(call, 'find', name, (FILE, DIRECTORY))
            self.add_read(call, 'permits', 'chmod', False)
            return
        self.add_lookup(call, name, (FILE, DIRECTORY))
        if not call.error:
            self.add(call, 'permits', 'chmod', True, admits=True)
        self.add_change(call, 'chmod', mode, name=name, errors={errno.ENOENT: (None, SYMLINK)})

    def open_as_user(self, name):
        right, flags = self.random.choice((('read', os.O_RDONLY), ('write', os.O_WRONLY)))
        call = call_as_user(os.open, name, flags | os.O_NOFOLLOW)
        if call.error in (0, errno.EACCES):
            self.add_read(call, 'find', name, (FILE, DIRECTORY))
            self.add_read(call, 'permits', right, not call.error)
        elif call.error in OPEN_ERRORS:
            self.add_read(call, 'kind', name, OPEN_ERRORS[call.error])
        else:
            self.check_error(call)
        if not call.error:
            Call(os.close, call.value)

    def xattr(self, name):
        value = self.random.choice((*CONTENTS[:2], None))
        with self.reading(name) as opened:
            if opened.error:
                return
            call = (Call(os.removexattr, opened.value, XATTR) if value is None else
                    Call(os.setxattr, opened.value, XATTR, value))
            self.add(call, 'xattr', value)
            if call.error == errno.ENODATA:
                self.add_read(call, 'shows', 'xattr', None)
            elif call.error == errno.ENOENT:
                self.add_read(call, 'unlinked')
            else:
                self.check_error(call)

    def unlink(self, name):
        self.add_change(Call(os.unlink, name), 'remove', name, (FILE, SYMLINK), name=name,
                        errors={errno.ENOENT: (None,), errno.EISDIR: (DIRECTORY,)})

    def rmdir(self, name):
        self.add_change(Call(os.rmdir, name), 'remove', name, (DIRECTORY,), name=name,
                        errors={errno.ENOENT: (None,), errno.ENOTDIR: (FILE, SYMLINK)})

    def mkdir(self, name):
        self.add_change(Call(os.mkdir, name, 0o755), 'make', name, DIRECTORY, b'', 0o755,
                        name=name, errors={errno.EEXIST: ANYTHING})

    def symlink(self, name):
        target = self.random.choice(TARGETS)
        self.add_change(Call(os.symlink, target, name), 'make', name, SYMLINK, target, 0o777,
                        name=name, errors={errno.EEXIST: ANYTHING})

    def other_than(self, name):
        return self.random.choice([n for n in NAMES if n != name])

    def rename(self, name):
        old = self.other_than(name)
        call = Call(os.rename, old, name)
        self.add_lookup(call, old, (None, *ANYTHING))
        if call.error == errno.ENOENT:
            self.add_change(call, 'rename', old, name, name=old, errors={errno.ENOENT: (None,)})
        else:
            self.add_change(call, 'rename', old, name, name=name,
                            errors={errno.EISDIR: (DIRECTORY,), errno.ENOTDIR: (FILE, SYMLINK)})

    def link(self, name):
        old = self.other_than(name)
        call = Call(os.link, old, name, follow_symlinks=False)
        self.add_lookup(call, old, (FILE, SYMLINK))
        if call.error == errno.ENOENT:  # there was no file, or it has lost its last name since
            self.add_read(call, 'find', old, (None, *ANYTHING))
            self.add_read(call, 'unlinked')
        elif call.error == errno.EPERM:
            self.add_read(call, 'kind', old, (DIRECTORY,))
        else:
            self.add_change(call, 'link', name, name=name, errors={errno.EEXIST: ANYTHING})

    def command(self, *words, data=b''):
        """Returns the call, with the outcome that the command reports."""
        call = Call(subprocess.run, [*self.coterie, *words], input=data, capture_output=True)
        status, message = call.value.returncode, call.value.stderr.decode().strip()
        denies = 'nothing was changed' in message and 'incomplete' not in message
        if status in (EXIT_NO_QUORUM, EXIT_CONDITION) or denies:
            call.outcome = REFUSED
        elif status != 0:
            call.outcome = UNKNOWN
        call.note = f'exit {status}: {message}' if status else ''
        return call

    def put(self, name):
        data, mode = self.random.choice(CONTENTS), self.random.choice((None, *MODES))
        condition = self.random.choice((None, None, None, 'absent', *CONTENTS[:2]))
        words = ['--mode', f'{mode:o}'] if mode else []
        if condition == 'absent':
            words.append('--if-absent')
        elif condition:
            words += ['--if-sha256', hashlib.sha256(condition).hexdigest()]
        call = self.command('put', f'{self.inside}/{name}', *words, data=data)
        self.add(call, 'put', name, data, mode, condition, waited=True)
        if call.value.returncode == EXIT_CONDITION and condition == 'absent':
            self.add_read(call, 'kind', name, ANYTHING)
        elif call.value.returncode == EXIT_CONDITION:
            self.add_read(call, 'differs' if condition else 'unexpected', name, condition)

    def apply(self, _name):
        i, delete = self.random.randrange(len(SOURCES)), self.random.random() < 0.6
        call = self.command('apply', f'{self.sources}/{i}', '--to', self.inside, '--expose',
                            *['--delete'] * delete)
        self.add(call, 'apply', SOURCES[i], delete, waited=True)
        if call.outcome != REFUSED:  # a second transaction may correct what the first overlooked
            self.add(call, 'apply', SOURCES[i], delete, waited=True, may_be_skipped=True)
        if call.outcome == DONE:
            self.add(call, 'equals', SOURCES[i], delete)

    WEIGHTS = {look: 14, rewrite: 16, save_again: 22, overwrite: 8, append: 4, create: 3,
               truncate: 7, chmod: 5, xattr: 4, unlink: 4, rmdir: 2, mkdir: 1, symlink: 1,
               rename: 4, link: 3, put: 3, apply: 4, chown: 10, chmod_as_user: 12, open_as_user: 5}

    def run(self, pause, actions, name_weights, stop):
        """Acts until `stop(seconds)`, which waits, returns true. `pause`: the mean in between."""
        epoch = self.epoch()
        for _ in range(actions):
            if stop(self.random.expovariate(1 / pause)):
                break
            first = len(self.steps)
            name = self.random.choices(NAMES, name_weights)[0]
            action = self.random.choices(list(self.WEIGHTS), self.WEIGHTS.values())[0]
            action(self, name)
            if action is not Client.look and self.random.random() < 0.6:
                self.look(name)
            before, epoch = epoch, self.epoch()
            # Commands would go on through a new mount, while the old one shows what it has cached.
            disconnected = not epoch and Call(os.statvfs, '.').error == errno.ENOTCONN
            for step in self.steps[first:]:
                step.before, step.after, step.may_go_back = before, epoch, disconnected
            if disconnected or (not epoch and stop(0.3)):
                break

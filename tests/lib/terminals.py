"""A pseudo-terminal on which a test runs a program, types, and reads what is shown.

    with Terminal(columns=80) as terminal:
        process = terminal.start(['coterie', 'undo', path])
        terminal.read_until(rb'y/N')
        terminal.type('y\\n')
        terminal.read_to_end()
"""
import errno
import fcntl
import os
import re
import select
import signal
import subprocess
import termios


def _take_terminal():
    """Runs in the child. A test that was started in the background ignores SIGINT."""
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    signal.signal(signal.SIGINT, signal.SIG_DFL)


class Terminal:
    """`seen` has all bytes that were read. `device` is the descriptor for programs, until `start`.
    Without `columns`, the terminal reports no size."""

    def __init__(self, columns=None, rows=24):
        self._master, self.device = os.openpty()
        self.name = os.ttyname(self.device)
        self.process = None
        self.seen = b''
        self.ended = False  # every program has closed the terminal, and all was read
        if columns:
            self.resize(columns, rows)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Hangs up, as closing a window does. It may be repeated."""
        self._close_device()
        if self._master is not None:
            os.close(self._master)
            self._master = None

    def _close_device(self):
        if self.device is not None:
            os.close(self.device)
            self.device = None

    def resize(self, columns, rows):
        termios.tcsetwinsize(self._master, (rows, columns))

    def attributes(self):
        return termios.tcgetattr(self._master)

    def is_canonical(self):
        """Whether programs get their input line by line."""
        return bool(self.attributes()[3] & termios.ICANON)

    def start(self, argv, controlling=False, **options):
        """Starts the terminal's one program. The options are Popen's, and each standard stream
        that they do not name is the terminal. With `controlling`, the program leads a session, and
        so has /dev/tty and gets the signals of Ctrl-C and Ctrl-Z."""
        options = {'stdin': self.device, 'stdout': self.device, 'stderr': self.device, **options}
        if controlling:
            options.update(start_new_session=True, preexec_fn=_take_terminal)
        self.process = subprocess.Popen(argv, **options)
        self._close_device()  # or else reading would never come to an end
        return self.process

    def type(self, keys):
        os.write(self._master, keys.encode() if isinstance(keys, str) else keys)

    def read(self, timeout=None):
        """Reads once. Returns whether anything came within the timeout, in seconds."""
        poll = select.poll()
        poll.register(self._master, select.POLLIN)
        if not poll.poll(None if timeout is None else timeout * 1000):
            return False
        try:
            chunk = os.read(self._master, 65536)
        except OSError as error:
            if error.errno != errno.EIO:  # which is how a terminal ends
                raise
            chunk = b''
        self.seen += chunk
        self.ended = not chunk
        return bool(chunk)

    def read_available(self):
        """Does not wait. Returns `seen`."""
        while self.read(timeout=0):
            pass
        return self.seen

    def read_until(self, pattern, start=0, timeout=None):
        """Returns the first match in `seen` from `start` on. Fails if the terminal ends first, or
        is silent for the timeout."""
        while not (found := re.compile(pattern).search(self.seen, start)):
            assert self.read(timeout), f'{pattern!r} is not in {self.seen[start:]!r}'
        return found

    def read_to_end(self, question=None, answer=None):
        """Returns all that was shown, as text. Whenever that ends with the pattern `question`, it
        types what the function `answer` returns."""
        while self.read():
            if question and re.search(rb'(?:%s)\Z' % question, self.seen):
                self.type(answer())
        return self.seen.decode()


def run_on_terminal(argv, columns=None, rows=24, question=None, answer=None, **options):
    """Returns the exit status and all that was shown. See `start` and `read_to_end`."""
    with Terminal(columns, rows) as terminal:
        process = terminal.start(argv, **options)
        try:
            text = terminal.read_to_end(question, answer)
        except BaseException:
            process.kill()
            raise
        finally:
            process.wait()
    return process.returncode, text

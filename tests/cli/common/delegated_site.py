"""A tree with a directory for a member of the control group, and requests in that user's name."""
import os
import shutil
import socket
import struct
import subprocess
from contextlib import contextmanager
from pathlib import Path

from daemon import BIN, read_varint, receive, varint

USER, GROUP = 4242, 4243
AS_USER = {'user': USER, 'group': USER, 'extra_groups': [GROUP]}
GUIDE = Path(__file__).resolve().parents[3] / 'docs/guide/delegation.md'


class Site:
    """/sites/shop is the user's. Scripts run in the mount."""

    def __init__(self, t):
        for directory in (t.dir, *t.dir.parents):
            directory.chmod(directory.stat().st_mode | 0o111)
        self.d, self.home = t.daemon(options=[f'--control-group={GROUP}']), t.dir / 'home'
        self.home.mkdir()
        shutil.copy(BIN / 'coterie', self.home)  # where the user can run it
        os.chown(self.home, USER, USER)
        self.env = {**os.environ, 'PATH': f'{self.home}:{os.environ["PATH"]}',
                    'HOME': str(self.home), 'COTERIE_RUN_DIR': str(self.d.run_dir),
                    'COTERIE_SERVICES_DIR': str(t.dir / 'services')}
        self.shop = self.d.mnt / 'sites/shop'

    def sh(self, script, status, **who):
        done = subprocess.run(['bash', '-ec', 'umask 022\n' + script], cwd=self.d.mnt, env=self.env,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=300, **who)
        assert status in (None, done.returncode), (script, done.returncode, done.stdout)
        return done.stdout

    def root(self, script, status=0):
        return self.sh(script, status)

    def user(self, script, status=0):
        return self.sh(script, status, **AS_USER)

    def job(self, script, status=0):
        """As `user`, in a job of its own."""
        return self.sh(script, status, **AS_USER, start_new_session=True)

    def grant(self, path='/sites/shop', uid=USER):
        self.root(f'mkdir -p .{path}; coterie rule add {Path(path).name} mode {path} '
                  f'owner={uid} group={uid} --replace --fix --expose')
        return self

    @contextmanager
    def without_group(self):
        """Rules that are added meanwhile hand nothing over, so all of them are accepted."""
        options, self.d.options = self.d.options, []
        self.d.stop()
        self.d.start()
        yield
        self.d.options = options
        self.d.stop()
        self.d.start()

    def now(self):
        return '{epoch}.{sequence}'.format(**self.d.status())

    def look_back(self, path, then):
        """All that the user's commands say about that file."""
        return self.user(f'''set +e; coterie show {path} --at {then}
            for top in {path} {Path(path).parent}; do
                coterie diff $top --from {then}; coterie changes $top -p; coterie history $top
                coterie undo $top --dry-run; coterie revert $top --to {then} --dry-run --partial
            done''', None)

    @contextmanager
    def connection(self):
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(100)
            os.setegid(GROUP)
            os.seteuid(USER)
            try:
                s.connect(str(self.d.run_dir / 'control.sock'))
            finally:
                os.seteuid(0)
                os.setegid(0)
            yield s

    def ask(self, *words):
        """The status, and the message with the body."""
        with self.connection() as s:
            send_request(s, *words)
            return read_reply(s)

    def ask_as_root(self, *words):
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(str(self.d.run_dir / 'control.sock'))
            send_request(s, *words)
            return read_reply(s)


def frame(body):
    return struct.pack('<I', len(body)) + body


def send_request(s, *words):
    encoded = [str(word).encode() for word in words]
    s.sendall(frame(b'\1\1' + varint(len(words)) + b''.join(varint(len(w)) + w for w in encoded)))


def read_frame(s):
    return receive(s, struct.unpack('<I', receive(s, 4))[0])


def read_reply(s):
    while (answer := read_frame(s))[1] != 3:
        pass
    return answer[2], answer[read_varint(answer, 3)[1]:]

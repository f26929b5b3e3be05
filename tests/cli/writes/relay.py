"""Stands between `coterie` and a standalone daemon, to change the tree at a chosen moment."""
import contextlib
import os
import select
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

from daemon import BIN, Daemon


class Relay:
    """Runs shell scripts in the mount. `planned` runs when the command has read the tree and
    catches up for the second time; `before` and `after` run around its transaction `number`.
    The daemon seems not to know the requests in `unknown`."""

    def __init__(self, d: Daemon, planned: str = '', before: str = '', after: str = '',
                 number: int = 1, unknown: tuple[bytes, ...] = ()) -> None:
        self.d, self.run_dir, self.unknown = d, d.base / 'relay', unknown
        self.scripts = {('catch-up', 2): planned, ('before', number): before,
                        ('after', number): after}
        self.counts = {'catch-up': 0, 'before': 0, 'after': 0}

    def reach(self, moment: str) -> None:
        self.counts[moment] += 1
        if script := self.scripts.get((moment, self.counts[moment])):
            subprocess.run(['sh', '-ec', script], cwd=self.d.mnt, check=True,
                           stdout=subprocess.DEVNULL,
                           env=dict(os.environ, COTERIE_RUN_DIR=str(self.d.run_dir),
                                    PATH=f'{BIN}:{os.environ["PATH"]}'))
            del self.scripts[moment, self.counts[moment]]

    def serve(self, client: socket.socket) -> None:
        is_transaction = False
        with client, socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(ConnectionError):
            daemon.connect(str(self.d.run_dir / 'control.sock'))
            while True:
                ready = select.select([client, daemon], [], [])[0][0]
                data, fds, _, _ = socket.recv_fds(ready, 1 << 16, 1)
                if not data:
                    return
                for request in self.unknown if ready is client else ():
                    data = data.replace(request, request.upper())
                if ready is client and data.endswith(b'catch-up'):
                    self.reach('catch-up')
                if fds:
                    is_transaction = True
                    self.reach('before')
                    socket.send_fds(daemon, [data], fds)
                    os.close(fds[0])
                    continue
                if ready is daemon and is_transaction:
                    is_transaction = False
                    self.reach('after')
                (daemon if ready is client else client).sendall(data)

    def accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):  # the listener was shut down
            while True:
                threading.Thread(target=self.serve, args=listener.accept()[:1], daemon=True).start()

    @contextlib.contextmanager
    def listening(self) -> Iterator[Path]:
        """Yields the run directory to use. Fails if a script has not run."""
        self.run_dir.mkdir(0o755, exist_ok=True)
        (self.run_dir / 'control.sock').unlink(missing_ok=True)
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(str(self.run_dir / 'control.sock'))
            listener.listen()
            thread = threading.Thread(target=self.accept, args=(listener,))
            thread.start()
            try:
                yield self.run_dir
            finally:
                listener.shutdown(socket.SHUT_RDWR)
                thread.join()
        assert not any(self.scripts.values()), f'did not run: {self.scripts}'

    def coterie(self, *argv: object,
                env: dict[str, str] | None = None) -> subprocess.CompletedProcess:
        with self.listening() as run_dir:
            return subprocess.run(
                [BIN / 'coterie', '--run-dir', run_dir, '--timeout', '100', *map(str, argv)],
                stdin=subprocess.DEVNULL, capture_output=True, text=True, env=env, timeout=300)

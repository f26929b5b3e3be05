"""A standalone daemon with default settings, whose clocks the benchmark moves (timelapse.c)."""
import mmap
import os
import struct
import subprocess
from pathlib import Path
from typing import NamedTuple

import daemon


class CommandError(Exception):
    pass


class Edit(NamedTuple):
    path: Path
    position_before: str
    text_before: str


class Tree:
    def __init__(self, base: Path, library: Path) -> None:
        self.daemon = daemon.Daemon(base)
        self.root, self.costs = self.daemon.mnt, base / 'costs'
        self.costs.touch()
        self.edits: list[Edit] = []
        with open(base / 'clock', 'w+b') as file:
            file.truncate(struct.calcsize('q'))
            self.clock = memoryview(mmap.mmap(file.fileno(), 0)).cast('q')
        self.env = {**os.environ, 'LD_PRELOAD': str(library), 'COTERIE_COSTS_FILE': str(self.costs),
                    'COTERIE_CLOCK_FILE': str(base / 'clock')}
        self.start()

    def start(self) -> None:
        self.daemon.start(env=self.env)
        self.coterie('status', '--wait', '1min')

    def stop(self) -> None:
        self.daemon.stop()

    def advance(self, seconds: int) -> None:
        self.clock[0] += seconds

    def coterie(self, *words: str | Path, timeout: float | None = None) -> str:
        command = [daemon.BIN / 'coterie', '--run-dir', self.daemon.run_dir, '--timeout', '10min',
                   *words]
        done = subprocess.run(command, env=self.env, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False, timeout=timeout)
        if done.returncode != 0:
            raise CommandError(f'coterie {words[0]}: {done.stderr.strip()}')
        return done.stdout

    def written_bytes(self) -> int:
        """To the log, the content file and the database, including a checkpoint made now."""
        self.daemon.sync(checkpoint=True)
        counters = self.daemon.counters()
        return sum(counters[name] for name in ('log_bytes', 'content_bytes', 'home_bytes'))

    def checkpoint_seconds(self) -> list[float]:
        return [float(line) for line in self.costs.read_text().split()]

    def proc(self, name: str) -> Path:
        return Path('/proc', str(self.daemon.pid), name)

    def reset_peak(self) -> None:
        self.proc('clear_refs').write_text('5')

    def peak_bytes(self) -> int:
        return 1024 * int(self.proc('status').read_text().partition('VmHWM:')[2].split()[0])

"""The programs that compare.py measures, and how each is started on the nodes of a test cluster.

On every node, each contender gets a mount namespace with its own /etc, /run and /var/lib, the last
on a disk of its own. So all of them run with their default paths, side by side on one ring, and
none touches the machine's files."""
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import cycle
from pathlib import Path

FILES = 1000  # as in fsclient.c
DISK_BYTES = 2 << 30
EXT4 = ('mkfs.ext4', '-q', '-E', 'lazy_itable_init=0')
FILESYSTEMS: dict[str, tuple[Sequence[str], str]] = {  # how each is made and mounted
    'ext4': (EXT4, 'loop'), 'ext4 with `lazytime`': (EXT4, 'loop,lazytime'),
    'XFS': (('mkfs.xfs', '-q'), 'loop')}
ISOLATE = """
mount -o "$3" "$1" /var/lib
mount -t tmpfs tmpfs /run
mkdir /run/etc
cp -rL /etc/passwd /etc/group /etc/nsswitch.conf /etc/ld.so.cache /etc/corosync /run/etc
echo "$2 $(hostname)" >/run/etc/hosts
mount --bind /run/etc /etc
echo ready
read -r _
"""


class Failure(Exception):
    """The benchmark cannot go on."""


def wait_for(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f'timed out waiting until {what}')
        time.sleep(0.05)


def enter(pid: int) -> list[str]:
    """The start of a command that runs in the namespaces of a process."""
    return ['nsenter', '-t', str(pid), '-m', '-n', '-u', '-p', '--']


def child_of(pid: int) -> int:
    """The process that an nsenter has started."""
    child = Path(f'/proc/{pid}/task/{pid}/children').read_text()
    if not child:
        raise ProcessLookupError
    return int(child)


def address(node: int) -> str:
    return f'10.77.0.{node}'  # as in tools/cluster.sh


def cpu_seconds(pids: Sequence[int]) -> float:
    """Processor time of whole processes; the clock ids are those of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def status_sum(files: Sequence[Path], key: str) -> int:
    return sum(int(line.split()[1]) for file in files for line in file.read_text().splitlines()
               if line.startswith(key + ':'))


def wakeups(pids: Sequence[int]) -> int:
    threads = [file for pid in pids for file in Path(f'/proc/{pid}/task').glob('*/status')]
    return status_sum(threads, 'voluntary_ctxt_switches')


def memory_mib(pids: Sequence[int], key: str) -> float:
    return status_sum([Path(f'/proc/{pid}/status') for pid in pids], key) / 1024


class Sandbox:
    """A contender's mount namespace on one node."""

    def __init__(self, node: int, init_pid: int, image: Path, filesystem: str) -> None:
        self.node, self.image, self.log = node, image, image.with_suffix('.log')
        self.log.write_bytes(b'')  # that of an earlier cluster would say that etcd is ready
        self.daemons: list[subprocess.Popen[bytes]] = []
        with image.open('wb') as file:
            file.truncate(DISK_BYTES)
        mkfs, options = FILESYSTEMS[filesystem]
        subprocess.run([*mkfs, image], check=True)
        self.holder = subprocess.Popen(
            [*enter(init_pid), 'unshare', '-m', 'sh', '-ec', ISOLATE, '-', image, address(node),
             options],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        assert self.holder.stdout
        if not self.holder.stdout.readline():
            raise Failure(f'cannot make a mount namespace on node {node}')
        self.pid = child_of(self.holder.pid)
        self.root = Path(f'/proc/{self.pid}/root')

    def run(self, *argv: str | Path) -> str:
        done = subprocess.run([*enter(self.pid), *argv], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
        if done.returncode != 0:
            raise Failure(f'node {self.node}: {argv[0]} failed: {done.stderr.strip()}')
        return done.stdout

    def spawn(self, *argv: str | Path) -> None:
        with self.log.open('ab') as log:
            self.daemons.append(subprocess.Popen(
                [*enter(self.pid), *argv], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True))

    def check(self) -> None:
        if any(daemon.poll() is not None for daemon in self.daemons):
            tail = self.log.read_text(errors='replace')[-1000:]
            raise Failure(f'{self.image.stem}: the daemon has exited:\n{tail}')

    def pids(self) -> list[int]:
        """The daemon's processes. Call it while no client runs."""
        def namespace(pid: str | int) -> str:
            try:
                return os.readlink(f'/proc/{pid}/ns/mnt')
            except OSError:
                return ''
        ours = namespace(self.pid)
        return [int(pid) for pid in os.listdir('/proc')
                if ours and pid.isdigit() and int(pid) != self.pid and namespace(pid) == ours]

    def disk_bytes(self) -> int:
        """Bytes written to the block device so far, after a flush."""
        self.run('sync', '-f', '/var/lib')
        device = (self.root / 'var/lib').stat().st_dev
        stat = Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat')
        return int(stat.read_text().split()[6]) * 512

    def close(self) -> None:
        for daemon in self.daemons:
            for number in (signal.SIGTERM, signal.SIGKILL):  # pmxcfs can miss the first
                with suppress(OSError, subprocess.TimeoutExpired):
                    if daemon.poll() is None:
                        daemon.send_signal(signal.SIGCONT)  # nsenter stops with its child
                        os.kill(child_of(daemon.pid), number)
                    daemon.wait(1)
        self.holder.communicate()
        self.image.unlink()


class Contender:
    """Something to measure, on one node or three. Usable as a context manager."""
    client = ''

    def __init__(self, name: str) -> None:
        self.name = name
        self.boxes: list[Sandbox] = []

    def __enter__(self) -> 'Contender':
        return self

    def __exit__(self, *_: object) -> None:
        while self.boxes:
            self.boxes.pop().close()

    def start(self, init_pids: Sequence[int], work: Path,
              filesystems: Sequence[str] = ('ext4',)) -> None:
        for node, (pid, filesystem) in enumerate(zip(init_pids, cycle(filesystems)), 1):
            self.boxes.append(Sandbox(node, pid, work / f'{self.name}-{node}.img', filesystem))
        for box in self.boxes:
            self.launch(box)

    def launch(self, box: Sandbox) -> None:
        raise NotImplementedError

    def prepare(self) -> None:
        """Waits until the contender works, and gives it its initial content."""

    def checkpoint(self) -> None:
        """Makes the contender do the disk writes that it has put off."""

    def pids(self) -> list[int]:
        return [pid for box in self.boxes for pid in box.pids()]


class Filesystem(Contender):
    client = 'fsclient'
    mountpoint = ''

    def mount(self, box: Sandbox) -> Path:
        return box.root / self.mountpoint.lstrip('/')

    def is_mounted(self, box: Sandbox) -> bool:
        box.check()
        return self.mount(box).stat().st_dev != self.mount(box).parent.stat().st_dev

    def is_writable(self, box: Sandbox) -> bool:
        try:
            if not self.is_mounted(box):
                return False
            (self.mount(box) / f'probe{box.node}').write_bytes(b'x')
        except OSError:
            return False
        return True

    def is_ready(self) -> bool:
        return all(self.is_writable(box) for box in self.boxes) and all(
            (self.mount(box) / f'probe{other.node}').exists()
            for box in self.boxes for other in self.boxes)

    def prepare(self) -> None:
        wait_for(self.is_ready, f'{self.name} is writable on all nodes')
        top = self.mount(self.boxes[0])
        for name in ('priv/lock', 'files', 'names'):
            (top / name).mkdir(parents=True, exist_ok=True)
        for i in range(FILES):
            (top / f'files/{i}').write_bytes(os.urandom(1024))
            (top / f'names/{i}').write_bytes(b'')


class Coterie(Filesystem):
    mountpoint = '/etc/coterie'
    DATABASE = '/var/lib/coterie/tree.db'

    def __init__(self, name: str, binaries: Path, options: Sequence[str] = ()) -> None:
        super().__init__(name)
        self.binaries, self.options = binaries, options

    def launch(self, box: Sandbox) -> None:
        box.run('mkdir', '-p', self.mountpoint, '/var/lib/coterie', '/run/coterie')
        alone = len(self.boxes) == 1
        if not alone and box.node == 1:
            box.run(self.binaries / 'coterie', 'cluster', 'init', '--db', self.DATABASE)
        box.spawn(self.binaries / 'coteried', '--foreground', '--db', self.DATABASE,
                  '--standalone' if alone else f'--group={self.name}', *self.options,
                  self.mountpoint)

    def checkpoint(self) -> None:
        for box in self.boxes:
            box.run(self.binaries / 'coterie', 'sync', '--checkpoint')

    def sequence(self) -> int:
        """How many operations the first node has applied."""
        report = self.boxes[0].run(self.binaries / 'coterie', 'status', '--json')
        return int(json.loads(report)['sequence'])

    def counter(self, name: str) -> int:
        """The sum over all nodes."""
        reports = [box.run(self.binaries / 'coterie', 'status', '--json') for box in self.boxes]
        return sum(json.loads(report)['counters'][name] for report in reports)


class Pmxcfs(Filesystem):
    mountpoint = '/etc/pve'

    def __init__(self, name: str, program: Path) -> None:
        super().__init__(name)
        self.program = program

    def launch(self, box: Sandbox) -> None:
        box.run('mkdir', '-p', self.mountpoint)
        box.spawn(self.program, '-f', *(['-l'] if len(self.boxes) == 1 else []))


class Floor(Filesystem):
    """floorfs.c: acknowledged rounds behind FUSE, and no other work."""
    mountpoint = '/etc/floor'

    def __init__(self, name: str, program: Path) -> None:
        super().__init__(name)
        self.program = program

    def launch(self, box: Sandbox) -> None:
        box.run('mkdir', self.mountpoint)
        box.spawn(self.program, self.name, '/var/lib/log', self.mountpoint)

    def prepare(self) -> None:
        wait_for(lambda: all(map(self.is_mounted, self.boxes)), f'{self.name} is mounted')


class Etcd(Contender):
    client = 'etcdclient'

    def __init__(self, name: str, program: Path) -> None:
        super().__init__(name)
        self.program = program

    def launch(self, box: Sandbox) -> None:
        def peer(node: int) -> str:
            return f'http://{address(node)}:2380'
        members = ','.join(f'node{b.node}={peer(b.node)}' for b in self.boxes)
        local = 'http://127.0.0.1:2379'
        # Node 1 wins the election: a client on the leader is etcd's best case.
        box.spawn(self.program, f'--name=node{box.node}', '--data-dir=/var/lib/etcd',
                  f'--listen-peer-urls={peer(box.node)}', f'--initial-cluster={members}',
                  f'--initial-advertise-peer-urls={peer(box.node)}',
                  f'--listen-client-urls={local}', f'--advertise-client-urls={local}',
                  f'--election-timeout={1000 if box.node == 1 else 20000}',
                  '--initial-election-tick-advance=false')

    def prepare(self) -> None:
        def serves(box: Sandbox) -> bool:
            box.check()
            return 'ready to serve client requests' in box.log.read_text(errors='replace')
        wait_for(lambda: all(map(serves, self.boxes)), 'etcd has a leader')

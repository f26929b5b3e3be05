"""What Proxmox VE 9's daemons write to /etc/pve when nothing happens, second by second.

The calls, periods and sizes are those of a recording, which bench/README.md describes. The contents
are made up, and compress about as well as the real ones."""
import base64
import contextlib
import os
import random
import time
from dataclasses import dataclass
from pathlib import Path

DAY = 24 * 3600
EDIT_SECONDS = DAY // 300
GUESTS = 30
SCHEDULER_LOCKS = ('file-replication_cfg', 'file-jobs_cfg')
IDLE_STATUS_BYTES, AGENT_STATUS_BYTES, MANAGER_STATUS_BYTES = 83, 809, 2742


def replace(path: Path, content: bytes) -> None:
    new = path.with_name(path.name + '.tmp.1234')
    with open(new, 'xb') as file:
        file.write(content)
    new.rename(path)


def token(size: int) -> str:
    return base64.b64encode(random.randbytes(size)).decode()


def status(size: int, guests: int) -> bytes:
    """Has the time, and for each guest a new random id. The order changes too."""
    lines = [f'written at {time.time():.0f}\n']
    for guest in random.sample(range(guests), guests):
        words = [f'guest={100 + guest}', f'id={token(18)}', 'wanted=up', 'seen=up']
        random.shuffle(words)
        lines.append(' '.join(words) + '\n')
    return ''.join(lines).ljust(size, '.').encode()


def renew(lock: Path) -> None:
    os.utime(lock, (0, int(time.time())))


@dataclass(frozen=True)
class Pattern:
    ha: bool  # three nodes whose guests are all managed by HA; else a single host without HA
    edits: bool  # somebody also changes a guest 300 times a day
    files: int = 40  # that never change: keys, certificates, and the settings of the cluster

    @property
    def nodes(self) -> list[str]:
        return ['node1', 'node2', 'node3'] if self.ha else ['node1']

    def prepare(self, tree: Path) -> None:
        for directory in ('ha', 'priv/lock', *(f'nodes/{n}/qemu-server' for n in self.nodes)):
            (tree / directory).mkdir(parents=True)
        for number in range(self.files):
            replace(tree / f'file{number}', token(750).encode())
        for guest in range(GUESTS):
            self.edit(tree, guest)
        if self.ha:
            for name in ('manager', *(f'agent_{node}' for node in self.nodes)):
                (tree / f'priv/lock/ha_{name}_lock').mkdir()

    def edit(self, tree: Path, guest: int) -> None:
        node = self.nodes[guest % len(self.nodes)]
        text = ''.join(f'option{number}: {token(12)}\n' for number in range(20))
        replace(tree / f'nodes/{node}/qemu-server/{100 + guest}.conf', text.encode())

    def has_edit(self, second: int) -> bool:
        return self.edits and second % EDIT_SECONDS == EDIT_SECONDS // 2

    def update(self, tree: Path, second: int) -> None:
        if self.ha:
            self.manage(tree, second)
        elif second % 5 == 0:  # the HA agent runs even if HA is not used
            replace(tree / 'nodes/node1/lrm_status', status(IDLE_STATUS_BYTES, 0))
        if second % 60 == 0:  # pvescheduler, on every node
            for name in SCHEDULER_LOCKS * len(self.nodes):
                (tree / 'priv/lock' / name).mkdir()
                (tree / 'priv/lock' / name).rmdir()
        if self.has_edit(second):
            self.edit(tree, random.randrange(GUESTS))

    def manage(self, tree: Path, second: int) -> None:
        locks = tree / 'priv/lock'
        for number, node in enumerate(self.nodes):  # the nodes are not in step
            if second % 10 == 3 * number:
                renew(locks / f'ha_agent_{node}_lock')
                replace(tree / f'nodes/{node}/lrm_status',
                        status(AGENT_STATUS_BYTES, GUESTS // len(self.nodes)))
        if second % 10 == 8:
            renew(locks / 'ha_manager_lock')
            (locks / 'domain-ha').mkdir()
            replace(tree / 'ha/crm_commands', b'')
            (locks / 'domain-ha').rmdir()
            replace(tree / 'ha/manager_status', status(MANAGER_STATUS_BYTES, GUESTS))
        for _ in self.nodes[1:]:  # the managers that stand by ask to break the lock
            with contextlib.suppress(PermissionError):
                os.utime(locks / 'ha_manager_lock', (0, 0))


PATTERNS = {'a single host': Pattern(ha=False, edits=False),
            'a single host, 300 edits': Pattern(ha=False, edits=True),
            'three nodes with HA': Pattern(ha=True, edits=False),
            'three nodes with HA, 300 edits': Pattern(ha=True, edits=True)}

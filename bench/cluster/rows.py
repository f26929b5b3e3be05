"""What compare.py measures, and what it keeps of each measurement."""
import statistics
from dataclasses import dataclass, field, replace

KIB = 1024


@dataclass(frozen=True)
class Row:
    """A load: `clients` processes on each of the first `nodes` nodes.

    In `path`, {n} stands for the number of the client."""
    name: str
    operation: str
    path: str = ''
    size: int = KIB
    clients: int = 1
    nodes: int = 1
    cached: bool = False  # the other nodes read the file before each write

    @property
    def writes(self) -> bool:
        return self.operation not in ('stat', 'read', 'list', 'get', 'local')


READ = Row('open, read, close 1 KiB', 'read', 'files')
REPLACE = Row('replace 1 KiB', 'replace', 'small/file')
ORDINARY = Row('replace 1 KiB under an ordinary name', 'ordinary', 'ordinary/file')
REPLACE_MEDIUM = Row('replace 128 KiB', 'replace', 'medium/file', 128 * KIB)
REPLACE_LARGE = Row('replace 1 MiB', 'replace', 'large/file', 1024 * KIB)
OVERWRITE = Row('overwrite 1 KiB', 'overwrite', 'overwrite/file')
ISOLATED = Row('overwrite 1 KiB after a pause', 'isolated', 'isolated/file')
MKDIR = Row('mkdir, rmdir', 'mkdir', 'priv/lock/bench')
CROWD = Row('replace 1 KiB, 8 clients, 1 directory', 'replace', 'crowd/file{n}', clients=8)
SPREAD = Row('replace 1 KiB, 8 clients, 8 directories', 'replace', 'spread{n}/file', clients=8)
SHARED = Row('replace 1 KiB, 3 nodes, 1 directory', 'replace', 'shared/file{n}', nodes=3)
FSYNC = Row('overwrite 1 KiB and fsync', 'fsync', 'fsync/file')
FSYNC_8K = Row('overwrite 8 KiB and fsync', 'fsync', 'fsync8/file', 8 * KIB)


def cached(row: Row) -> Row:
    return replace(row, name=f'{row.name}, cached', path=f'cached-{row.path}', cached=True)


ALONE = (READ, Row('stat', 'stat', 'files'), Row('list 1,000 names', 'list', 'names'), REPLACE,
         ORDINARY, REPLACE_MEDIUM, REPLACE_LARGE, OVERWRITE, MKDIR, CROWD, SPREAD)
CLUSTER = (*ALONE, ISOLATED, SHARED,
           Row('replace 1 KiB, 3 nodes, 3 directories', 'replace', 'apart{n}/file', nodes=3),
           Row('replace 1 KiB, 3 nodes, 1 file', 'ordinary', 'same/file', nodes=3),
           *map(cached, (REPLACE, OVERWRITE, CROWD, SPREAD, SHARED)), FSYNC, FSYNC_8K)
JOBS = tuple(Row(name, 'job', 'job') for name in (  # see jobs.py
    'sed -i', 'rsync -a', 'tar -x', 'cp -a', 'git checkout', 'rm -r'))
COSTS = (REPLACE, REPLACE_MEDIUM, REPLACE_LARGE)  # their processor time and disk writes count
FLOORS = (REPLACE, CROWD, SPREAD, SHARED)
IDLE_DAY = Row('idle day', 'replace')  # see idle_day.py
WIRE = Row('on the wire', 'replace')  # see wire.py

PUT = Row('put 1 KiB', 'put', 'key{n}')
PUT_8K = Row('put 8 KiB', 'put', 'large{n}', 8 * KIB)
PUTS = Row('put 1 KiB, 8 clients', 'put', 'key{n}', clients=8)
GET = Row('get 1 KiB, linearizable', 'get', 'key{n}')
GET_LOCAL = Row('get 1 KiB, serializable', 'local', 'key{n}')
ETCD = (PUT, PUT_8K, PUTS, GET, GET_LOCAL)

PING = Row('ping of 1 KiB', 'ping')
CPG = (PING, Row('ping of 128 KiB', 'ping', size=128 * KIB),
       Row('round: 1 KiB that both other members answer', 'round'),
       Row('round after 100 µs of work at the sender', 'paced'))


@dataclass
class Result:
    """All rounds of one row on one contender. Processor time is summed over the nodes."""
    rates: list[float] = field(default_factory=list)
    samples_us: list[float] = field(default_factory=list)
    count: int = 0
    operations: int = 0  # that Coterie has replicated for a job
    daemon_seconds: float = 0
    corosync_seconds: float = 0
    disk_bytes: float = 0  # per operation and node

    @property
    def rate(self) -> float:
        return statistics.median(self.rates)

    def percentile(self, part: float) -> float:
        return sorted(self.samples_us)[int(len(self.samples_us) * part)]


@dataclass
class Traffic:
    """A rate, and what all nodes together have sent per operation."""
    rate: float
    messages: float
    packets: float
    size: float


@dataclass
class Phase:
    """Everything that was measured on one node, or on three."""
    nodes: int
    results: dict[tuple[Row, str], Result] = field(default_factory=dict)
    idle_day: dict[tuple[str, str], float] = field(default_factory=dict)  # see idle_day.measure
    footprint: dict[str, dict[str, tuple[float, float]]] = field(default_factory=dict)

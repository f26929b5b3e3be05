"""compare.py's results as Markdown tables, and their places in the documents."""
import re
import statistics
from collections.abc import Iterable, Sequence
from pathlib import Path

import rows
from contenders import FILESYSTEMS, Failure
from idle_day import CPU
from rows import Phase, Result, Row, Traffic

COTERIE, BASELINE, PMXCFS, ETCD, COROSYNC = 'coterie', 'baseline', 'pmxcfs', 'etcd', 'corosync'
FLOOR, LEVEL_FILE, MINUTE = 'floor', 'level_file', 'minute'
LOCAL, BASELINE_LOCAL = 'local', 'baseline_local'
LAZY, DIRECT = 'lazy', 'direct'
JOB_CONTENDERS = (DIRECT, COTERIE, BASELINE, PMXCFS)
TITLES = {COTERIE: 'Coterie', LOCAL: 'with `local`', PMXCFS: 'pmxcfs'}
PEERS = {COTERIE: 'Coterie', LOCAL: 'Coterie, `local`', PMXCFS: 'pmxcfs', ETCD: 'etcd'}
HEADLINES = (rows.READ, rows.REPLACE_LARGE, rows.REPLACE, rows.ORDINARY, rows.ISOLATED,
             rows.FSYNC)
HEADLINE_PEERS = {DIRECT: 'Coterie', PMXCFS: 'pmxcfs', ETCD: 'etcd'}
MAIN_ROWS = (rows.READ, rows.REPLACE, rows.ORDINARY, rows.REPLACE_LARGE, rows.OVERWRITE,
             rows.ISOLATED, rows.FSYNC)
ETCD_ROWS = {rows.READ: rows.GET, rows.FSYNC: rows.PUT}
DAY_HEADLINE = 'three nodes with HA, 300 edits'  # a row of bench/proxmox_day.py
FEW_SAMPLES = 200
Cells = dict[str, str]  # one line of a table, by column
Days = dict[str, dict[str, float]]  # MiB per day, by filesystem and contender


def number(value: float) -> str:
    return f'{value:,.0f}' if value >= 99.95 else f'{value:#.3g}'


def ratio(ours: Result | None, theirs: Result | None) -> str:
    if not ours or not theirs:
        return ''
    value = round(ours.rate / theirs.rate, 2)
    return f'*{value:.2f}*' if value < 1 else f'{value:.2f}'


def rate(result: Result | None) -> str:
    return number(result.rate) if result else ''


def rate_and_range(result: Result | None) -> str:
    if not result:
        return ''
    return f'{rate(result)} ({number(min(result.rates))}–{number(max(result.rates))})'


def latency(result: Result | None) -> str:
    if not result:
        return ''
    mark = '†' if result.count < FEW_SAMPLES else ''
    return f'{number(result.percentile(0.5))} / {number(result.percentile(0.99))}{mark}'


def table(lines: Iterable[Cells], labels: int = 1) -> str:
    """The first `labels` columns are text. Empty columns and lines without figures are left out."""
    kept = [line for line in lines if any(list(line.values())[labels:])]
    if not kept:
        return ''
    columns = [name for name in kept[0] if any(line[name] for line in kept)]
    rule = ['---'] * labels + ['---:'] * (len(columns) - labels)
    body = ['| ' + ' | '.join(line[name] for name in columns) + ' |' for line in kept]
    return '\n'.join(['| ' + ' | '.join(columns) + ' |', '|' + '|'.join(rule) + '|', *body])


def pings(phase: Phase, row: Row, result: Result | None) -> str:
    ping = phase.results.get((rows.PING, COROSYNC))
    if not ping or not result or not row.writes:
        return ''
    return f'{result.percentile(0.5) / ping.percentile(0.5):.1f}'


def speed_table(phase: Phase, name: str) -> str:
    def line(row: Row) -> Cells:
        ours, theirs = phase.results[row, name], phase.results.get((row, PMXCFS))
        return {'operation': row.name,
                'Coterie ops/s': rate_and_range(ours), 'p50 / p99, µs': latency(ours),
                'pmxcfs ops/s': rate_and_range(theirs), 'its p50 / p99, µs': latency(theirs),
                'ratio': ratio(ours, theirs)}
    return table(line(row) for row in rows.CLUSTER if (row, name) in phase.results)


def paired_ratio(ours: Result | None, theirs: Result | None) -> str:
    """The median of the rounds' own ratios, in which changes of the machine's speed cancel out."""
    if not ours or not theirs:
        return ''
    return f'{statistics.median(a / b for a, b in zip(ours.rates, theirs.rates)):.2f}'


def local_table(phase: Phase) -> str:
    def line(row: Row) -> Cells:
        ours, theirs = (phase.results.get((row, n)) for n in (LOCAL, PMXCFS))
        return {'operation': row.name, 'ops/s': rate_and_range(ours),
                'p50 / p99, µs': latency(ours), 'ratio': ratio(ours, theirs)}
    return table(line(row) for row in rows.CLUSTER if row.writes)


def wire_table(traffic: dict[tuple[int, str], Traffic]) -> str:
    return table(({'nodes': str(nodes), 'program': PEERS[name], 'per second': number(t.rate),
                   'messages': number(t.messages) if t.messages else '',
                   'packets': number(t.packets), 'KiB': number(t.size / rows.KIB)}
                  for (nodes, name), t in traffic.items()), labels=2)


def baseline_table(phases: Sequence[Phase]) -> str:
    def line(row: Row) -> Cells:
        cells = {'rate against the baseline': row.name}
        for phase in phases:
            title = f'{phase.nodes} node' + 's' * (phase.nodes > 1)
            pair = phase.results.get((row, COTERIE)), phase.results.get((row, BASELINE))
            cells[title] = ratio(*pair)
            cells[f'{title}, round by round'] = paired_ratio(*pair)
        cells['with `local`'] = ratio(*(phases[-1].results.get((row, name))
                                        for name in (LOCAL, BASELINE_LOCAL)))
        return cells
    return table(map(line, (*rows.CLUSTER, *rows.JOBS)))


def cost_lines(phase: Phase, titles: dict[str, str]) -> Iterable[Cells]:
    def line(label: str, cells: Cells) -> Cells:
        return {'nodes': str(phase.nodes), 'per node': label,
                **{title: cells.get(name, '') for name, title in titles.items()}}

    def cpu(result: Result) -> str:
        parts = [result.daemon_seconds] + [result.corosync_seconds] * (phase.nodes > 1)
        return ' + '.join(number(part * 1000 / result.count / phase.nodes) for part in parts)

    for row in rows.COSTS:
        results = {name: r for (measured, name), r in phase.results.items() if measured == row}
        yield line(f'CPU ms: {row.name}', {name: cpu(r) for name, r in results.items()})
        yield line(f'KiB to disk: {row.name}',
                   {name: number(r.disk_bytes / rows.KIB) for name, r in results.items()})
    for label, pairs in phase.footprint.items():
        yield line(label, {name: ' / '.join(map(number, pair)) for name, pair in pairs.items()})


def corosync_table(phase: Phase) -> str:
    results = {row: phase.results.get((row, COROSYNC)) for row in rows.CPG}
    return table({'corosync alone': row.name, 'per second': rate_and_range(result),
                  'p50 / p99, µs': latency(result), 'pings': pings(phase, row, result)}
                 for row, result in results.items())


def floor_table(phase: Phase) -> str:
    def line(row: Row) -> Cells:
        ours, floor, theirs = (phase.results.get((row, n)) for n in (COTERIE, FLOOR, PMXCFS))
        return {'operation': row.name,
                'floor ops/s': rate_and_range(floor), 'its pings': pings(phase, row, floor),
                'floor to pmxcfs': ratio(floor, theirs),
                'Coterie to pmxcfs': ratio(ours, theirs) if floor else '',
                'Coterie to floor': f'{ours.rate / floor.rate:.2f}' if ours and floor else ''}
    return table(map(line, rows.FLOORS))


def etcd_table(phase: Phase) -> str:
    notes = {DIRECT: ', `direct_port`'}
    pairs = ((rows.PUT, rows.FSYNC, DIRECT), (rows.PUT, rows.FSYNC, COTERIE),
             (rows.PUT_8K, rows.FSYNC_8K, COTERIE),
             (rows.PUT, rows.OVERWRITE, COTERIE),
             (rows.PUT, rows.REPLACE, COTERIE), (rows.PUTS, rows.SPREAD, COTERIE),
             (rows.GET, rows.READ, COTERIE), (rows.GET_LOCAL, rows.READ, COTERIE))
    lines = []
    for their_row, our_row, name in pairs:
        theirs, ours = phase.results.get((their_row, ETCD)), phase.results.get((our_row, name))
        if theirs:
            lines.append({'etcd': their_row.name,
                          'Coterie': our_row.name + notes.get(name, ''),
                          'etcd ops/s': rate_and_range(theirs), 'p50 / p99, µs': latency(theirs),
                          'Coterie ops/s': rate(ours), 'ratio': ratio(ours, theirs)})
    return table(lines, labels=2)


def fsync_table(phase: Phase) -> str:
    floor = phase.results.get((rows.OVERWRITE, LEVEL_FILE))
    results = {'with fsync': phase.results.get((rows.FSYNC, COTERIE)),
               'with fsync and `local`': phase.results.get((rows.FSYNC, LOCAL)),
               'at sync level `file`': floor}
    return table({'overwrite 1 KiB': name, 'ops/s': rate_and_range(result),
                  'p50 / p99, µs': latency(result), 'time': f'{floor.rate / result.rate:.2f}'}
                 for name, result in results.items() if result and floor)


def daily(phase: Phase, filesystem: str, name: str) -> str:
    mib = phase.idle_day.get((filesystem, name))
    return '' if mib is None else number(mib)


def idle_day_table(phase: Phase) -> str:
    return table({'MiB per node and day': fs, 'Coterie': daily(phase, fs, COTERIE),
                  'with `commit_interval=60s`': daily(phase, fs, MINUTE),
                  'with `lazy_paths`': daily(phase, fs, LAZY),
                  'pmxcfs': daily(phase, fs, PMXCFS)} for fs in (*FILESYSTEMS, CPU))


def proxmox_day(page: Path) -> Days:
    """bench/proxmox_day.py measures these, ZFS in a guest, so they come from the page."""
    match = re.search(rf'^\| {DAY_HEADLINE} \|' + r' ([\d,.]+) \|' * 4, page.read_text(), re.M)
    if not match:
        raise Failure(f'{page}: there is no row "{DAY_HEADLINE}" for the README')
    mib = [float(figure.replace(',', '')) for figure in match.groups()]
    return {'ext4': {DIRECT: mib[0], PMXCFS: mib[1]}, 'ZFS': {DIRECT: mib[2], PMXCFS: mib[3]}}


def headline_table(phase: Phase, days: Days) -> str:
    """The best figure of each line is bold."""
    def line(label: str, values: Sequence[float | None], less_is_better: bool) -> Cells:
        known = [value for value in values if value is not None]
        best = [number(value) for value in sorted(known, reverse=not less_is_better)[:1]]
        cells = ['' if v is None else f'**{number(v)}**' if number(v) in best else number(v)
                 for v in values]
        return {f'{phase.nodes} node' + 's' * (phase.nodes > 1): label,
                **dict(zip(HEADLINE_PEERS.values(), cells))}

    def rates(row: Row) -> list[float | None]:
        keys = [(ETCD_ROWS.get(row, row) if name == ETCD else row, name) for name in HEADLINE_PEERS]
        return [phase.results[key].rate if key in phase.results else None for key in keys]

    idle = [line(f'idle Proxmox VE, 300 edits, {filesystem}: MiB to disk per node and day',
                 [mib.get(name) for name in HEADLINE_PEERS], True)
            for filesystem, mib in days.items()]
    return table([*idle, *(line(f'{row.name}: per second', rates(row), False)
                           for row in HEADLINES),
                  *(line(f'`{row.name}`: small files per second', rates(row), False)
                    for row in rows.JOBS)])


def port_table(phase: Phase) -> str:
    def line(row: Row) -> Cells:
        direct, ring, theirs = (phase.results.get((row, n)) for n in (DIRECT, COTERIE, PMXCFS))
        return {'operation': row.name, 'Coterie ops/s': rate_and_range(direct),
                'pmxcfs ops/s': rate_and_range(theirs), 'ratio': ratio(direct, theirs),
                'ratio without the port': ratio(ring, theirs)}
    return table(map(line, MAIN_ROWS))


def jobs_table(phase: Phase) -> str:
    def line(row: Row) -> Cells:
        direct, ring, theirs = (phase.results.get((row, n)) for n in (DIRECT, COTERIE, PMXCFS))
        return {'job': f'`{row.name}`',
                'operations per file': f'{direct.operations / direct.count:.1f}' if direct else '',
                'Coterie files/s': rate_and_range(direct), 'pmxcfs files/s': rate_and_range(theirs),
                'ratio': ratio(direct, theirs), 'ratio without the port': ratio(ring, theirs)}
    return table(map(line, rows.JOBS))


def sections(phases: Sequence[Phase], days: Days) -> dict[str, str]:
    """The tables by the names that mark their places in the documents."""
    tables = {'headline': headline_table(phases[-1], days), 'idle-day': idle_day_table(phases[-1])}
    for phase in phases:
        prefix = 'one-node' if phase.nodes == 1 else 'three-nodes'
        tables[prefix] = speed_table(phase, COTERIE)
    tables['local'] = local_table(phases[-1])
    tables['three-nodes-direct'] = speed_table(phases[-1], DIRECT)
    tables['three-nodes-main'] = port_table(phases[-1])
    tables['jobs'] = jobs_table(phases[-1])
    tables['corosync'] = corosync_table(phases[-1])
    tables['floor'] = floor_table(phases[-1])
    tables['fsync'] = fsync_table(phases[-1])
    tables['etcd'] = etcd_table(phases[-1])
    for name, titles in (('costs', TITLES), ('baseline-costs', {BASELINE: 'baseline'})):
        tables[name] = table((line for p in phases for line in cost_lines(p, titles)), labels=2)
    tables['baseline'] = baseline_table(phases)
    return {name: text for name, text in tables.items() if text}


def marked(name: str, text: str, program: str = 'compare.py') -> str:
    return f'<!-- {program}: {name} -->\n\n{text}\n\n<!-- end -->'


def update(document: Path, texts: dict[str, str], program: str = 'compare.py') -> None:
    """Replaces each of the program's sections in the document for which there is a new text."""
    def new(match: re.Match[str]) -> str:
        return marked(match[1], texts[match[1]], program) if match[1] in texts else match[0]
    document.write_text(re.sub(rf'<!-- {re.escape(program)}: (\S+) -->.*?<!-- end -->', new,
                               document.read_text(), flags=re.DOTALL))

"""The text that Prometheus reads, and the table of docs/reference/metrics.md."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CLUSTER_ONLY = 'in a cluster'  # in the meaning of a metric that a node alone does not have


def parse(text):
    """Families by name: type, help, labels of each series; samples by name with labels."""
    families, samples = {}, {}
    for line in text.split('\n'):
        words = line.split(' ', 3)
        if line.startswith('# HELP '):
            families[words[2]] = {'help': words[3], 'labels': set()}
        elif line.startswith('# TYPE '):
            families[words[2]]['type'] = words[3]
        elif line:
            name, labels, value = re.fullmatch(r'(\w+)(?:\{(.*)\})? (\S+)', line).groups()
            samples[name + ('{%s}' % labels if labels else '')] = float(value)
            family = name if name in families else re.sub('_(bucket|sum|count)$', '', name)
            families[family]['labels'] |= set(re.findall(r'(\w+)="', labels or '')) - {'le'}
    return families, samples


def documented(daemon_only=True):
    """Rows of the table: name: type, labels, meaning."""
    rows = {}
    for line in (ROOT / 'docs' / 'reference/metrics.md').read_text().split('\n'):
        match = re.fullmatch(r'\| `(coterie_\w+)` \| (\w+) \| (.*?) \| (.*) \|', line)
        if match and not (daemon_only and '`coterie repo metrics`' in line):
            rows[match.group(1)] = (match.group(2), tuple(re.findall(r'`(\w+)`', match.group(3))), match.group(4))
    return rows

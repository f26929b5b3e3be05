"""The text that Prometheus reads, and the metrics that tests/data/metrics.txt pins."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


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


def pinned(*sources):
    """{name: (type, labels)} of the metrics from these sources."""
    lines = (ROOT / 'tests/data/metrics.txt').read_text().splitlines()
    rows = [line.split() for line in lines if not line.startswith('#')]
    return {name: (kind, labels) for name, kind, source, *labels in rows if source in sources}

"""What the releases printed in each situation.

recorded/NAME.txt begins with the digest of the script. Each distinct output follows, below a line
`==> VERSION...` that names the releases that printed it."""
import re

from situations import HERE, RELEASES, programs_of


def path_of(situation):
    return HERE / 'recorded' / f'{situation.name}.txt'


def header(situation):
    return f'Written by record.py for script {situation.digest}\n'


def stored(situation):
    """The lines of each release that was recorded with the script as it is."""
    path = path_of(situation)
    first, *parts = re.split(r'^==> (.*)\n', path.read_text() if path.exists() else '', flags=re.M)
    if first != header(situation):
        return {}
    return {version: text.splitlines() for versions, text in zip(parts[::2], parts[1::2])
            for version in versions.split()}


def read(situation):
    """Each release's lines, or None if the recording is missing or out of date."""
    outputs = stored(situation)
    if outputs.keys() != set(RELEASES):
        return None
    return {version: outputs[version] for version in RELEASES}


def take(situation, versions=RELEASES):
    """Each release's lines, from the programs that are built from its commit."""
    return {version: situation.play(programs_of(version)).stdout.splitlines()
            for version in versions}


def as_text(outputs):
    versions = {}
    for version, lines in outputs.items():
        versions.setdefault('\n'.join(lines), []).append(version)
    return ''.join(f'==> {" ".join(names)}\n{text}\n' for text, names in versions.items())


def write(situation, outputs):
    path_of(situation).parent.mkdir(parents=True, exist_ok=True)
    path_of(situation).write_text(header(situation) + as_text(outputs))

"""What the last release printed in each situation.

recorded/NAME.txt begins with a line that names the release and the digest of the script."""
import functools

import releases
from situations import HERE

release_programs = functools.cache(releases.cached)


def path_of(situation):
    return HERE / 'recorded' / f'{situation.name}.txt'


def header(situation):
    return f'Written by record.py with {releases.LAST} for script {situation.digest}'


def read(situation):
    """The recorded lines, or None if the recording is missing or out of date."""
    path = path_of(situation)
    lines = path.read_text().splitlines() if path.exists() else []
    return lines[1:] if lines[:1] == [header(situation)] else None


def take(situation):
    """The lines that the programs print which are built from the release's commit."""
    return situation.play(release_programs()).stdout.splitlines()


def as_text(lines):
    return ''.join(line + '\n' for line in lines)


def write(situation, lines):
    path_of(situation).parent.mkdir(parents=True, exist_ok=True)
    path_of(situation).write_text(as_text([header(situation), *lines]))

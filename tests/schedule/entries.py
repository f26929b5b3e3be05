"""Reads the CTest entries of a build, and writes directories in which CTest runs some of them."""
import dataclasses
import json
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# These relate an entry to others, which a directory of chosen entries may lack.
RELATIONS = ('DEPENDS', 'FIXTURES_REQUIRED', 'FIXTURES_SETUP')


@dataclasses.dataclass
class Entry:
    name: str
    command: list
    properties: dict

    def get(self, name):
        return self.properties.get(name, [])

    @property
    def labels(self):
        return set(self.get('LABELS'))

    def with_environment(self, **variables):
        words = [*self.get('ENVIRONMENT'), *(f'{k}={v}' for k, v in variables.items())]
        return dataclasses.replace(self, properties={**self.properties, 'ENVIRONMENT': words})


def read(build):
    listed = subprocess.check_output(['ctest', '--show-only=json-v1'], cwd=build)
    return [Entry(test['name'], test.get('command', ['NOT-BUILT']),
                  {p['name']: p['value'] for p in test.get('properties', ())})
            for test in json.loads(listed)['tests']]


def write(directory, entries):
    def call(command, *words):
        texts = (';'.join(word) if isinstance(word, list) else word for word in words)
        return '%s(%s)\n' % (command, ' '.join(f'[==[{text}]==]' for text in texts))

    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / 'CTestTestfile.cmake', 'w') as file:
        for e in entries:
            kept = (pair for pair in e.properties.items() if pair[0] not in RELATIONS)
            file.write(call('add_test', e.name, *e.command))
            file.write(call('set_tests_properties', e.name, 'PROPERTIES', *sum(kept, ())))


def git(*words):
    return subprocess.check_output(['git', '-c', f'safe.directory={ROOT}', '-C', ROOT, *words])

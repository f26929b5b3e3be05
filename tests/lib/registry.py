"""Registers the Python tests, selects them for the runners, and derives their CTest entries.

A group is a module with functions marked @test, which run in the order of their definition. It
becomes the entry FOLDER.GROUP for the tests of its lowest tier, FOLDER.GROUP_TIER for those of each
further tier, and FOLDER.GROUP_long and FOLDER.GROUP_soak if it asks for runs at larger volumes.
"""
import argparse
import collections
import dataclasses
import importlib
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

TIERS = ('quick', 'standard', 'full', 'nightly')
# Limits for a whole entry. They only end a runner that hangs: each test has its own limit.
ENTRY_SECONDS = {'quick': 900, 'standard': 1800, 'full': 1800, 'nightly': 4 * 3600,
                 'soak': 4 * 3600}
SECONDS_PER_TEST = 5  # assumed where nothing else is known
# A group that imports one of these starts when the release is built, so that it wastes no slot.
RELEASE_HELPERS = {'releases', 'released', 'build_release', 'start_released'}


@dataclasses.dataclass
class Test:
    function: Callable
    tier: str | None = None  # None: the default of its group
    timeout: float = 150  # seconds; tests/package limits each command instead
    needs_fuse: bool = True  # False: the test itself checks what it needs
    programs: Sequence[str] = ()  # it is skipped without them

    @property
    def name(self):
        return self.function.__name__


@dataclasses.dataclass
class Group:
    tier: str = 'full'  # of the tests that name none
    labels: Sequence[str] = ()  # sanitizer builds; docs/CONTRIBUTING.md lists them
    long: bool | Sequence[str] = False  # all tests, or the named ones, also run at large volume
    serial: bool = False  # it affects the whole machine, so nothing runs beside it
    serial_if_soak: bool = False
    release: bool = False  # `tools/test.sh release` runs its long entry
    seconds: int = 0  # about how long it takes, until tests/schedule/costs.txt has a measurement
    steps: bool = False  # each test needs those before it
    includes: Sequence = ()  # modules whose tests follow its own
    properties: dict = dataclasses.field(default_factory=dict)  # further ones for CTest


_tests = collections.defaultdict(list)  # by the name of their module
_groups = collections.defaultdict(Group)
_long = _soak = False


def test(function=None, **fields):
    """Marks a test, as @test or with fields of Test, such as @test(tier='nightly')."""
    def mark(f):
        if any(other.name == f.__name__ for other in _tests[f.__module__]):
            raise ValueError(f'{f.__module__} has two tests named {f.__name__}')
        _tests[f.__module__].append(Test(f, **fields))
        return f
    return mark(function) if function else mark


def test_release(module_name, version, check, **fields):
    """Adds the test CHECK_VERSION, which calls check(context, version). It may be a partial."""
    def function(context):
        check(context, version)
    function.__module__ = module_name
    function.__name__ = getattr(check, 'func', check).__name__ + '_' + version.replace('.', '_')
    test(function, **fields)


def group_options(module_name, **fields):
    """Sets fields of Group. Call it as group_options(__name__, ...)."""
    _groups[module_name] = Group(**fields)


def volume(small, large, soak=None):
    """`large` under --long, else `small`. --soak is like --long, but takes `soak` if it is given.
    Use it for amounts, never to leave out a scenario."""
    if _soak and soak is not None:
        return soak
    return large if _long else small


def tests_of(module):
    group = _groups[module.__name__]
    found = [dataclasses.replace(t, tier=t.tier or group.tier)
             for part in (module, *group.includes) for t in _tests[part.__name__]]
    if not found:
        sys.exit(f'{module.__file__} has no tests; mark them with @test')
    if hasattr(module, 'TESTS'):
        sys.exit(f'{module.__file__} has a list TESTS, which nothing runs; use @test')
    for t in found:
        if t.tier not in TIERS:
            sys.exit(f'{module.__file__}: {t.name} has the unknown tier {t.tier!r}')
    return found


def entries_of(module, common_labels):
    """Yields the suffix of each entry's name, its arguments and its CTest properties."""
    group = _groups[module.__name__]
    schedule = {'COST': group.seconds or SECONDS_PER_TEST * len(tests_of(module))}
    if RELEASE_HELPERS & vars(module).keys():
        schedule['DEPENDS'] = 'lib.releases'

    def properties(tier, labels, serial):
        return {'LABELS': ';'.join((tier, *labels, *common_labels)), 'TIMEOUT': ENTRY_SECONDS[tier],
                'REQUIRED_FILES': module.__file__,  # for tests/schedule/changed.py
                'SKIP_RETURN_CODE': 77, 'RUN_SERIAL': serial, **schedule, **group.properties}

    first, *further = sorted({t.tier for t in tests_of(module)}, key=TIERS.index)
    yield '', ['--tier', first], properties(first, group.labels, group.serial)
    for tier in further:
        if tier != 'nightly' or group.long is not True:  # otherwise the long entry runs them
            yield '_' + tier, ['--tier', tier], properties(tier, (), group.serial)
    if group.long:
        only = [] if group.long is True else ['--only=' + name for name in group.long]
        labels = ['release'] if group.release else []
        yield '_long', ['--long', *only], properties('nightly', labels, group.serial)
        yield '_soak', ['--soak', *only], properties('soak', (),
                                                     group.serial or group.serial_if_soak)


def print_entries(modules, binaries, labels):
    def call(command, *words):
        print('%s(%s)' % (command, ' '.join(f'[==[{word}]==]' for word in words)))

    runner = Path(sys.argv[0]).resolve()
    for group, module in modules.items():
        for suffix, arguments, properties in entries_of(module, labels):
            name = f'{runner.parent.name}.{group}{suffix}'
            call('add_test', name, sys.executable, runner, '--bin', binaries, group, *arguments)
            call('set_tests_properties', name, 'PROPERTIES',
                 *(word for pair in properties.items() for word in pair))


def argument_parser(description):
    """The arguments that all runners share."""
    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    binaries = os.environ.get('COTERIE_BIN', Path(__file__).resolve().parents[2] / 'build/bin')
    parser.add_argument('groups', nargs='*', metavar='GROUP')
    parser.add_argument('--bin', type=os.path.realpath, default=str(binaries), metavar='DIR',
                        help='the directory of coteried and coterie (default: build/bin)')
    parser.add_argument('--list', action='store_true', help='print group, name and tier of tests')
    parser.add_argument('--only', action='append', default=[], metavar='TEST')
    parser.add_argument('--without', action='append', default=[], metavar='TEST')
    parser.add_argument('--tier', choices=TIERS, help='only the tests of this tier')
    parser.add_argument('--long', action='store_true', help='run at the nightly volume')
    parser.add_argument('--soak', action='store_true', help='run at the largest volume')
    parser.add_argument('--ctest', action='store_true', help=argparse.SUPPRESS)
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    return parser


def groups_in(folder):
    """The name of each group's module, by group. SUBJECT/test_NAME.py is the group SUBJECT.NAME,
    and the runner must put SUBJECT on the path of modules."""
    groups = {}
    for path in sorted(Path(folder).rglob('test_*.py')):
        if path.stem in groups.values():
            sys.exit(f'{folder} has two files named {path.name}; rename one')
        subject = path.parent.relative_to(folder).parts
        groups['.'.join((*subject, path.stem.removeprefix('test_')))] = path.stem
    return groups


def select(options, groups, labels=()):
    """Returns (group, module, tests) for what the options choose. Exits after --list.
    All CTest entries get `labels`."""
    global _long, _soak
    # Before the imports: modules call volume() as they load.
    _long, _soak = options.long or options.soak, options.soak
    # By default, corosync passes its token around 30 times after each message. That is a large part
    # of what the tests of a cluster compute.
    if not _long:
        os.environ.setdefault('COTERIE_IDLE_ROTATIONS', '6')
    for name in options.groups:
        if name not in groups:
            sys.exit(f'unknown group {name}; there are: {" ".join(groups)}')
    if not (options.groups or options.only or options.list or options.ctest):
        sys.exit(f'name a group: {" ".join(groups)}')
    modules = {name: importlib.import_module(groups[name]) for name in options.groups or groups}
    if options.ctest:
        print_entries(modules, options.bin, labels)
        sys.exit(0)

    known = {t.name for module in modules.values() for t in tests_of(module)}
    if unknown := {*options.only, *options.without} - known:
        sys.exit(f'no such test: {" ".join(sorted(unknown))}; see --list')
    wanted = set(options.only or known) - set(options.without)
    chosen = []
    for name, module in modules.items():
        tests = [t for t in tests_of(module) if t.name in wanted and options.tier in (None, t.tier)]
        if tests and _groups[module.__name__].steps:
            every = tests_of(module)
            tests = every[:every.index(tests[-1]) + 1]
        if tests:
            chosen.append((name, module, tests))
    if options.list:
        for name, _, tests in chosen:
            for t in tests:
                print(name, t.name, t.tier)
        sys.exit(0)
    if not chosen:
        sys.exit('these options choose no test; see --list')
    return chosen

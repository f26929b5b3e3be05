"""The named measurements and what must hold for each: bytes and flushes per update at the block device, everything charged.

The short set is for CI; the long one has more updates, more kinds and other filesystems."""
import itertools
from concurrent.futures import ThreadPoolExecutor

import idle_cluster
import named
import real
from measure import KIB, MIB, pattern, updates_for

# size: (random, text), bytes per replaced file, many files, back to back, level filesystem
REPLACE = {128: (1536, 1536), KIB: (3072, 2048), 4 * KIB: (1.8 * 4 * KIB, 4 * KIB), 8 * KIB: (1.5 * 8 * KIB, 0.75 * 8 * KIB),
           64 * KIB: (1.15 * 64 * KIB, 0.45 * 64 * KIB), MIB: (1.15 * MIB, 0.4 * MIB)}
BEYOND_HISTORY = 512 * MIB  # the history keeps the first 256 MiB of old contents where they are
ISOLATED = {'ext4': 17 * KIB, 'xfs': 4 * KIB}  # and 1.1 times the size
XFS_MTIME = 3300  # measured for 1 KiB, against 0.4.0: XFS writes the log's inode every 30 s; larger updates pay no more for it
SAVED_SIZES = (KIB, 4 * KIB, 8 * KIB, 16 * KIB, 32 * KIB)
SAVES_SHORT = (('overwrite', 'random', 8 * KIB), ('replace', 'random', 32 * KIB), ('replace', 'text', 32 * KIB))
PARTS_SHORT = ('create and write', 'write, in extents')


class Case:
    """A measurement and the bounds of its result. waits: it sleeps most of its time, and runs beside the others."""

    def __init__(self, name, function, waits=False, parts=None, least=None, **most):
        self.name, self.function, self.waits, self.parts, self.least, self.most = name, function, waits, parts, least or {}, most

    def faults(self, result):
        found = ['%s: %.2f %s per update, at most %.2f wanted' % (self.name, result[what], what, bound)
                 for what, bound in self.most.items() if result[what] > bound]
        found += ['%s: %.1f %s per update, at least %.1f wanted' % (self.name, result[what], what, bound)
                  for what, bound in self.least.items() if result[what] < bound]
        if self.parts:
            known = sum(result[p] for p in ('log', 'content', 'home', 'journal'))
            if abs(result['bytes'] - known) > self.parts * result['bytes']:
                found.append('%s: log %.1f + content %.1f + home %.1f + journal %.1f = %.1f, the devices counted %.1f' % (
                    self.name, result['log'], result['content'], result['home'], result['journal'], known, result['bytes']))
        return found


def cell_bound(name, spread, synced, level, size):
    """Of a cell of the matrix: its row of the table above, or None."""
    return REPLACE.get(size) if (name, spread, synced, level) == ('replace', 'many', False, 'filesystem') else None


def cell_faults(result):
    bounds = cell_bound(*(result[k] for k in ('pattern', 'spread', 'synced', 'level', 'size')))
    return Case(result['name'], None, bytes=bounds[result['kind'] == 'text']).faults(result) if bounds else []


def replaces(fs, long):
    for size, bounds in REPLACE.items():
        n = updates_for(size, False) if long else min(2000, max(200, 128 * MIB // size))
        for kind, bound in zip(('random', 'text'), bounds):
            # Long enough, large content comes to lie in extents that were in use before.
            least = {'reused': size / 8} if kind == 'random' and size >= 64 * KIB else None
            updates = max(n, BEYOND_HISTORY // size) if least else n
            yield Case('replace %d B %s' % (size, kind), lambda d, size=size, kind=kind, n=updates: pattern(d, 'replace', size, kind=kind, fs=fs, n=n),
                       bytes=bound, least=least)


def real_files(fs, cells):
    for kind, size in cells:
        yield Case('real %s, %d B' % (kind, size), lambda d, kind=kind, size=size: real.replaced_once(d, kind, size, fs),
                   amplification=real.bound(kind, size))


def real_files_with_temp_names(fs, cells):
    """Fewer operations than three per replace show that the setting took effect."""
    for kind, size in cells:
        yield Case('temp_names, %s, %d B' % (kind, size), lambda d, kind=kind, size=size: real.replaced_once(d, kind, size, fs, temp_names=True),
                   amplification=real.bound(kind, size), operations=2.5 * real.FILES)


def real_sweep(fs, pmxcfs=None):
    yield from real_files(fs, itertools.product(real.KINDS, real.SIZES))
    yield from real_files_with_temp_names(fs, real.WORST)
    for size in real.SIZES if pmxcfs else ():
        yield Case('pmxcfs, %d B' % size, lambda d, size=size: real.replaced_once_in_pmxcfs(d, pmxcfs, size, fs))


def one_large_file(fs):
    """100 changes, and so many that the file is written anew several times, with a checkpoint after every 100."""
    for what, kind, n in (('append 2 bytes', 'random', 100), ('edit 100 bytes', 'random', 100), ('edit 100 bytes', 'text', 100),
                          ('edit 100 bytes', 'random', 1100)):
        yield Case('%d x %s, one file of %s' % (n, what, kind),
                   lambda d, what=what, kind=kind, n=n: named.on_large_file(d, what, fs=fs, kind=kind, n=n, files=1, checkpoint_every=100),
                   bytes=6 * KIB)


def large_files(fs, long):
    n = 1000 if long else 500
    for what, bound in (('touch', 4), ('chmod', 4), ('mv', 4), ('append 2 bytes', 6), ('edit 100 bytes', 6)):
        for kind in ('random', 'text') if what.startswith('edit') else ('random',):
            yield Case('%s, 1 MiB file of %s' % (what, kind), lambda d, what=what, kind=kind: named.on_large_file(d, what, fs=fs, kind=kind, n=n),
                       bytes=bound * KIB)


def at_level_file(fs, long):
    n = 1000 if long else 500
    # These updates come back to back. ext4's timer would add 12 KiB for every 5 s that a busy machine delays them.
    how = {'level': 'file', 'fs': fs, 'n': n, 'mount_options': 'commit=600' if fs == 'ext4' else ''}
    yield Case('level file, replace 128 B', lambda d: pattern(d, 'replace', 128, **how), bytes=2.3 * KIB, flushes=3.05)
    # The final checkpoint varies by two journal commits, which is more than 500 of these updates can absorb.
    yield Case('level file, overwrite 128 B', lambda d: pattern(d, 'overwrite', 128, **how | {'n': 1000}),
               bytes=(1.12 if fs == 'ext4' else 1.2) * KIB, flushes=1.05)
    if long:
        yield Case('level file, replace 64 KiB', lambda d: pattern(d, 'replace', 64 * KIB, level='file', fs=fs, n=n))


def synced_saves(fs, long):
    """One flush each, and the share of checkpoints. The content goes to the log, and again to the content file or the history."""
    cells = itertools.product(('overwrite', 'replace'), ('random', 'text'), SAVED_SIZES)
    for how, kind, size in cells if long else SAVES_SHORT:
        stored = size if kind == 'random' else 0.3 * size
        yield Case('synced %s, %s, %d B' % (how, kind, size), lambda d, cell=(how, size, kind): named.synced_saves(d, *cell, fs),
                   bytes=2.05 * stored + 5.5 * KIB, flushes=1.1, least={'flushes': 1})


def waiting(fs, long):
    for on in (fs,) if long else ISOLATED:
        for size in (KIB, 64 * KIB, MIB) if long else (KIB, 64 * KIB):
            most = {'bytes': ISOLATED[on] + 1.1 * size + (XFS_MTIME if (on, size) == ('xfs', KIB) else 0)} if on in ISOLATED else {}
            yield Case('isolated update of %d B, %s' % (size, on), lambda d, on=on, size=size: named.isolated(d, on, size, n=named.MANY_ISOLATED if long else 15),
                       waits=True, **most)
    if fs == 'ext4':
        # The short set runs faster, still with a barrier per update.
        pause, faster = (6, []) if long else (0.8, ['--commit-interval=500ms'])
        yield Case('heartbeat, lazytime', lambda d: named.heartbeat(d, 100, pause, mount_options='lazytime', options=faster),
                   waits=True, bytes=4.5 * KIB)
    if fs == 'ext4' and long:
        for name, options, most in (('defaults', {}, ISOLATED[fs]), ('level none', {'level': 'none'}, 6.5 * KIB),
                                    ('60 s', {'options': ['--commit-interval=60s']}, 8.5 * KIB),
                                    ('60 s, lazytime', {'options': ['--commit-interval=60s'], 'mount_options': 'lazytime'}, 2.5 * KIB)):
            yield Case('heartbeat, ' + name, lambda d, options=options: named.heartbeat(d, 100, 6, warm=3, **options), waits=True, bytes=most)
    # XFS brings its own log to rest for some time after the last change.
    yield Case('idle', lambda d: named.idle(d, fs=fs, seconds=60), waits=True, log=0, content=0, home=0, **({'bytes': 0} if fs == 'ext4' else {}))


def cases(fs='ext4', long=False, pmxcfs=None):
    yield from replaces(fs, long)
    yield from real_files(fs, real.WORST)
    yield from real_files_with_temp_names(fs, (('random', 1024), ('random', 4097)))
    yield Case('one hot file of 64 KiB', lambda d: pattern(d, 'replace', 64 * KIB, spread='hot', fs=fs, n=4000 if long else 2000),
               bytes=1.15 * 64 * KIB, least={'reused': 8 * KIB})
    yield from synced_saves(fs, long)
    yield from at_level_file(fs, long)
    yield Case('dd', lambda d: named.dd(d, fs, n=200 if long else 20), bytes=2.2 * 512000)
    yield Case('identical rewrites', lambda d: named.identical_rewrites(d, fs), bytes=200)
    yield Case('10,000 creates', lambda d: named.creates(d, fs), bytes=1.2 * KIB)
    yield from large_files(fs, long)
    yield from one_large_file(fs)
    if fs == 'ext4':
        yield Case('idle day, lazy_paths', lambda d: idle_cluster.day(d, 40 if long else 5, pmxcfs), percent_of_pmxcfs=100 / 25)
        for kind in named.KINDS if long else PARTS_SHORT:
            yield Case('parts: ' + kind, lambda d, kind=kind: named.parts(d, kind), parts=0.02)
        yield Case('parts, level file: create and write', lambda d: named.parts(d, 'create and write', level='file'), parts=0.02)
    yield from waiting(fs, long)


def run_all(directory, say, all_cases, only=()):
    """[(case, result or None, faults)]; say(entry) is told about each as it ends."""
    chosen = [c for c in all_cases if not only or c.name in only]
    outcome = []

    def one(case):
        try:
            result = case.function('%s/%s' % (directory, ''.join(c if c.isalnum() else '-' for c in case.name)))
            result['name'] = case.name
            return case, result, case.faults(result)
        except Exception as e:
            return case, None, ['%s: %s: %s' % (case.name, type(e).__name__, e)]

    with ThreadPoolExecutor(16) as pool:
        waits = [pool.submit(one, c) for c in chosen if c.waits]
        for case in chosen:
            if not case.waits:
                outcome.append(one(case))
                say(outcome[-1])
        for future in waits:
            outcome.append(future.result())
            say(outcome[-1])
    return outcome

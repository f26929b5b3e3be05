"""What must hold for the open files of keeper.py. Run as a program, it tests these checks.

A session is one open file: its `id`, its `file`, and its `calls`, each [write, fsync or close,
the line written, '' or the error]. One that appends under a lock also has the times at which it
`asked` for the lock and was `granted` it. Any other truncates a file with old_content(), and
repeats a line that it could not write."""
import itertools

LOCKS, NODES = ('flock', 'fcntl'), '123'


def old_content(session_id):
    return 'old content of %s\n' % session_id * 40


def lost_write_faults(session, lines):
    """After a write that succeeded and is not in the file, nothing may land or be confirmed."""
    lost, told = None, False
    confirming = ('fsync',) if session.get('early') else ('fsync', 'close')
    for what, line, error in session['calls']:
        if lost is None:
            lost = line if what == 'write' and not error and line not in lines else None
        elif what == 'write' and line in lines:
            yield 'landed after a lost write: %r after %r' % (line, lost)
        elif not error and (told or what in confirming):
            yield '%s succeeded after a lost write: %r' % (what, lost)
        if session.get('early'):  # its node learns of a loss only when it rejoins
            continue
        told = told or (lost is not None and bool(error) and (what != 'write' or error == 'EIO'))


def mixture_faults(session, content):
    new = ''.join(dict.fromkeys(line for _, line, _ in session['calls']))
    if content != old_content(session['id']) and not new.startswith(content):
        yield 'a mixture: %r' % content[:200]


def lock_faults(sessions, lines):
    """Holders follow each other in the file as they did in time."""
    by_id = {s['id']: s for s in sessions}
    holders = [name for name, _ in itertools.groupby(line.split(' ')[0] for line in lines)]
    seen, latest = set(), None
    for name in holders:
        if name not in by_id:
            yield name, 'a line that nobody wrote'
            continue
        if name in seen or (latest and by_id[name]['granted'] < latest['asked']):
            yield name, 'wrote after a later holder of the lock, %s' % latest['id']
        seen.add(name)
        latest = max(latest or by_id[name], by_id[name], key=lambda s: s['asked'])
    if len(set(lines)) != len(lines):
        yield holders[0], 'a line of its file was written twice'


def faults(sessions, read):
    """[(session id, fault)]; read(file) gives the content after all faults have ended."""
    found = []
    for file, group in itertools.groupby(sorted(sessions, key=lambda s: s['file']),
                                         lambda s: s['file']):
        group, content = list(group), read(file)
        lines = content.splitlines(keepends=True)
        for s in group:
            found += [(s['id'], fault) for fault in lost_write_faults(s, set(lines))]
        if 'asked' in group[0]:
            found += lock_faults(group, lines)
        else:
            found += [(group[0]['id'], fault) for fault in mixture_faults(group[0], content)]
    return found


def self_test():
    def session(name, calls, **more):
        return {'id': name, 'file': 'f', **more,
                'calls': [[what, '%s %d\n' % (name, i) if what == 'write' else '', error]
                          for i, (what, error) in enumerate(calls)]}
    write, fsync, close = ('write', ''), ('fsync', ''), ('close', '')
    failed = [('write', 'EIO'), ('fsync', 'EIO'), ('close', 'EIO')]
    holders = [session('a', [write, write, failed[2]], asked=1, granted=2),
               session('b', [write, close], asked=3, granted=4)]
    old = old_content('a')
    for sessions, content, wanted in (
            (holders, 'a 0\na 1\nb 0\n', None),
            (holders, 'a 0\nb 0\n', None),
            (holders, 'a 0\nb 0\na 1\n', 'after a later holder'),
            (holders, 'b 0\na 0\na 1\n', 'after a later holder'),
            (holders, 'a 0\na 0\nb 0\n', 'twice'),
            (holders, 'a 0\na 1\n', 'close succeeded'),
            (holders, 'a 0\nb 0\nc 0\n', 'nobody wrote'),
            ([session('a', [write, write, close])], 'a 0\na 1\n', None),
            ([session('a', [write, write, close])], 'a 0\n', 'close succeeded'),
            ([session('a', [write, write, *failed])], old, None),
            ([session('a', [write, write, *failed])], 'a 0\n', None),
            ([session('a', [write, write, *failed])], old[:4] + 'a 1\n' + old[8:], 'mixture'),
            ([session('a', [write, write, *failed])], 'a 1\n', 'landed after'),
            ([session('a', [write, fsync, failed[2]])], old, 'fsync succeeded'),
            ([session('a', [write, failed[1], write, failed[2]])], old, 'write succeeded')):
        found = faults(sessions, lambda _: content)
        assert any(wanted in f for _, f in found) if wanted else not found, (content, found)


if __name__ == '__main__':
    self_test()

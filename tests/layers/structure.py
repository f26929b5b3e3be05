#!/usr/bin/env python3
"""structure.py SRC: the folders of cli, admin and the history include each other in one direction,
threads, child processes and /proc/PID are each handled in one place, and no two files define the
same struct tag. Planted offences must be found."""
import posixpath
import re
import sys
from collections.abc import Iterator
from pathlib import Path

Sources = dict[str, str]  # path below src -> text

# A folder may include those before it. '' is the layer's own directory.
ORDER = {
    'admin': ['common', 'cluster', 'feed', 'history', 'images', 'leases', 'scrub', 'settings',
              'report', ''],
    'cli': ['options', 'common', 'txn', 'exposure', 'plan', 'extract', 'history', 'conflicts',
            'archive', 'pmxcfs', 'check', 'cluster', 'service', 'runner', 'adopt', 'write',
            'repo', 'measure', 'observe', 'control', 'locks', 'rule', 'doctor', 'help', ''],
}
# A public header counts for the folder of the source with its name, except for these.
HOMES = {'cli/cli.h': 'common', 'cli/commands.h': 'common',
         'admin/include/admin/history.h': 'history'}

# Likewise within a folder, whose own directory holds what its subfolders share.
SUBFOLDERS = {
    'cli/history': ['', 'list', 'revert', 'undo'],
    'store/history': ['', 'prune', 'repair', 'record', 'read'],
}
# These put the parts together, so they may include all subfolders.
WIRING = ['store/history/history_open.c']

# What to look for, the module that does it, and the files that are exempt.
PLUMBING = [
    (r'\b(pthread_create|thrd_create|g_thread_(try_|pool_)?new)\s*\(', 'base/thread.c', []),
    (r'\b(v?fork|_Fork|clone3?|posix_spawnp?|g_spawn_\w+|popen|system)\(', 'base/child.c',
     # These processes outlive their parent.
     ['daemon/launch.c', 'fuse/interim.c', 'guardian/guardian.c']),
    (r'"(/proc/[^\n,]*|%[sd])/(stat|status|comm)"', 'base/proc.c', []),
]

PLANTED = [
    ('cli/txn/x.c', '#include "service/view.h"', 'may not include'),
    ('cli/common/x.h', '# include <conflicts/item.h>', 'may not include'),
    ('cli/cli.h', '#include "plan/plan.h"', 'may not include'),
    ('admin/scrub/x.c', '#include "report/report_locks.h"', 'may not include'),
    ('admin/include/admin/scrubber.h', '#include "admin/report.h"', 'may not include'),
    ('cli/new/x.c', '', 'ORDER'),
    ('cli/history/x.h', '#include "list/recent.h"', 'may not include'),
    ('cli/history/list/x.c', '#include "history/revert/parts.h"', 'may not include'),
    ('cli/history/revert/x.c', '#include "../undo/menu.h"', 'may not include'),
    ('store/history/x.h', '#include "history/prune/history_thin.h"', 'may not include'),
    ('store/history/prune/x.c', '#include "history/read/history_read.h"', 'may not include'),
    ('store/history/new/x.c', '', 'SUBFOLDERS'),
    ('fs/x.c', 'pthread_create(&t, NULL, run, NULL);', 'base/thread.c'),
    ('fs/x.c', 'pid = fork();', 'base/child.c'),
    ('fs/x.c', 'g_spawn_sync(NULL);', 'base/child.c'),
    ('fs/x.c', 'f("/proc/%" PRId32 "/status", pid);', 'base/proc.c'),
    ('daemon/bin/x.c', 'int main(void) {}', 'child_init'),
]

# Two files that define the same tag.
PLANTED_TAGS = [
    {'fs/x.c': 'struct search {\n};', 'cli/y.c': 'struct search {\n};'},
    {'fs/x.h': 'struct x {\n        struct step {\n};', 'cli/y.c': 'static union step {\n} y;'},
]


def folder_of(sources: Sources, path: str) -> str:
    layer, *folders, name = path.split('/')
    if path in HOMES:
        return HOMES[path]
    if folders[:1] == ['include']:
        return next((folder for folder in ORDER[layer]
                     if posixpath.join(layer, folder, name[:-1] + 'c') in sources), 'include')
    return folders[0] if folders else ''


def includes(sources: Sources, path: str, code: str) -> Iterator[tuple[str, str]]:
    """Each included header of the same layer: as it is written, and its path."""
    layer = path.split('/')[0]
    for header in re.findall(r'^\s*#\s*include\s*["<](.*?)[">]', code, re.M):
        places = (posixpath.normpath(f'{d}/{header}')
                  for d in (posixpath.dirname(path), layer, f'{layer}/include'))
        if found := next((place for place in places if place in sources), None):
            yield header, found


def wrong_includes(sources: Sources, path: str, code: str) -> Iterator[str]:
    layer = path.split('/')[0]
    order, own = ORDER[layer], folder_of(sources, path)
    if own not in order:
        yield 'it needs a place in ORDER or HOMES of tests/layers/structure.py'
        return
    for header, found in includes(sources, path, code):
        if folder_of(sources, found) in order[order.index(own) + 1:]:
            yield f'{layer}/{own} may not include {header}'


def subfolder_of(folder: str, path: str) -> str:
    return posixpath.dirname(path.removeprefix(f'{folder}/'))


def wrong_subfolder_includes(sources: Sources, folder: str, path: str, code: str) -> Iterator[str]:
    order, own = SUBFOLDERS[folder], subfolder_of(folder, path)
    if own not in order:
        yield 'it needs a place in SUBFOLDERS of tests/layers/structure.py'
        return
    later = order[order.index(own) + 1:]
    for header, found in includes(sources, path, code):
        if found.startswith(f'{folder}/') and subfolder_of(folder, found) in later:
            yield f'{posixpath.dirname(path)} may not include {header}'


def without_comments(text: str) -> str:
    return re.sub(r'("(?:\\.|[^"\\\n])*")|/\*.*?\*/', lambda m: m[1] or '', text, flags=re.S)


def offences(sources: Sources, path: str, text: str) -> Iterator[str]:
    code = without_comments(text)
    if path.split('/')[0] in ORDER:
        yield from wrong_includes(sources, path, code)
    for folder in SUBFOLDERS:
        if path.startswith(f'{folder}/') and path not in WIRING:
            yield from wrong_subfolder_includes(sources, folder, path, code)
    for pattern, module, exempt in PLUMBING:
        if path not in (module, *exempt) and (match := re.search(pattern, code)):
            yield f'{match[0]}: use {module}'
    if 'int main(' in code and not re.search(r'(child_init|daemon_program|launcher_main)\(', code):
        yield 'a program must call child_init()'


def repeated_tags(sources: Sources) -> Iterator[str]:
    first: dict[str, str] = {}  # tag -> path
    for path, text in sources.items():
        for tag in re.findall(r'\b(?:struct|union)\s+(\w+)\s*\{', without_comments(text)):
            if first.setdefault(tag, path) != path:
                yield f"{path}: {first[tag]} also defines the tag {tag}; add the module's prefix"


def main() -> int:
    src = Path(sys.argv[1])
    sources = {str(p.relative_to(src)): p.read_text('utf-8') for p in sorted(src.rglob('*.[ch]'))}
    bad = [f'{path}: {offence}' for path, text in sources.items()
           for offence in offences(sources, path, text)]
    bad += [f'not found in {path}: {text}' for path, text, expected in PLANTED
            if not any(expected in offence for offence in offences(sources, path, text))]
    exempt = (src.resolve().parent / 'tools/lint-exempt.txt').read_text('utf-8').splitlines()
    bad += repeated_tags({p: text for p, text in sources.items() if f'src/{p}' not in exempt})
    bad += [f'not found: {planted}' for planted in PLANTED_TAGS if not any(repeated_tags(planted))]
    for line in bad:
        print(line)
    return 1 if bad else 0


if __name__ == '__main__':
    sys.exit(main())

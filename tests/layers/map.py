#!/usr/bin/env python3
"""map.py SOURCE_DIR: the code map of docs/ARCHITECTURE.md names every folder of src, tests and bench, and no file or folder that is not there;
its tables of threads, and the functions of a write, agree with the source; and these checks can fail."""
import glob
import os
import re
import subprocess
import sys
from pathlib import Path

NAME = re.compile(r'`([\w./*-]+)`')
FILE = re.compile(r'\.(c|h|md|py|cmake)$')
THREAD_START = re.compile(
    r'\b(?:thread_start\(|work_queue_new\(|thread_loop_start\([^,]+,)\s*([^,]+),')
THREAD_ROW = re.compile(r'^\| `?([\w-]+)[^|]*\| `(src/[\w/]+\.c)` \|', re.M)


def missing(source, text):
    """Names in text that nothing answers to. A bare file name is in the folder of the one before it in its line."""
    bad = []
    for line in text.splitlines():
        folder = ''
        for name in NAME.findall(line):
            rooted = name.split('/')[0] in ('src', 'tests', 'bench', 'docs', 'systemd', 'cmake', 'tools')
            if rooted and '/' in name:
                folder = os.path.dirname(name)
            elif FILE.search(name) and '/' not in name:
                name = os.path.join(folder or 'docs', name)
            else:
                continue
            if not glob.glob(os.path.join(source, name)):
                bad.append(name)
    return bad


def unnamed(source, text):
    """Folders with files of the project that text does not name."""
    files = subprocess.run(['find', 'src', 'tests', 'bench', '-mindepth', '2', '-maxdepth', '2', '-type', 'f', '-not', '-path', '*/.*'],
                           cwd=source, capture_output=True, text=True, check=True).stdout.split()
    files += glob.glob('src/*/*/*.c', root_dir=source)
    folders = {os.path.dirname(f) for f in files if '__pycache__' not in f}
    return sorted(f for f in folders if not re.search(r'`%s[`/]' % re.escape(f), text))


def started_threads(source):
    """(name, file) of each thread. src/base only starts threads on behalf of its callers."""
    files = {name: Path(source, name).read_text(encoding='utf-8')
             for name in glob.glob('src/**/*.[ch]', root_dir=source, recursive=True)
             if not name.startswith('src/base/')}
    macros = dict(re.findall(r'#define (\w+) +"(.*)"', ''.join(files.values())), NULL='unnamed')
    return {(macros.get(name, name.strip('"')), file)
            for file, code in files.items() for name in THREAD_START.findall(code)}


def wrong_threads(started, text):
    section = text.partition('\n## Threads\n')[2].partition('\n## ')[0]
    listed = set(THREAD_ROW.findall(section))
    return (['thread not listed: %s of %s' % thread for thread in sorted(started - listed)]
            + ['no such thread: %s of %s' % thread for thread in sorted(listed - started)])


def unknown_functions(source, text):
    """Names in the tables of the sections "Life of ..." that the source does not have."""
    section = ''.join(part for part in text.split('\n## ') if part.startswith('Life of '))
    rows = ''.join(line for line in section.splitlines() if line.startswith('|'))
    code = ''.join(Path(name).read_text(encoding='utf-8')
                   for name in glob.glob(os.path.join(source, 'src/**/*.[ch]'), recursive=True))
    return sorted(set(re.findall(r'`(\w+)`', rows)) - set(re.findall(r'\w+', code)))


def main():
    source = sys.argv[1]
    with open(os.path.join(source, 'docs/ARCHITECTURE.md'), encoding='utf-8') as f:
        text = f.read()
    bad = ['not there: ' + name for name in missing(source, text)] + ['not named: ' + name for name in unnamed(source, text)]
    if missing(source, '`src/core/*.c`, `nowhere.c`') != ['src/core/nowhere.c'] or not {'src/core', 'src/fs/virtual'} <= set(unnamed(source, '')):
        bad.append('this check cannot fail')
    started = started_threads(source)
    bad += wrong_threads(started, text)
    if len(wrong_threads(started, text.replace('| `store` |', '| `other` |'))) < 2:
        bad.append('the check of threads cannot fail')
    bad += ['no such function: ' + name for name in unknown_functions(source, text)]
    if unknown_functions(source, text.replace('`flight_done`', '`flight_gone`')) != ['flight_gone']:
        bad.append('the check of functions cannot fail')
    print('\n'.join(bad), end='\n' if bad else '')
    return 1 if bad else 0


if __name__ == '__main__':
    sys.exit(main())

#!/usr/bin/env python3
"""map.py SOURCE_DIR: the code map of docs/ARCHITECTURE.md names every folder of src, tests and bench, and no file or folder that is not there;
and this check can fail."""
import glob
import os
import re
import subprocess
import sys

NAME = re.compile(r'`([\w./*-]+)`')
FILE = re.compile(r'\.(c|h|md|py|cmake)$')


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


def main():
    source = sys.argv[1]
    with open(os.path.join(source, 'docs/ARCHITECTURE.md'), encoding='utf-8') as f:
        text = f.read()
    bad = ['not there: ' + name for name in missing(source, text)] + ['not named: ' + name for name in unnamed(source, text)]
    if missing(source, '`src/core/*.c`, `nowhere.c`') != ['src/core/nowhere.c'] or not {'src/core', 'src/fs/virtual'} <= set(unnamed(source, '')):
        bad.append('this check cannot fail')
    print('\n'.join(bad), end='\n' if bad else '')
    return 1 if bad else 0


if __name__ == '__main__':
    sys.exit(main())

#!/usr/bin/env python3
"""Looks at a directory in which another node makes changes, until its standard input ends, and prints what it saw that cannot be: a JSON list of
[looks, [what was wrong...]]. What may be there and how is in the names:
 stay*      is always there, with the content "stay" and 2 links
 linked     is always there, with 2 or 3 links
 swap       is always there, with 100 or 300 bytes, all alike
 dir        a directory that is always there, with "inner" and "held" in it
usage: beholder.py DIRECTORY
"""
import json
import os
import select
import stat
import sys
import time


def content(path):
    with open(path, 'rb') as f:
        return f.read()


def look(d, wrong):
    names = set(os.listdir(d))
    for name in ('stay0', 'stay1', 'stay2', 'linked', 'swap', 'dir'):
        if name not in names:
            wrong.append('%s is missing in the listing' % name)
    for i in range(3):
        st = os.stat('%s/stay%d' % (d, i))
        if (st.st_nlink, st.st_size, stat.S_IFMT(st.st_mode)) != (2, 4, stat.S_IFREG):
            wrong.append('stay%d: %s' % (i, st))
        if content('%s/stay%d' % (d, i)) != b'stay':
            wrong.append('stay%d has another content' % i)
    if os.stat(d + '/linked').st_nlink not in (2, 3):
        wrong.append('linked: %s' % (os.stat(d + '/linked'),))
    swap = content(d + '/swap')
    if len(swap) not in (100, 300) or len(set(swap)) != 1:
        wrong.append('swap: %d bytes, %s' % (len(swap), sorted(set(swap))))
    if os.stat(d + '/swap').st_size not in (100, 300):
        wrong.append('swap: %s' % (os.stat(d + '/swap'),))
    if os.listdir(d + '/dir') != ['inner', 'held']:
        wrong.append('dir: %s' % os.listdir(d + '/dir'))
    for entry in os.scandir(d):  # what comes and goes is what it is, or gone
        try:
            st = entry.stat(follow_symlinks=False)
        except FileNotFoundError:
            continue
        if entry.is_dir(follow_symlinks=False) != stat.S_ISDIR(st.st_mode) or st.st_ino > 1 << 40:
            wrong.append('%s: %s' % (entry.name, st))


def main():
    looks, wrong = 0, []
    print('ready', flush=True)
    while not select.select([0], [], [], 0)[0] and len(wrong) < 20:
        try:
            look(sys.argv[1], wrong)
        except OSError as e:
            wrong.append(str(e))
        looks += 1
        time.sleep(0.002)  # so that others have a turn
    print(json.dumps([looks, wrong]))


main()

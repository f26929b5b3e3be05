"""light_work.py MOUNT NODE: replaces a file under a lock, until its standard input ends.

At the end, it prints how often that has succeeded.
"""
import contextlib
import fcntl
import select
import sys
from pathlib import Path

PAUSE_SECONDS = 0.1


def main():
    mount, node = Path(sys.argv[1]), sys.argv[2]
    saves = 0
    while not select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
        with contextlib.suppress(OSError), open(mount / f'lock{saves % 4}', 'a') as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            (mount / f'new{node}').write_text(f'{saves}\n')
            (mount / f'new{node}').rename(mount / f'state{node}')
            saves += 1
    print(saves)


if __name__ == '__main__':
    main()

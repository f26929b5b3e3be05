"""Interrupts a revert between two steps; see tests/cli/versions/dieatstep.c."""
import os
import subprocess

from daemon import BIN, preloading


def interrupted(d, at, steps):
    """Runs a revert that is killed as it begins step `steps` + 1. False: it needed no more."""
    done = subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, 'revert', d.mnt, '--to', at,
                           '--yes'],
                          env={**os.environ, **preloading('libdieatstep.so'),
                               'DIE_AFTER_STEPS': str(steps)},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode in (0, -9), done
    return done.returncode != 0

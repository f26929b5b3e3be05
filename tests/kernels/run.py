#!/usr/bin/env python3
"""Runs the tests that need the guest of boot.sh. zfs.sh calls it there."""
import os
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.dont_write_bytecode = True
sys.path[:0] = [str(TESTS / 'lib'), str(TESTS / 'mount')]
os.environ['PYTHONPATH'] = str(TESTS / 'lib')

import harness  # noqa: E402

sys.exit(harness.main(TESTS / 'kernels'))

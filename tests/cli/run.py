#!/usr/bin/env python3
"""Runs groups of tests of the commands: tests/cli/run.py [--bin build/bin] GROUP...   See --help and tests/lib/harness.py."""
import os
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path[:0] = [*(str(path) for path in sorted(HERE.iterdir()) if path.is_dir()), str(HERE.parent / 'lib')]
os.environ['PYTHONPATH'] = str(HERE.parent / 'lib')

import harness  # noqa: E402

sys.exit(harness.main(HERE))

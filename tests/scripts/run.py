#!/usr/bin/env python3
"""Compares users' scripts with the last release: tests/scripts/run.py GROUP...   See --help."""
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / 'lib'))

import harness  # noqa: E402

sys.exit(harness.main(HERE))

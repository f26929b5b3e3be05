"""The tests of calls_when_behind.py, without direct_port."""
import calls_when_behind
from harness import group_options

group_options(__name__, seconds=25, includes=[calls_when_behind])

OPTIONS = calls_when_behind.OPTIONS
TOKEN_MS = calls_when_behind.TOKEN_MS

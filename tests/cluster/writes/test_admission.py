"""The tests of admission.py, without direct_port."""
import admission
from harness import group_options

group_options(__name__, seconds=60, includes=[admission])

TOKEN_MS = admission.TOKEN_MS

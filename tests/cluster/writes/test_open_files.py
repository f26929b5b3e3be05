"""Files that stay open on one node while the others use them. The cases share one cluster."""
import mapping_cases
import redirect_cases
from harness import group_options

group_options(__name__, seconds=90, includes=[redirect_cases, mapping_cases],
              long=['sqlite_wal_races_lose_nothing'])

# Long enough for an emulated machine. The test that waits for a partition has its own.
TOKEN_MS = 20000
OPTIONS = ['--ack-timeout=60s', '--stall-timeout=180s', '--gather-time=200ms']

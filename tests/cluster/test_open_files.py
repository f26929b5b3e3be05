"""Files that stay open on one node while the others use them. The cases share one cluster."""
import os

import mapping_cases
import redirect_cases

# Only the long run waits for a partition. The others must also pass on an emulated machine.
TOKEN_MS = 3000 if os.environ.get('COTERIE_LONG') else 20000
OPTIONS = ['--ack-timeout=60s', '--stall-timeout=180s', '--gather-time=200ms']
TESTS = redirect_cases.TESTS + mapping_cases.TESTS

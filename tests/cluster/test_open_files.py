"""Files that stay open on one node while the others use them. The cases share one cluster."""
import mapping_cases
import redirect_cases

OPTIONS = ['--ack-timeout=60s', '--gather-time=200ms']
TESTS = redirect_cases.TESTS + mapping_cases.TESTS

"""The calls on a node that is behind, on a cluster whose datagrams may admit them."""
import calls_when_behind
from direct_port import OPTION, wait_direct
from harness import group_options, test

group_options(__name__, seconds=45, includes=[calls_when_behind])

OPTIONS = [*calls_when_behind.OPTIONS, OPTION]
TOKEN_MS = calls_when_behind.TOKEN_MS


@test
def all_paths_are_direct(c):
    wait_direct(c)

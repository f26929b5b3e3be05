"""Scripts that hold a lock on each machine, and write under it."""
import contextlib
from collections.abc import Iterator

from examples import eventually
from hosts import TREE
from network import Node

HOLDER = '''exec 9>>"$1.lock"
flock 9 && echo holding >/run/holder
until [ -e /run/enough ]; do
    echo line >>"$1" && [ ! -e /run/slowly ] || sleep 0.2
done 2>/dev/null
if touch "$1.done"; then echo ended well; else echo ended fenced; fi >/run/holder
'''


@contextlib.contextmanager
def holders_go_on(nodes: list[Node]) -> Iterator[None]:
    """After the block, every holder must still be able to write.

    Their writes wait long for the quorum, so that a slow machine does not lose them."""
    for node in nodes:
        node.write('root/holder.sh', HOLDER)
        node.run(f'''coterie set read_only_grace=300s; coterie set stall_timeout=300s
                     rm -f /run/enough /run/slowly; : >/run/holder
                     systemd-run bash /root/holder.sh {TREE}/held-by-{node.name}''')
        eventually(node, 'cat /run/holder', 'holding')
    yield
    for node in nodes:
        node.wait_writable(len(nodes))
    for node in nodes:
        node.run('touch /run/enough')
        eventually(node, 'cat /run/holder', 'ended')
        assert node.run('cat /run/holder') == 'ended well\n', node.name
        node.run('coterie set read_only_grace=5s; coterie set stall_timeout=25s')


def slow_down(*nodes: Node) -> None:
    """Keeps their holders from writing more than a log holds while another node is away.

    That node would have to catch up by difference, which costs it its locks."""
    for node in nodes:
        node.run('touch /run/slowly')

"""`cluster add` and `remove` after a change of the key file, and after an `add` that was killed."""
import tempfile
from collections.abc import Callable
from pathlib import Path

from hosts import TREE
from network import Network, Node
from roots import Tests, group_options, need_programs, run, test
from setup_cluster import CONF

group_options(__name__, tier='full', steps=True, seconds=30)

KEY = '/etc/corosync/keys/second'
# The command's only fchmod comes between installing a file and publishing it.
KILLED_ADD = ('! strace -o /dev/null -e trace=fchmod -e inject=fchmod:signal=KILL:when=1 '
              'coterie cluster add two.example.org')


@test
def the_file_that_create_wrote_is_in_force(one: Node, _: Node) -> None:
    one.run('coterie cluster create example')
    assert 'nothing was changed' in one.run(f'coterie cluster conf apply {CONF}')


@test
def a_killed_add_is_completed_with_the_named_key(one: Node, two: Node) -> None:
    one.run(f'mkdir {Path(KEY).parent}; umask 277; head -c 256 /dev/urandom >{KEY}')
    one.run('coterie cluster conf apply ' + one.edit(CONF, r'totem \{',
                                                     'totem {\n    keyfile: ' + KEY))
    one.wait_writable(1)
    one.run(KILLED_ADD)
    assert two.address in one.file(CONF).read_text()
    one.run(f'! cmp {CONF} {TREE}/corosync.conf')
    one.run(KILLED_ADD.replace('when=1', 'when=2'))  # now while it gives the vote
    assert 'quorum_votes: 0' not in two.file(CONF).read_text()
    assert one.status()['cluster']['votes'] == 1
    one.run('coterie cluster add two.example.org')
    assert one.status()['cluster']['votes'] == 2
    assert two.file(KEY).read_bytes() == one.file(KEY).read_bytes()
    two.run(f'coterie sync; cmp {CONF} {TREE}/corosync.conf')


@test
def remove_plans_with_expected_votes(one: Node, two: Node) -> None:
    one.run('coterie cluster conf apply --force ' +
            one.edit(CONF, r'quorum \{', 'quorum {\n    expected_votes: 2'))
    assert 'expected_votes' in one.run('coterie cluster remove two', 1)
    two.run('systemctl is-active coterie')
    one.run('coterie cluster conf apply --force ' + one.edit(CONF, r'.*expected_votes.*\n', ''))


@test
def a_killed_remove_is_completed_with_the_named_key(one: Node, two: Node) -> None:
    one.run(KILLED_ADD.replace('when=1', 'when=3').replace('add two.example.org', 'remove two'))
    assert two.address not in one.file(CONF).read_text() and one.status()['offline']
    one.run('coterie cluster remove two')
    assert not one.status()['offline']
    assert not two.file(KEY).exists() and two.file(KEY + '.removed').exists()


def main(tests: Tests, functions: list[Callable[..., None]], build: Path) -> None:
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'strace')
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', work)
    net = Network(work, build)
    try:
        nodes = net.install('one', 'two')
        nodes[1].run('rm -f /run/nologin')
        all(tests.run(function, *nodes) for function in functions)
    finally:
        net.clear()
        run('umount', '-l', work)
        work.rmdir()

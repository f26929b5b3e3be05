"""Runs the procedures of docs/guide as printed, on machines with systemd and sshd.

A test returns the nodes that its procedure leaves. They must be a whole and writable cluster,
before and after all of them reboot. The next test takes that cluster over if it is like a new one.
"""
import inspect
import os
import sys
import tempfile
import time
from pathlib import Path

import manual
import procedures_change
import procedures_recover
import procedures_setup
import registry
import roots
from hosts import TREE
from network import CONF, NAMES, Network, Node, on_all
from roots import group_options

group_options(__name__, tier='nightly', includes=[procedures_setup, procedures_change,
              procedures_recover])


def check_whole(nodes):
    for node in nodes:
        node.wait_writable(len(nodes))
    word = str(time.monotonic_ns())
    for node in nodes:
        node.run('echo %s >%s/from-%s' % (word, TREE, node.name))
    for node in nodes:
        wanted = ' '.join('from-' + other.name for other in nodes)
        assert node.run('cd %s; cat kept %s' % (TREE, wanted)).split() == \
            ['precious'] + [word] * len(nodes)
        status = node.status()
        if status['mode'] == 'standalone':
            continue
        votes = [status['cluster'][key] for key in ('votes', 'votes_expected', 'weak_quorum')]
        assert votes == [len(nodes), len(nodes), ''] and not status['offline'], status
        assert node.file(CONF).read_text() == nodes[0].file(CONF).read_text()


def check_outcome(nodes):
    check_whole(nodes)
    on_all(Node.shut_down, nodes)
    on_all(Node.boot, nodes)
    check_whole(nodes)


class Runner:
    """The name of a test's first parameter says what it begins with: `blank` or `cluster`."""

    def __init__(self, network):
        self.network, self.reusable = network, False
        self.sections = manual.sections()

    def run(self, test):
        wants_cluster = next(iter(inspect.signature(test).parameters)) == 'cluster'
        reuse, self.reusable = self.reusable and wants_cluster, False
        if not reuse:
            self.network.clear()
        try:
            if wants_cluster and not reuse:
                procedures_setup.make_a_cluster(self.network, self.sections['Make a cluster'])
            nodes = test(self.network, *(self.sections[heading] for heading in test.headings))
            check_outcome(nodes)
        except Exception:
            for node in self.network.nodes.values():
                if node.machine:
                    print(node.run('journalctl -n 25 -u coterie -u corosync', None))
            raise
        self.reusable = (not getattr(test, 'spoils', False) and len(self.network.nodes) == 3
                         and [node.name for node in nodes] == list(NAMES[:3]))

    def named(self, test):
        def run():
            self.run(test)
        run.__name__ = test.__name__
        return run

    def every_block_has_run(self):
        left = {heading: section.left for heading, section in self.sections.items()
                if section.left and heading not in procedures_setup.ELSEWHERE}
        assert not left, left


def main(tests, functions, build):
    roots.need_programs('systemctl', 'nsenter', 'pivot_root', 'corosync', 'ip', 'ssh', 'sshd')
    if not os.path.exists('/lib/systemd/systemd') or not os.path.exists('/dev/fuse'):
        raise roots.Skip('needs systemd and /dev/fuse')
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        runner = Runner(Network(Path(work), build))
        try:
            for test in functions:
                tests.run(runner.named(test))
        finally:
            runner.network.clear()
    if len(functions) == len(registry.tests_of(sys.modules[__name__])):
        tests.run(runner.every_block_has_run)

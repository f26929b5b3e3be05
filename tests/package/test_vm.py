"""A member with its own kernel and AppArmor, beside two in namespaces. All three run named.

A release changes two zones in one transaction, and gives both its number as their serial. named's
journal so tells with which release it has started, and whether that was a whole one.
"""
import contextlib
import re
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import servers
import vm_image
from hosts import TREE
from network import FACTOR, Network, Node, on_all
from roots import Tests, group_options, need_programs, packages_of, test
from units import wait
from vm import VirtualNode

group_options(__name__, tier='nightly', steps=True, serial=True, seconds=900,
              properties={'FIXTURES_REQUIRED': 'packages'})

ZONES = ('first', 'second')
PAUSE_SECONDS = 60
# named-checkconf may read this file, but AppArmor's profile keeps named from it.
FORBIDDEN = '/srv/named.conf'
# Prints the checksum of each file after its fsync. Contents repeat, and go to the log or, at the
# largest size, to the content file. Every other file is saved by rename.
WRITER = '''sizes=(300 8000 100000)
for size in "${sizes[@]}"; do head -c $size /dev/urandom >/run/content$size; done
for ((n = 0; ; n++)); do
    [ ! -e /run/enough ] || exec rm /run/enough
    from=/run/content${sizes[n % 3]} to=$1$n
    if ((n % 2)); then
        dd if=$from of=$to bs=1M conv=fsync status=none
    else
        cp $from $to.new && mv $to.new $to && sync "${to%/*}"
    fi && sum=$(md5sum <$from) && echo "${sum%-}$to"
    sleep $2
done'''


class Writer:
    """Writes on a node, and keeps the list of synced files outside it."""

    def __init__(self, site: 'Site', node: Node) -> None:
        self.node, self.list = node, site.work / f'synced{len(site.writers)}'
        node.run(f"cat >/run/writer <<'END'\n{WRITER}\nEND")
        command = ['bash', '/run/writer', f'{TREE}/written/{len(site.writers)}-']
        if node is site.vm:
            command = [*node.machine.ssh, *command, '0']
        else:
            command = ['nsenter', '-t', str(node.machine.pid), '-m', '-p', *command, '1']
        with self.list.open('w') as out:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out,
                                            stderr=subprocess.DEVNULL)
        site.writers.append(self)

    def synced(self) -> list[str]:
        return self.list.read_text().split('\n')[:-1]

    def wait_for_more(self) -> None:
        wanted = len(self.synced()) + 12
        wait(lambda: len(self.synced()) >= wanted, 90 * FACTOR,
             lambda: self.node.run('coterie status', None))

    def stop(self) -> None:
        if self.node.machine and self.process.poll() is None:
            self.node.run('touch /run/enough')
        self.process.wait(60 * FACTOR)


class Site:
    def __init__(self, net: Network, vm: VirtualNode) -> None:
        self.work, self.vm = net.work, vm
        self.one, self.two = net.install('one', 'two')
        self.nodes = (self.one, self.two, vm)
        self.writers: list[Writer] = []
        self.serial = 0

    @contextlib.contextmanager
    def writing(self, node: Node) -> Iterator[Writer]:
        writer = Writer(self, node)
        writer.wait_for_more()
        yield writer
        writer.stop()

    def begin_release(self, more_configuration: str = '') -> None:
        self.serial += 1
        for zone in ZONES:
            self.one.write(f'root/release/db.{zone}',
                           f'$TTL 1\n@ SOA localhost. root {self.serial} 1 1 1 1\n'
                           f'@ NS localhost.\n@ TXT release{self.serial}\n')
        self.one.write('root/release/named.conf.local', more_configuration + ''.join(
            f'zone "{zone}.test" {{ type primary; file "/etc/bind/db.{zone}"; }};\n'
            for zone in ZONES))
        self.one.run(f'coterie apply release --to {TREE}/bind')

    def release(self) -> None:
        self.begin_release()
        self.one.run('coterie service wait bind9')

    def boot(self, serial: int) -> None:
        """Boots the virtual machine, whose named must start at once with that release."""
        self.vm.boot()
        # At real-time priority, corosync leaves little of the emulated processor beside a writer.
        self.vm.run('chrt --all-tasks --other --pid 0 $(systemctl show -P MainPID corosync)')
        log = self.vm.run('journalctl -b -o cat -u named')
        first = [re.findall(rf'zone {zone}.test/IN: loaded serial (\d+)', log)[:1]
                 for zone in ZONES]
        assert (log.count('starting BIND'), first) == (1, [[str(serial)]] * len(ZONES)), log
        check_confined(self.vm)
        self.vm.run('! journalctl -b -t systemd | grep -i "ordering cycle"')

    def check_whole(self) -> None:
        for node in self.nodes:
            node.wait_writable(3)
        self.one.run('coterie service wait bind9')
        for node in self.nodes:
            check_answers(node, self.serial)
            check_files(node, [line for writer in self.writers for line in writer.synced()])
        self.vm.run(f'diff -r -x rndc.key -x bind.keys {TREE}/bind /etc/bind; coterie scrub')
        self.vm.run('! journalctl -b | grep \'apparmor="DENIED"\' | grep -e /etc/ -e coterie')


def check_confined(vm: VirtualNode) -> None:
    label = vm.run('cat /proc/$(systemctl show -P MainPID named)/attr/current')
    assert label == 'named (enforce)\n', label


def check_answers(node: Node, serial: int) -> None:
    for zone in ZONES:
        said = node.run(f'host -t TXT {zone}.test 127.0.0.1')
        assert f'"release{serial}"' in said, (node.name, serial, said)


def check_files(node: Node, synced: list[str]) -> None:
    found = node.run(f'find {TREE}/written -type f -exec md5sum {{}} +').splitlines()
    lost = set(synced) - set(found)
    assert not lost, (node.name, sorted(lost))


def hold_turn(vm: VirtualNode, renames: int) -> None:
    """The runner will stand still after it has renamed so many files of a release into place."""
    names = ' '.join(f'-P {name}' for name in ('named.conf.local', *('db.' + z for z in ZONES)))
    vm.run(f'''worker=$(pgrep -P $(systemctl show -P MainPID coterie-service))
               strace -p $worker {names} -e trace=/^rename -o /run/trace \\
                   -e inject=/^rename:delay_exit=1000s:when={renames} &>/dev/null &
               while grep -q '^TracerPid:.0' /proc/$worker/status; do sleep 0.1; done''')


def cut_power_when_held(vm: VirtualNode) -> str:
    """Flushes the disk first, which is the worse case. Returns the installed files."""
    vm.run('until grep -q DELAYED /run/trace; do sleep 0.5; done; sync')
    files = vm.run('cd /etc/bind; cat named.conf.local ' + ' '.join('db.' + z for z in ZONES))
    vm.cut_power()
    return files


@test
def it_joins(site: Site) -> str:
    site.vm.boot()
    site.vm.run('dpkg -i *.deb')
    site.one.run(f'''coterie cluster create demo
                     coterie cluster add {site.two.address}
                     coterie cluster add {site.vm.address}''')
    site.vm.wait_writable(3)
    site.vm.run(f'mkdir {TREE}/written')
    site.two.run(f'test -d {TREE}/written')
    return site.vm.run('uname -sr').strip()


@test
def it_adopts_bind9(site: Site) -> None:
    def install(node: Node) -> None:
        shutil.copytree(site.work / 'packages', node.file('/packages'))
        node.run(f'''rm -f /var/lib/man-db/auto-update
                     {servers.INSTALL} /packages/*.deb
                     systemctl enable --now named''')

    on_all(install, (site.one, site.two))
    check_confined(site.vm)
    # In emulation and beside the writers, a reload can take longer than the default allows.
    site.vm.run('''mkdir -p /etc/coterie/services.d
                   sed '$a timeout = 90s' /usr/share/doc/coterie/examples/bind9.conf \\
                       >/etc/coterie/services.d/bind9.conf
                   coterie service adopt bind9 --all --yes''')
    site.release()
    site.check_whole()


@test
def it_reboots(site: Site) -> None:
    with site.writing(site.one) as writer:
        site.vm.shut_down()
        writer.wait_for_more()
    site.release()
    site.boot(site.serial - 1)
    site.check_whole()
    site.vm.run('! journalctl -b -1 -t systemd | grep -Ei "(coterie|cluster).*(fail|timed out)"')


@test
def it_loses_power_during_synced_writes(site: Site) -> str:
    """It comes back alone, so what it shows is from its own disk."""
    with site.writing(site.one) as other:
        with site.writing(site.vm) as own:
            site.release()
            elsewhere = other.synced()
            site.vm.cut_power()
        other.wait_for_more()
    with site.vm.isolated():
        site.boot(site.serial)
        assert not site.vm.status()['writable']
        check_files(site.vm, own.synced() + elsewhere)
    site.check_whole()
    return f'{len(own.synced())} files there, {len(elsewhere)} on another node'


@test
def it_loses_power_with_half_a_release_installed(site: Site) -> None:
    hold_turn(site.vm, 1)
    site.begin_release()
    files = cut_power_when_held(site.vm)
    assert files.count(f'release{site.serial}\n') == 1, files
    site.boot(site.serial - 1)
    site.check_whole()


@test
def it_loses_power_with_a_release_that_apparmor_forbids(site: Site) -> None:
    """The check passes, but named could not start with these files."""
    on_all(lambda node: node.run(f'touch {FORBIDDEN}'), site.nodes)
    hold_turn(site.vm, len(ZONES) + 1)
    site.begin_release(f'include "{FORBIDDEN}";\n')
    assert FORBIDDEN in cut_power_when_held(site.vm)
    site.boot(site.serial - 1)
    site.vm.wait_writable(3)
    said = site.one.run('coterie service wait bind9', 1)
    assert 'permission denied' in said and site.vm.name in said, said
    site.vm.run(f'journalctl -b | grep \'apparmor="DENIED".*{FORBIDDEN}\'')
    check_answers(site.vm, site.serial - 1)
    site.release()
    site.check_whole()


def pause(site: Site, stop: Callable[[], None], resume: Callable[[], None]) -> None:
    daemon = 'systemctl show -P InvocationID coterie'
    before = site.vm.run(daemon)
    with site.writing(site.one) as other, site.writing(site.vm) as own:
        stop()
        end = time.monotonic() + PAUSE_SECONDS
        try:
            other.wait_for_more()
            site.release()
            time.sleep(max(0, end - time.monotonic()))
        finally:
            resume()
        own.wait_for_more()
    site.check_whole()
    assert site.vm.run(daemon) == before, 'the daemon was restarted'


@test
def it_is_paused_while_its_clocks_run(site: Site) -> None:
    qemu = site.vm.machine.qemu
    pause(site, lambda: qemu.send_signal(signal.SIGSTOP), lambda: qemu.send_signal(signal.SIGCONT))


@test
def it_is_paused_with_its_clocks(site: Site) -> None:
    guest = site.vm.machine
    pause(site, lambda: guest.tell_monitor('stop'), lambda: guest.tell_monitor('cont'))


@test
def it_is_put_back_to_a_snapshot(site: Site) -> None:
    with site.writing(site.vm) as own:
        site.vm.take_snapshot()
        own.wait_for_more()
        site.release()
    site.vm.roll_back()
    site.boot(site.serial - 1)
    site.check_whole()


@test
def without_its_note_a_snapshot_waits_for_the_node_that_has_more(site: Site) -> None:
    """Together with a node that was away, it has a quorum that lacks synced writes."""
    site.two.plug(False)
    site.vm.wait_writable(2)
    with site.writing(site.vm):
        pass
    site.one.plug(False)
    site.vm.roll_back()
    site.boot(site.serial - 1)
    site.vm.run('systemctl stop coterie; rm /var/lib/coterie/tree.db-note; systemctl start coterie')
    site.two.plug(True)
    site.two.wait(lambda status: 'may have lost acknowledged writes' in status['reason'])
    assert 'Read-only' in site.two.run(f'mkdir {TREE}/refused', 1)
    site.one.plug(True)
    site.check_whole()


def main(tests: Tests, functions: list[Callable[..., None]], build: Path) -> None:
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'nft', 'mmdebstrap',
                  'qemu-system-x86_64')
    packages = packages_of(build / 'package-test/now', ('coteried', 'coterie'))
    image = vm_image.prepare(build / 'package-test/vm', packages)
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work, \
            contextlib.ExitStack() as cleanup:
        servers.download(Path(work, 'packages'), ('bind9', 'bind9-host'))
        net = Network(Path(work), build)
        cleanup.callback(net.clear)
        vm = VirtualNode(net, 'three', image, packages)
        cleanup.callback(vm.cut_power)
        site = Site(net, vm)
        if not all(tests.run(function, site) for function in functions):
            for node in site.nodes:
                if node.machine:
                    print(node.run('journalctl -b -n 60 -u corosync -u "coterie*"', None))

"""The flushes that the profile makes before its daemon starts, as strace(1) sees them."""
import re

import daemon
from harness import eq, test
from hosts import DATABASE, Host, Network

STATE = '/var/lib/pve-cluster'


def traced_start(host):
    done = host.run('strace', '-y', '-e', 'trace=fsync,fdatasync,/^rename',
                    daemon.BIN / 'coteried-pmxcfs')
    host.stop()
    return done.stderr


def flushes_of(path, calls):
    return re.findall(r'sync\(\d+<(.*)>', calls).count(path)


@test(tier='standard', programs=('strace',))
def replaced_files_are_kept_durably_before_the_exchange(t):
    host = Host(t.dir)
    host.start()
    host.stop()
    host.run('find', STATE, '-mindepth', '1', '!', '-name', 'config.db', '-delete')
    calls = traced_start(host)
    aside, = host.path(STATE).glob('replaced-*')
    before_the_commit = calls[:calls.index('config.db-repaired"')]
    eq(flushes_of(f'{STATE}/{aside.name}', before_the_commit), 1, calls)


@test(tier='standard', programs=('strace',))
def the_return_from_local_mode_flushes_the_note(t):
    host = Network(t.dir).start_from_sample()[0]  # only a member has a note
    host.stop()
    host.start('-l')
    host.write('user.cfg', 'local')
    host.stop()
    calls = traced_start(host)
    eq(flushes_of(DATABASE + '-note', calls), 1, calls)

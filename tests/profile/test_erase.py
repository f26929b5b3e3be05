"""`history forget` erases a secret from config.db, which stays a backup by itself."""
import shutil
import subprocess

from copies import HURRY, copy, files, is_fresh, put, serves, start_with
from erasure import found, leak, new_secrets
from harness import eq, test
from hosts import DATABASE, PATIENCE, Host, wait_until


@test
def neither_spares_nor_tail_keep_a_secret(t):
    host = Host(t.dir)
    state = host.path(DATABASE).parent
    stored, appended = new_secrets(), new_secrets()[:3]
    start_with(host, HURRY)
    leak(host.tree / 'other', new_secrets())
    leak(host.tree / 'keys', stored)
    host.coterie('sync', '--checkpoint')
    leak(host.tree / 'keys/more', appended)
    wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')
    eq([secret[:24] in copy(host) for secret in stored], [True] * len(stored))
    shutil.rmtree(host.tree / 'keys')
    (state / 'backup').mkdir(exist_ok=True)
    said = host.coterie('history', 'forget', '/etc/pve/keys', '--all').stdout
    eq((found(stored + appended, state), is_fresh(host)), ([], True))
    eq('/var/lib/pve-cluster/backup' in said, True, said)
    host.write('after', 'written')
    wait_until(lambda: is_fresh(host), PATIENCE, 'the next refresh')
    wanted, data = files(host), copy(host)
    host.stop()
    put(host, data)
    serves(host, wanted)


@test(programs=('sqlite3',))
def a_connection_to_the_former_file_copies_the_new_one(t):
    host = Host(t.dir)
    start_with(host, HURRY)
    host.write('secret', 'a secret')
    host.coterie('sync', '--checkpoint')
    with subprocess.Popen([*host.prefix, 'sqlite3', '-bail', DATABASE], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        def backup_has_secret():
            print('.backup /run/saved.db\n.print saved', file=shell.stdin, flush=True)
            eq(shell.stdout.readline(), 'saved\n')
            checked = host.coterie('check', '/run/saved.db', '--json').stdout
            eq(host.status()['digest'] in checked, True, checked)
            return b'a secret' in host.path('/run/saved.db').read_bytes()

        eq(backup_has_secret(), True)
        (host.tree / 'secret').unlink()
        host.coterie('history', 'forget', '/etc/pve/secret')
        wait_until(lambda: is_fresh(host), PATIENCE, 'the refresh')
        host.coterie('sync', '--checkpoint')
        eq(backup_has_secret(), False)
    host.stop()

"""Restores and reverts act on what the user means, and leave nothing else behind."""
import fcntl
import json
import os
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Any

from daemon import BIN
from harness import eq, test
from history_queries import now
from repositories import Repository, says
from saving import changed_lines
from test_load import archive, member, wait_until
from test_saves import shell


@test
def a_backup_that_never_worked_is_reported(t: Any) -> None:
    r, file = Repository(t.dir / 'my repo', init=False), t.dir / 'backup.prom'
    r.run('metrics', '--to', file, status=1)
    eq(file.read_text().splitlines()[-1], 'coterie_backup_last_good_timestamp_seconds 0')
    file.write_text('earlier')
    r.run('metrics', '--to', file, status=1)
    eq(file.read_text(), 'earlier')

    def findings(true: str) -> list[str]:
        (t.dir / 'systemctl').write_text(
            f'#!/bin/sh\ncase $1 in show) echo \'A=b "REPOSITORY={r.path}"\';;\n'
            f'{true}) ;; *) exit 1;; esac\n')
        (t.dir / 'systemctl').chmod(0o755)
        done = subprocess.run([BIN / 'coterie', '--run-dir', t.dir, 'doctor', '--json'],
                              env=dict(os.environ, PATH=str(t.dir)), capture_output=True)
        return [f['finding'] for f in json.loads(done.stdout) if f['check'] == 'backup']
    eq(findings('none'), [f'no backup was found: there is no repository in {r.path}'])
    eq(findings('is-active'),
       ['no backups are made: the REPOSITORY of coterie-backup.service does not exist'])
    r.run('init')
    empty = f'{r.path} has no good backup of this tree'
    eq(findings('is-active'), [empty])
    eq(findings('is-failed'), [empty, 'the last run of coterie-backup.service failed'])


@test
def a_repository_is_recognized(t: Any) -> None:
    r = Repository(t.dir / 'site:a')
    Repository('site:a', init=False).run('list', cwd=t.dir)
    for words in [], ['--db', 'new.db'], ['latest', '--db', 'new.db']:
        says(subprocess.run([BIN / 'coterie', 'restore', r.path, *words], cwd=t.dir,
                            capture_output=True, text=True), 'coterie repo restore')


@test
def symlinks_are_followed_or_named(t: Any) -> None:
    d = t.daemon()
    shell(d, 'mkdir v7 on; echo good >v7/conf; ln -s v7 current; ln -s ../current/conf on/site')
    (t.dir / 'outside').symlink_to(d.mnt / 'current')
    good, conf = now(d), d.mnt / 'v7/conf'
    eq('symlink' in d.coterie('revert', d.mnt / 'on/site', '--to', good).stderr, False)
    for link in d.mnt / 'current', t.dir / 'outside':
        conf.write_text('bad\n')
        says(d.coterie('revert', link, '--to', good, check=False), str(conf.parent))
        for command, option in ('revert', '--to'), ('diff', '--from'), ('history', '--since'):
            for path in 'on/site', 'on':
                says(d.coterie(command, d.mnt / path, option, good), str(conf))
        d.coterie('revert', f'{link}/', '--to', good)
        eq(conf.read_text(), 'good\n')


@test
def revert_without_a_time_offers_commands(t: Any) -> None:
    d = t.daemon()
    shell(d, 'for i in 1 2 3 4 5 6 7; do echo $i >"a b"; done')
    done = d.coterie('revert', d.mnt / 'a b', check=False)
    lines = [line for line in done.stderr.splitlines() if line.startswith('    coterie')]
    eq((done.returncode, len(lines)), (2, 5), done.stderr)
    for line, text in zip(lines, '65432'):
        d.coterie(*shlex.split(line)[3:])
        eq((d.mnt / 'a b').read_text(), text + '\n')


@test
def every_save_that_keeps_a_backup_shows_its_lines(t: Any) -> None:
    d = t.daemon()
    for name, command in enumerate(('cp -b', 'install -b', 'cp -b -S .bak', 'mv -b')):
        shell(d, f'echo stale >{name}~; seq 3 >{name}')
        for last in 4, 5, 6:
            shell(d, f'seq {last} >next; {command} next {name}')
            eq(changed_lines(d, d.mnt / str(name)), [f'+{last}'], command)


@test
def lock_directories_are_skipped(t: Any) -> None:
    d = t.daemon()
    r = Repository(t.dir / 'repo', d)
    d.coterie('rule', 'add', 'locks', 'lock', '/locks/*', 'after=2m')
    shell(d, 'mkdir -p locks/job locks/held; echo 1 >locks/job/pid; echo x >locks/file')
    d.coterie('dump', t.dir / 'tree.tar')
    r.backup('--sync-level', 'none')
    shutil.rmtree(d.mnt / 'locks/job')
    held = (d.mnt / 'locks/held').stat().st_ctime_ns
    for words in (('load', '--merge', t.dir / 'tree.tar'),
                  ('repo', 'restore', r.path, 'latest', '--to', d.mnt, '--overwrite')):
        (d.mnt / 'locks/file').unlink()
        says(d.coterie(*words), 'lock directories')
        eq(sorted(os.listdir(d.mnt / 'locks')), ['file', 'held'])
        eq((d.mnt / 'locks/held').stat().st_ctime_ns, held)
    eq('locks/job/pid' in r.restored('latest', d.mnt / 'copy'), True)


@test
def a_pipe_ends_by_its_bytes(t: Any) -> None:
    command = [BIN / 'coterie', 'load', '--merge', '--into', t.dir]
    (t.dir / 'other').touch()  # so that it reads the whole pipe first
    record = 10240
    start = archive(member('a'))
    for sent in (start + b'x' * 512, start + bytes(4096), start.ljust(2 * record, b'\0'),
                 start.ljust(100 * record, b'\0')):
        with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as p:
            assert p.stdin
            p.stdin.write(sent)
            p.stdin.flush()
            wait_until(lambda: p.poll() is not None or
                       'pipe_read' in Path(f'/proc/{p.pid}/stack').read_text(), 100, 'a read')
            eq(p.returncode, None, f'the exit status during a pause after {len(sent)} bytes')
            eq(b'members follow' in p.communicate(archive(member('b')))[1], True)
        (t.dir / 'a').unlink()
    (t.dir / 'a.tar').write_bytes(archive(member('a')))
    subprocess.run(['sh', '-c', 'cat a.tar /dev/zero | "$@"', 'sh', *command], cwd=t.dir,
                   check=True, capture_output=True)


@test
def a_merge_removes_the_temporary_files_of_dead_runs(t: Any) -> None:
    d = t.daemon()
    shell(d, 'mkdir d; touch d/a d/.load-0123456789abcdef d/.load-balancer')
    (t.dir / 'a.tar').write_bytes(archive(member('d/a')))
    running = os.open(d.mnt, os.O_RDONLY)
    fcntl.flock(running, fcntl.LOCK_SH)
    d.coterie('load', '--merge', t.dir / 'a.tar')
    os.close(running)
    eq(len(os.listdir(d.mnt / 'd')), 3)
    d.coterie('load', '--merge', t.dir / 'a.tar')
    eq(sorted(os.listdir(d.mnt / 'd')), ['.load-balancer', 'a'])


@test
def a_link_that_changed_is_not_followed_by_revert(t: Any) -> None:
    d = t.daemon()
    shell(d, 'mkdir v1; ln -s v1 cur')
    before = now(d)
    d.coterie('history', f'{d.mnt}/cur/.')
    shell(d, 'mkdir v3; ln -sfn v3 cur')
    for end in '/', '/.':
        done = d.coterie('revert', f'{d.mnt}/cur{end}', '--to', before, check=False)
        says(done, f'{d.mnt}/cur to', f'{d.mnt}/v3 to')
        eq((done.returncode, (d.mnt / 'v3').exists()), (2, True))


@test
def a_changed_link_inside_a_path_is_noticed(t: Any) -> None:
    d = t.daemon()
    shell(d, 'mkdir v1; echo good >v1/conf; ln -s v1 cur')
    before, conf = now(d), d.mnt / 'cur/conf'
    shell(d, 'mkdir v2; echo new >v2/conf; ln -sfn v2 cur')
    done = d.coterie('revert', conf, '--to', before, check=False)
    eq((done.returncode, conf.exists()), (2, True), done.stdout)
    says(done, f'{d.mnt}/cur to', f'{d.mnt}/v2/conf to')
    for command, option in ('diff', '--from'), ('history', '--since'), ('show', '--at'):
        says(d.coterie(command, conf, option, before, check=False), f'{d.mnt}/cur has changed')
    for path in 'cur/conf', 'cur/':
        shell(d, 'ln -sfn v1 cur; echo bad >cur/conf')  # a new link with the old target
        eq(d.coterie('revert', f'{d.mnt}/{path}', '--to', before).stderr, '')
        eq(conf.read_text(), 'good\n')


@test
def offered_commands_work_in_a_shell(t: Any) -> None:
    d = t.daemon()

    def undo(name: str) -> None:
        said = d.coterie('revert', d.mnt / name, check=False).stderr
        line = next(line for line in said.splitlines() if line.startswith('    coterie --run-dir'))
        subprocess.run(['/bin/bash', '-c', line], env=dict(os.environ, PATH=str(BIN)), check=True,
                       capture_output=True)
    shell(d, 'mkdir app; echo a >app/f')
    for change, path in (('sed -i s/a/b/ app/f', 'app'), ('mv app oops', 'oops'),
                         ('mv app oops', 'oops/f'), ('mv app oops', 'app')):
        shell(d, change)
        undo(path)
        eq((os.listdir(d.mnt / 'app'), (d.mnt / 'app/f').read_text()), (['f'], 'a\n'), path)
    odd = d.mnt / os.fsdecode(b'a\n\t\'"\\\xff1')
    odd.write_text('good')
    odd.unlink()
    undo(odd.name)
    eq(odd.read_text(), 'good')


@test
def load_reports_a_pause_and_an_empty_archive(t: Any) -> None:
    with subprocess.Popen([BIN / 'coterie', 'load', '--merge', '--into', t.dir], bufsize=0,
                          stdin=subprocess.PIPE, stderr=subprocess.PIPE) as p:
        assert p.stdin and p.stderr
        p.stdin.write(bytes(10240))
        said = p.stderr.read()
        eq((p.wait(), b'paused' in said, b'no members' in said), (0, True, True), said)

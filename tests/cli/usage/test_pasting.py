"""The commands in messages run when they are pasted into a shell, whatever the names hold."""
import os
import re
import subprocess

from daemon import BIN
from harness import eq, test
from history_queries import now
from path_records import item, save
from repositories import Repository
from target_site import Site
from test_words import on_terminal

ODD = 'a b\'s "$c"'


def paste(command):
    """The shell is in another directory, and knows of no run directory."""
    env = dict(os.environ, PATH=f'{BIN}:/usr/bin', COTERIE_RUN_DIR='/nonexistent')
    done = subprocess.run(['bash', '-c', command], cwd='/', env=env, capture_output=True,
                          text=True, stdin=subprocess.DEVNULL, timeout=100)
    eq(done.returncode, 0, f'{command}: {done.stderr}')
    return done.stdout


def named(text):
    return re.findall('`(coterie [^`]*)`', text)


@test
def hints_keep_the_run_directory_and_quote_names(t):
    d = t.daemon()
    (t.dir / ODD).symlink_to(d.run_dir)

    def said(*words):
        done = subprocess.run([BIN / 'coterie', '--run-dir', ODD, *words], cwd=t.dir, text=True,
                              capture_output=True, stdin=subprocess.DEVNULL, timeout=100)
        return done.stdout + done.stderr
    for name in ODD, 'line\nbreak':
        file = d.mnt / name
        file.write_text('old')
        at = now(d)
        file.write_text('new')
        paste(re.search('To undo: (.*)', said('revert', file, '--to', at))[1])
        eq(file.read_text(), 'new')

    save(d, item(f'/{ODD}', b'discarded'))
    r = Repository(t.dir / f'repository {ODD}', d)
    for words, shows in ((['get', 'nothing-like-it'], 'sync_level'),  # the daemon's message
                         (['rule', 'remove', 'none'], ''),
                         (['conflicts', 'show', '/none'], '$c'),
                         (['conflicts', 'apply', '--all'], '$c'),
                         (['repo', 'ls', r.path, 'latest'], 'saved backup'),
                         (['repo', 'ls', r.path, 'none'], os.uname().nodename),
                         (['repo', 'cat', r.path, 'latest', '/'], '$c')):
        [command] = named(said(*words))
        assert shows in paste(command)

    d.coterie('set', 'sync_level=none')
    [command] = [c for c in named(on_terminal(d, 60, 'doctor')) if 'sync_level' in c]
    paste(command)
    eq(d.coterie('get', 'sync_level').stdout, 'filesystem\n')


@test
def the_hints_of_services_run(t):
    s = Site(t)
    os.environ.update(s.env)
    s.change({ODD: 'good'})
    with s.runner():
        s.wait()
        (s.target / ODD).write_text('changed')
        diff, _, discard = named(s.d.coterie('service', 'status').stdout)
        publish = re.search('to all nodes: (.*)', paste(diff))[1]
        paste(discard)
        eq((s.target / ODD).read_text(), 'good')
        (s.target / ODD).write_text('published')
        paste(publish)
        eq((s.app / ODD).read_text(), 'published')

"""Completion offers what is valid at the cursor, in real shells on a terminal."""
import os
import signal
import subprocess

from daemon import BIN, wait_until
from harness import eq, group_options, test
from machine import need_program
from terminals import Terminal

group_options(__name__, tier='quick', labels=['asan-nightly'])

GLOBAL = ['--run-dir', '--timeout', '--json', '--color', '--no-pager', '--help']
# How to start each shell, and to make ^T print the line that is being edited, and clear it.
SHELLS = {
    'bash': ('--norc', r'''source <(coterie completion bash)
bind -x '"\C-t": printf "@%s@\n" "$READLINE_LINE"; READLINE_LINE='
'''),
    'zsh': ('-f', r'''autoload -U compinit; compinit -u -D; source <(coterie completion zsh)
show() { print -r -- "@$BUFFER@"; BUFFER= }; zle -N show; bindkey -e; bindkey '^T' show
'''),
    'fish': ('-N', r'''coterie completion fish | source
bind \ct 'printf "@%s@\n" (commandline); commandline ""'
'''),
}
# What is typed after "coterie ", and what that becomes.
TYPED = {
    'cluster ins\t': 'cluster ins',
    'cluster conf ins\t': 'cluster conf install',
    'repo list x --k\t': 'repo list x --k',
    'repo prune x --keep-d\t': 'repo prune x --keep-daily',
    'repo list a\t': 'repo list archive/',
    'edit ap\t': 'edit app.conf',
    'edit od\t': r'edit odd\ \$\(touch\ ran\)',
    'stop ap\t': 'stop ap',
    'put x <ap\t': 'put x <app.conf',
    'restore x --db=ap\t': 'restore x --db=app.conf',
    'history forg\t': 'history forget',
    'history forget forg\t': 'history forget forg',
    'log --severity=w\t': 'log --severity=warning',
    'service wait ar\t': 'service wait archive',  # although a directory has that name
    'service wait "ar\t': 'service wait "archive"',
    'lock x -- coteri\t': 'lock x -- coterie',
    'edit "$(touch ran)" --mo\t': 'edit "$(touch ran)" --mode',
}


def environment(t):
    return {**os.environ, 'PATH': '%s:%s' % (BIN, os.environ['PATH']), 'HOME': str(t.dir),
            'TERM': 'vt100', 'COTERIE_RUN_DIR': str(t.dir / 'none'),
            'COTERIE_SERVICES_DIR': str(t.dir / 'services')}


def define(t, *names):
    (t.dir / 'services').mkdir()
    for name in names:
        (t.dir / 'services' / (name + '.conf')).write_text('path = /app\nreload = true\n')


def offered(t, line):
    """The words, and in angle brackets what is left to the shell."""
    done = subprocess.run([BIN / 'coterie', 'completion', 'candidates', '--', 'coterie ' + line],
                          env=environment(t), capture_output=True, text=True, timeout=60)
    eq((done.returncode, done.stderr), (0, ''), line)
    kind, _, *rows = done.stdout.splitlines()
    return [row.split('\t')[0] for row in rows] + ['<%s>' % kind] * (kind != 'nothing')


@test(needs_fuse=False)
def only_valid_words_are_offered(t):
    define(t, 'web', 'db', '$(touch ran)', 'a b', 'new\nline', '-x')
    for line, words in {
        'stat': ['status'], '--run-dir /x conf': ['conflicts'], '--v': ['--version'],
        'typo ': [], 'cluster typo ': [], 'cluster en': [], 'status --help ': [],
        'help cluster conf ': ['apply', 'put', 'install', 'reload'], 'help edit ': [],
        'conflicts ap': ['apply'], 'conflicts --all ap': ['apply'], 'rule --fix a': ['add'],
        'backup --re': ['--replace'], 'sync --ch': ['--checkpoint'],
        'cluster --': GLOBAL, 'cluster leave ': ['--force', *GLOBAL],
        'cluster add ': ['<hosts>'], '"cluster" \\\n conf \'put\' ': ['<files>'],
        'repo list --k': [], 'repo list ': ['<directories>'], 'repo cat x ': ['latest'],
        'repo verify --order ': ['index', 'inode', 'auto'],
        'repo backup x --sync-level=f': ['--sync-level=filesystem', '--sync-level=file'],
        'edit ': ['<files>'], 'edit --mode ': [], 'edit -- -': ['<files>'],
        'edit --run-dir ': ['<directories>'], 'top --count "$N" --i': ['--interval'],
        'put <in ': ['<files>'], 'status 2> ': ['<files>'], 'status 2>&1 --j': ['--json'],
        'history ': ['forget', '<files>'], 'history --since 1.1 ': ['<files>'],
        'diff x --j': [], 'log --append text -': ['--json', '--help'],
        'lock x ': ['--ttl', '--wait', *GLOBAL, '--'], 'lock x -- ': ['<programs>'],
        'lock x -- ls --t': ['<files>'],
        'service wait ': ['db', 'web'], 'service wait web --t': ['--timeout'],
        'service diff web a ': ['<files>'], 'service adopt n': ['nginx'],
        'rule add x ': ['mode', 'plain', 'unique', 'lock'],
        'get ': [], 'cluster remove ': [], 'node get ': ['self'],  # no daemon runs
    }.items():
        eq((line, offered(t, line)), (line, words))


@test
def the_daemon_names_settings_and_nodes(t):
    d = t.daemon()
    node = d.status()['members'][0]
    for line, words in {
        'get sync_l': ['sync_level'], 'set inodes_max=20 sync_l': ['sync_level='],
        'set sync_level=f': ['sync_level=filesystem', 'sync_level=file'],
        'cluster remove ': [node['name']], 'node get ': [node['name'], 'self'],
        'conflicts forget ': [str(node['node'])],
    }.items():
        typed = line.replace(' ', ' --run-dir %s ' % d.run_dir, 1)
        # On a busy machine, completion may give up before the daemon answers.
        wait_until(lambda typed=typed, words=words: offered(t, typed) == words, 60, line)
    d.freeze()
    try:
        eq(offered(t, '--run-dir %s --timeout 1h node get ' % d.run_dir), ['self'])
    finally:
        d.signal(signal.SIGCONT)


def completes_in(t, shell):
    need_program(shell)
    define(t, 'archive')
    (t.dir / 'archive').mkdir()
    for name in 'app.conf', 'odd $(touch ran)':
        (t.dir / name).touch()
    option, setup = SHELLS[shell]
    (t.dir / 'setup').write_text(setup + 'echo @ready@\n')
    terminal = Terminal(columns=200)

    def press(keys):
        start = len(terminal.seen)
        terminal.type(keys)
        return terminal.read_until(rb'@([^@\r\n]*)@\r*\n', start, timeout=60)[1].decode().rstrip()

    with terminal, terminal.start([shell, option], controlling=True, cwd=t.dir,
                                  env=environment(t)) as process:
        try:
            eq(press('source ./setup\n'), 'ready')
            for keys, line in TYPED.items():
                eq((keys, press('coterie ' + keys + '\x14')), (keys, 'coterie ' + line))
        finally:
            process.kill()
    eq((t.dir / 'ran').exists(), False)


@test(needs_fuse=False)
def bash_completes(t):
    completes_in(t, 'bash')


@test(needs_fuse=False)
def zsh_completes(t):
    completes_in(t, 'zsh')


@test(needs_fuse=False)
def fish_completes(t):
    completes_in(t, 'fish')

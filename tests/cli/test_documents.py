"""Manual pages render and know what the programs know; every command that a document shows is run."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import messages
from daemon import BIN, wait_until
from harness import eq, test
from machine import Skip, need_program

ROOT = Path(__file__).resolve().parents[2]
PAGES = ('coterie.1', 'coteried.8', 'coterie.conf.5', 'mount.coterie.8', 'coteried-pmxcfs.8')


def page(name):
    path = BIN.parent / 'man' / name
    if not path.exists():
        raise AssertionError('%s is not built' % path)
    return path


def output(*argv):
    return subprocess.run(argv, check=True, capture_output=True, text=True).stdout


@test(needs_fuse=False)
def pages_render_without_warnings(t):
    if not shutil.which('man'):
        raise Skip('no man')
    for name in PAGES:
        done = subprocess.run(['man', '--warnings', '-l', str(page(name))], capture_output=True, text=True,
                              env={**os.environ, 'LC_ALL': 'C.UTF-8', 'MANWIDTH': '80', 'MANPAGER': 'cat'})
        eq((name, done.returncode, done.stderr), (name, 0, ''))
        eq(done.stdout.count('SEE ALSO'), 1, name)
        eq(re.findall(r'@\w+@', page(name).read_text()), [], '%s: something was not filled in' % name)


def items(text, macro):
    """The words behind a macro of list items: .It Ic name, .It Fl -name."""
    found = set()
    for line in text.split('\n'):
        if line.startswith('.It ') and macro in line:
            found |= {w.replace('\\', '').lstrip('-') for w in re.findall(macro + r' (\S+)', line)}
            if macro == 'Fl':  # Fl f , Fl -foreground
                found |= {w.replace('\\', '').lstrip('-') for w in re.findall(r'Fl (\S+)', line)}
    return found


@test(needs_fuse=False)
def pages_know_every_command_and_option(t):
    helped = set(re.findall(r'^  ([a-z][a-z-]*)', output(str(BIN / 'coterie'), '--help'), re.M))
    text = page('coterie.1').read_text()
    commands = text[text.index('.Sh COMMANDS'):text.index('.Sh JSON')]
    eq(items(commands, 'Ic'), helped)
    eq(items(text, 'Fl'), {'run-dir', 'timeout', 'color', 'no-pager', 'json', 'help', 'h', 'version'})
    flags = set(re.findall(r'(?<=[ ,])--([a-z-]+)', output(str(BIN / 'coterie'), '--help')))
    eq(flags - items(text, 'Fl') - set(re.findall(r'--([a-z-]+)', commands.replace('\\', ''))), set())

    usage = output(str(BIN / 'coteried'), '--help')
    head, tail = usage.split('Options, as', 1)
    eq(items(page('coterie.conf.5').read_text(), 'Ic'), set(re.findall(r'^  ([a-z_]+) ', tail.split('\n\n')[0], re.M)))
    eq(items(page('coteried.8').read_text(), 'Fl'),
       set(re.findall(r'(?:(?<=  )|(?<=, ))-{1,2}([a-zA-Z-]+)', head.split('\n\n', 1)[1])))
    for name in re.findall(r'^\.It Ic (\S+)', page('coterie.conf.5').read_text(), re.M):
        done = subprocess.run([str(BIN / 'coteried'), '--check-config', '--' + name, 'no such value at all, I hope'], capture_output=True, text=True)
        eq('unknown option' in done.stderr, False, name)


def documented_keys():
    """By command, the words of its paragraph about JSON."""
    text = (ROOT / 'docs' / 'man' / 'coterie.1.in').read_text()
    found = {}
    for part in re.split(r'^\.It Ic ', text[text.index('.Sh JSON'):text.index('.Sh ENVIRONMENT')], flags=re.M)[1:]:
        names, body = part.replace('\\', '').split('\n', 1)
        for name in names.split(' , '):
            found[name] = set(re.findall(r'[A-Za-z0-9_]+', body))
    return found


def keys_of(value):
    """Of all objects, but for those whose keys are counters or kinds."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield key
            if key not in ('counters', 'by_kind', 'errors', 'latency'):
                yield from keys_of(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from keys_of(inner)


@test(timeout=280)
def every_key_of_json_is_documented(t):
    d = t.daemon(options=['--posix-locks', 'cluster'])
    (d.mnt / 'file').write_text('x')
    d.coterie('set', 'inodes_max=1000')
    d.coterie('log', '--append', 'x')
    locker = subprocess.Popen(['flock', str(d.mnt / 'file'), str(BIN / 'coterie'), '--run-dir', str(d.run_dir), 'lock', 'name', '--', 'cat'],
                              stdin=subprocess.PIPE)
    wait_until(lambda: len(json.loads(d.ask('locks'))) == 2, 100, 'a lock and a lease')
    documented = documented_keys()
    calls = [['status'], ['members'], ['usage'], ['locks'], ['get'], ['log'], ['node', 'get'], ['doctor'], ['backup', t.dir / 'b'], ['dump', t.dir / 't'],
             ['load', t.dir / 't', '--merge'], ['restore', t.dir / 'b', '--db', t.dir / 'r.db'], ['check', t.dir / 'r.db'], ['conflicts'], ['history'],
             ['bench', 'write', t.dir, '--max-bytes', '64K'], ['probe-sync', t.dir, '--seconds', '1'], ['watch', '--since', '1.0', '--count', '3'],
             ['apply', t.dir / 'source', '--dry-run'], ['wear', '--duration', '1s']]
    (t.dir / 'source/new').mkdir(parents=True)
    for call in calls:
        text, at, keys = d.coterie(*call, '--json', check=call[0] != 'doctor').stdout.strip(), 0, set()
        while at < len(text):
            value, end = json.JSONDecoder().raw_decode(text[at:])
            keys |= set(keys_of(value))
            at += end + len(text[at + end:]) - len(text[at + end:].lstrip())
        name = ' '.join(call) if call[0] == 'node' else call[0]
        eq((name, keys - documented[name] - (documented['members'] if name == 'status' else set())), (name, set()))
    locker.stdin.close()
    eq(locker.wait(), 0)


@test(needs_fuse=False)
def every_command_has_help_with_examples(t):
    for name in re.findall(r'^  ([a-z][a-z-]*)', output(str(BIN / 'coterie'), '--help'), re.M):
        lines = output(str(BIN / 'coterie'), name, '--help').split('\n')
        eq(lines[0].startswith('usage: coterie ' + name), True, name)
        eq(any(line.startswith('  ') and 'coterie ' + name in line for line in lines), True, '%s: no example' % name)


def anchors(path):
    """Of a page's headings, as GitHub makes them."""
    text = re.sub(r'^ *```.*?^ *```$', '', path.read_text(), flags=re.M | re.S)
    return {re.sub(r'[^\w -]', '', heading.lower()).replace(' ', '-') for heading in re.findall(r'^#+ (.*)', text, re.M)}


@test(needs_fuse=False)
def what_documents_name_is_there(t):
    """Links, the headings that they lead to, and files of the tree in `backquotes`."""
    gone = []
    for path in [ROOT / 'README.md', ROOT / 'NEWS.md', *ROOT.glob('bench/**/README.md'), *sorted((ROOT / 'docs').rglob('*.md'))]:
        text = path.read_text()
        for link, anchor in re.findall(r'\]\(([^)#:]*)(?:#([^)]*))?\)', text):
            target = path.parent / link if link else path
            if not target.exists():
                gone.append('%s: link to %s' % (path.name, link))
            elif anchor and anchor not in anchors(target):
                gone.append('%s: link to %s#%s' % (path.name, link, anchor))
        for name in re.findall(r'`((?:src|docs|tests|tools|bench|systemd|cmake)/[\w./*-]+)`', text):
            if not any(ROOT.glob(re.sub(r'NAME', '*', name).rstrip('/'))):
                gone.append('%s: %s' % (path.name, name))
    eq(gone, [])


# --- commands in documents

# What is run here: our programs, and what others do in the tree.
TREE = r'/etc/cluster\.d'
OURS = rf'(coterie|coteried|mount -t coterie)( |$)|(?:cat|grep -H \.) {TREE}/|echo .*> {TREE}/|(mkdir -p|getfattr .*) {TREE}/|ln -s \.coterie/'


OTHER_LANGUAGES = {'text', 'ini', 'sql', 'json', 'yaml', 'console'}  # cli.guides.tutorial runs the last


def code(text):
    """Lines of a page that may be commands: of blocks fenced with ```sh, also within lists, and of indented ones."""
    fence = None
    for line in text.split('\n'):
        match = re.match(r' *```(.*)', line)
        if match:
            fence = match.group(1) if fence is None else None
            eq(fence in {None, 'sh'} | OTHER_LANGUAGES, True, 'a block of "%s"' % fence)
        elif fence == 'sh' and line.strip():
            yield line.strip()
        elif fence is None and re.match(r'    \S', line):
            yield line.strip()


def shown(lines):
    """What of these lines are commands of ours."""
    for line in lines:
        command = re.sub(r'(\s{3,}|\s+# ).*', '', line.strip())  # what is behind it explains it
        command = re.sub(r'^(sudo )?(build/bin/)?', '', command)
        if re.match(OURS, command):
            yield command


def manual():
    """package.guide, package.pacemaker, package.recipes and cli.writes.delegation run every block of the pages that are left out here."""
    pages = {*ROOT.glob('docs/*.md'), *ROOT.glob('docs/*/*.md')}
    return [ROOT / 'README.md', *sorted(pages - {ROOT / 'docs/guide/services.md', ROOT / 'docs/guide/direct.md', ROOT / 'docs/guide/pacemaker.md',
                                                 ROOT / 'docs/guide/recipes.md', ROOT / 'docs/guide/delegation.md'})]


def all_shown():
    found = {}
    for path in manual():
        for command in shown(code(path.read_text())):
            found.setdefault(command, path.name)
    for name in PAGES:
        literal = re.findall(r'^\.Bd -literal.*?\n(.*?)^\.Ed', page(name).read_text().replace('\\-', '-').replace('\\e', '\\'), re.M | re.S)
        for command in shown(re.sub(r'\\\n +', '', '\n'.join(literal)).split('\n')):
            found.setdefault(command, name)
    return found


# A cluster's; tests/cluster runs them.
CLUSTER = [r'coterie cluster (?!init --db|join --db)', rf'coteried --db /var/lib/coterie/tree.db {TREE}$']
# They want a terminal or never end: the command's own test runs them.
OWN_TEST = [r'coterie .*\| (age|ssh|restic) ',  # cli.backups.repo_pipes
            r'coterie (edit|service wait) ',  # cli.services.service
            r'coterie undo ',  # cli.versions.undo
            r'coterie (repo )?restore .* --node-config',  # it changes the machine; cli.backups.repo_config
            r'coterie doctor --all-nodes --backup-age ',  # cli.doctor
            r'coterie wear',  # cli.disks.wear
            r'coterie service adopt ',  # it changes the machine; cluster.services, package.guide
            r'coterie .* /var/lib/pve-cluster/',  # package.pmxcfs
            r'coterie check /root/saved.db',  # package.refused_copy
            r'coterie top$', r'coterie watch', rf'cat {TREE}/\.coterie/events$', r'coterie trace --crash', r'coterie lock ', r'coterie conflicts (show|diff|apply|drop)( |$)', r'coterie nodes']

# Commands of other programs, by the reason why they are not run here.
OTHERS = (
    (r'tools/test\.sh', 'this very test is run by it'),
    (r'tools/install-packages\.sh', 'tools/test.sh begins with it'),
    (r'tools/quickstart\.sh', 'cli.guides.quickstart runs it'),
    (r'tools/tutorial\.sh', 'cli.guides.tutorial runs it'),
    (r'tools/cluster\.sh down$', 'tests/cluster runs it'),
    (r'tools/package\.sh$', 'package.build runs it'),
    (r'apt install ./build/package/', 'package.install installs the same packages by dpkg'),
    (r'cmake (-B build|--preset dev) |ninja -C build$', 'tools/test.sh and package.build configure and build so'),
    (r'cmake --install build$', 'cpack follows the same rules in package.build'),
    (r'systemctl (enable --now|reload) coterie$', 'package.units runs the units'),
    (r'systemctl (enable --now|edit) coterie-backup', 'package.units runs that unit'),
    (r'systemctl \w+ --now (pve-cluster|coterie-pmxcfs)$|(cd|mv) /var/lib/pve-cluster[ /]|mv (config|exported)\.db', 'package.pmxcfs runs it'),
    (r'systemctl (stop|start) pve-cluster$|cp .*/root/saved.db', 'package.refused_copy runs it'),
    (r'systemctl (st\w+|restart) (coterie|corosync)( |$)|systemctl daemon-reload$|(mkdir|mv) .*(/srv/coterie$|/old\.X)|sed -i .* /etc/coterie/',
     'package.operations runs it'),
    (r'(systemctl \w+ --now corosync-|rm -rf /etc/corosync/)qdevice', 'package.device runs it'),
    (r'cp FILE /etc/corosync/', 'cluster.commands.new_addresses runs it'),
    (r'usermod -a -G coterie monitor$', 'it changes the users of a machine; package.units has one in that group'),
    (r'coterie-sim ', 'the entries sim.* run it'),
    (rf'ln -s {TREE}/.coterie/metrics ', 'another program looks there'),
    (r'(mkdir \S+ && )?(age|ssh|restic) .*\| coterie ', 'cli.backups.repo_pipes runs it'),
    (r'ansible-playbook |systemctl enable --now corosync coterie$', 'package.ansible runs the playbook, which does that'),
    (r'deploy-app ', 'a_script_takes_back_its_changes runs it'),
    (r'bpftrace ', 'it wants a kernel with uprobes'),
)


@test(needs_fuse=False)
def every_other_command_is_known(t):
    """A line in a block whose first word could be a program, installed or not; a unit's or a configuration's lines are none."""
    unknown, used = [], set()
    for path in manual():
        for line in code(path.read_text()):
            command = re.sub(r'^sudo ', '', line)
            if '=' in command.split('  ')[0].split(' -')[0] or not re.match(r'[a-z][\w./-]*( |$)', command):
                continue
            if re.match(r'(build/bin/)?' + OURS, command):
                continue
            reasons = [reason for pattern, reason in OTHERS if re.match(pattern, command)]
            used.update(reasons)
            if not reasons:
                unknown.append('%s: %s' % (path.name, command))
    eq(unknown, [], 'run by nothing')
    eq({reason for _, reason in OTHERS} - used, set(), 'shown nowhere')


class Stage:
    """Paths as documents have them, below the test's directory."""

    def __init__(self, t):
        self.t = t
        self.d = t.daemon('stage', start=False)
        self.number = 0
        for directory in ('var-lib', 'etc', 'backups', 'cwd'):
            (t.dir / directory).mkdir()
        (t.dir / 'etc' / 'coterie.conf').write_text('standalone = yes\ndb = %s\nmountpoint = %s\nrun_dir = %s\n' % (
            self.d.db, self.d.mnt, self.d.run_dir))

    def place(self, command):
        places = {'/var/lib/coterie': self.lib, '/etc/cluster.d': self.d.mnt, '/etc/coterie': self.t.dir / 'etc',
                  '/var/backups': self.t.dir / 'backups', 'FILE': self.t.dir / 'in.backup'}
        return re.sub('|'.join(sorted(map(re.escape, places), key=len, reverse=True)), lambda m: str(places[m.group()]), command)

    def fresh(self):
        """Another place for databases and results."""
        self.number += 1
        self.lib = self.t.dir / 'var-lib' / str(self.number)
        self.lib.mkdir()
        self.cwd = self.t.dir / 'cwd' / str(self.number)
        self.cwd.mkdir()
        for path in (self.t.dir / 'backups').iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def run(self, command, origin):
        command = self.place(command)
        eq(re.findall(r'> *[/~]\S*', command.replace(str(self.t.dir), '.')), [], 'it would write outside of the test')
        env = {**os.environ, 'HOME': str(self.cwd), 'PATH': '%s:%s' % (BIN.resolve(), os.environ['PATH']), 'COTERIE_RUN_DIR': str(self.d.run_dir)}
        done = subprocess.run(['bash', '-c', 'set -o pipefail; ' + command], cwd=self.cwd, env=env, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=200)
        if done.returncode != 0:
            raise AssertionError('%s shows `%s`: exit %d: %s%s' % (origin, command, done.returncode, done.stderr, done.stdout[-500:]))


def run_online(stage, command, origin):
    """The daemon runs; what the command reads is there."""
    if not stage.d.alive():
        stage.d.start()
    (stage.cwd / 'old').mkdir()
    if re.match('coterie (put|apply) ', command):
        (stage.cwd / 'config').mkdir()
        (stage.cwd / 'motd').write_text('hello')
    if ' load ' in command:
        stage.d.coterie('dump', stage.cwd / 'tree.tar')
        shutil.copy(stage.cwd / 'tree.tar', stage.t.dir / 'backups')
        subprocess.run('zstd -q tree.tar', shell=True, cwd=stage.cwd, check=True)
        old = stage.d.mnt / 'old'
        if '--into' not in command and '--merge' not in command:  # into an empty tree
            for path in stage.d.mnt.iterdir():
                shutil.rmtree(path) if path.is_dir() else path.unlink()
        else:
            shutil.rmtree(old, ignore_errors=True)
            old.mkdir()
    if re.match('coterie repo (?!init)', command):
        (stage.d.mnt / 'app').mkdir(exist_ok=True)
        (stage.d.mnt / 'app/app.conf').write_text(command)
        repository = stage.place(command.split()[3])
        stage.d.coterie('repo', 'init', repository)
        stage.d.coterie('repo', 'backup', repository)
        if ' import ' in command:
            stage.d.coterie('repo', 'export', repository, stage.place(command.split()[4]))
    if re.match('coterie (history|show|diff|revert) ', command):
        (stage.d.mnt / 'app').mkdir(exist_ok=True)
        for name in ('app.conf', 'password'):
            (stage.d.mnt / 'app' / name).write_text(command)
        command = re.sub(r"'\w+ ago'|3\.1042", 'now', command)
    if '--from' in command:
        stage.d.coterie('backup', stage.cwd / 'coterie.backup')
    if ' --replace' in command:
        (stage.t.dir / 'backups' / 'coterie.backup').write_text('an old one')
    command = re.sub(r'(coterie bench write .*--max-time) \d+', r'\1 1', command)
    command = re.sub(r'coterie bench sizes /\S+', r'\g<0> --sizes 1K --edits 2', command)
    if ' bench ' in command:
        (stage.d.mnt / 'tmp').mkdir(exist_ok=True)
    if re.search(TREE + '/etc', command):
        (stage.d.mnt / 'etc').mkdir(exist_ok=True)
    if 'node get' in command or '.coterie/nodes/' in command:  # gone when the daemon ended meanwhile
        stage.d.coterie('node', 'set', 'role', 'standby')
    stage.run(command, origin)
    if command == 'coterie stop':
        stage.d.expect_alive = False
        stage.d.wait_gone()


def run_offline(stage, command, origin):
    """On databases that nobody uses."""
    if ' restore ' in command:
        if not stage.d.alive():
            stage.d.start()
        stage.d.coterie('backup', stage.t.dir / 'in.backup', '--replace')
        shutil.copy(stage.t.dir / 'in.backup', stage.t.dir / 'backups' / 'coterie.backup')
    elif 'probe-sync' in command:
        command = re.sub(r'(coterie probe-sync \S+)( --seconds \d+)?', r'\1 --seconds 1', command)
    elif ' check ' in command:
        source = stage.t.daemon('for-check-%d' % stage.number)
        source.stop()
        for path in source.db.parent.iterdir():
            shutil.copy(path, stage.lib)
    stage.run(command, origin)


def run_pmxcfs(stage, command, origin):
    """With the sample databases at hand, and a daemon whose tree pmxcfs can hold."""
    subprocess.run(['tar', '-xf', ROOT / 'tests/data/pmxcfs/databases.tar.xz', '-C', stage.cwd], check=True)
    d = stage.t.daemon('pmxcfs-%d' % stage.number, start=False)
    d.coterie('import', 'pmxcfs', stage.cwd / 'config.db', '--db', d.db)
    stage.run('COTERIE_RUN_DIR=%s %s' % (d.start().run_dir, command), origin)
    d.stop()


def run_daemon(stage, command, origin):
    """It starts, answers, and stops."""
    if stage.d.alive():
        stage.d.stop()
    if command.startswith('mount'):
        command = command.replace('mount -t coterie', 'mount.coterie').replace('-o standalone ', '')
        command += ' -o standalone,run_dir=%s' % stage.d.run_dir
    elif '--check-config' not in command:
        command = '%s --run-dir %s --log-file %s' % (command, stage.d.run_dir, stage.d.log)
    stage.run(command, origin)
    if '--check-config' not in command:
        eq(os.path.ismount(stage.d.mnt), True, command)
        stage.d.coterie('stop')
        eq(os.path.ismount(stage.d.mnt), False, command)


@test(timeout=900)
def every_command_shown_is_run(t):
    stage = Stage(t)
    ran = 0
    for command, origin in all_shown().items():
        if any(re.match(pattern, command) for pattern in CLUSTER + OWN_TEST):
            continue
        missing = [words[0] for words in (part.split() for part in re.split(r'\| *', command)) if words and not shutil.which(words[0])
                   and not (BIN / words[0]).exists()]
        need_program(*missing)
        stage.fresh()
        if re.match(r'coteried|mount', command):
            run_daemon(stage, command, origin)
        elif re.match(r'coterie (import|export) pmxcfs', command):
            run_pmxcfs(stage, command, origin)
        elif re.match(r'coterie (check|restore|probe-sync|cluster (init|join) --db)', command):
            run_offline(stage, command, origin)
        else:
            run_online(stage, command, origin)
        ran += 1
    eq(ran > 25, True, ran)
    t.note('%d commands' % ran)


@test(programs=('jq',))
def a_script_takes_back_its_changes(t):
    stage = Stage(t)
    stage.fresh()
    app = stage.d.start().mnt / 'app'
    app.mkdir(exist_ok=True)
    (app / 'a').write_text('good')
    block = re.search(r'^before=.*?(?=```)', (ROOT / 'docs/guide/scripting.md').read_text(), re.M | re.S)[0]
    stage.run('deploy-app() { cd /etc/cluster.d/app; echo bad >a; cp a b; false; }\n' + block, 'scripting.md')
    eq({path.name: path.read_text() for path in app.iterdir()}, {'a': 'good'})


# --- messages

@test(needs_fuse=False)
def every_documented_message_exists(t):
    """docs/reference/messages.md quotes no message that is not in the sources."""
    entries, strings = messages.documented(), messages.all_strings()
    eq(len(entries) > 50, True, 'messages found in the page')
    eq([entry for entry in entries if not messages.appears(entry, strings)], [], 'in no source')
    eq([entry for entry in set(entries) if entries.count(entry) > 1], [], 'twice')


@test
def the_manual_stays_short(t):
    pages = [ROOT / 'README.md', ROOT / 'NEWS.md', *ROOT.glob('docs/guide/*.md'),
             *ROOT.glob('docs/reference/*.md')]
    words = sum(len(page.read_text().split()) for page in pages)
    assert words <= 43000, f'the manual has {words} words'

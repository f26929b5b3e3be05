"""A member of the control group uses a directory that root has handed over, and nothing else."""
import base64
import hashlib
import json
import os
import re
import sqlite3
import struct
import subprocess
from contextlib import ExitStack, closing, contextmanager

from daemon import BIN, varint, wait_until
from delegated_site import AS_USER, GUIDE, USER, Site, frame, read_frame, read_reply, send_request
from harness import eq, group_options, test
from machine import need_program, run

group_options(__name__, labels=['asan'])


def digest(text):
    return hashlib.sha256(text.encode()).hexdigest()


@test
def the_owner_deploys_and_undoes(t):
    s = Site(t).grant()
    s.user('''cd; mkdir -p good/conf bad; echo one >good/index; echo a >good/conf/app
              ln -s index good/start; setfattr -n user.note -v x good/index
              setfacl -m u:77:r good/conf/app; echo two >bad/index; echo b >bad/extra''')
    assert 'create' in s.user('coterie apply ~/good --to sites/shop --delete --dry-run')
    eq(os.listdir(s.shop), [])
    s.user('coterie apply ~/good --to sites/shop --delete')
    good = s.now()
    eq(s.user('coterie apply ~/good --to sites/shop --delete'), '')
    s.user('coterie apply ~/bad --to sites/shop --delete')
    for command in 'changes -p', 'history', f'diff --from {good}':
        eq(s.user(f'coterie {command} sites/shop').count('conf/app') > 0, True, command)
    eq(s.user(f'coterie show sites/shop/index --at {good}'), 'one\n')
    s.user(f'coterie undo sites/shop --yes --change {s.now()}')
    s.user('diff -r --no-dereference ~/good sites/shop')
    eq(os.getxattr(s.shop / 'index', 'user.note'), b'x')
    put = f'echo three | coterie put sites/shop/index --if-sha256 {digest("one" + chr(10))}'
    s.user(put)
    s.user(put, 5)
    s.user('VISUAL="sed -i s/three/four/" coterie edit sites/shop/index')
    eq((s.shop / 'index').read_text(), 'four\n')
    s.job('echo new | coterie put sites/shop/new; coterie undo sites/shop --yes')
    s.user(f'mv sites/shop/conf sites/shop/moved; coterie revert sites/shop --to {good} --yes')
    s.user('diff -r --no-dereference ~/good sites/shop')
    eq(s.root(f'find sites/shop ! -uid {USER}'), '')
    assert 'conf/app' in s.root(f'coterie changes sites/shop --user {USER}')


@test
def a_message_is_shown_to_those_who_see_its_change(t):
    s = Site(t)
    s.root('mkdir -p sites/shop; coterie put sites/shop/old -m "before the grant"')
    s.grant()
    s.root('coterie put private -m elsewhere')
    s.job('mkdir ~/v1; touch ~/v1/index; coterie apply ~/v1 --to sites/shop -m "commit 1"')
    deployed = s.now()
    s.job('mv sites/shop/index sites/shop/moved')
    s.job(f'coterie revert sites/shop --to {deployed} -m "moved back"')
    s.job('coterie put private -m refused', 1)
    s.root('echo 1 | coterie put sites/shop/index -m "by root"')
    eq(re.findall('message: (.*)', s.user('coterie changes sites/shop')),
       ['by root', 'moved back', 'commit 1'])
    status, page = s.ask('history', 'messages', '/', '', '')
    eq((status, re.findall(b'commit 1|elsewhere|before the grant', page)), (0, [b'commit 1']))
    assert 'commit 1' not in s.user('coterie log; cat .coterie/log')
    assert 'message: commit 1' in s.root('coterie changes')


@test
def a_refusal_names_a_rule_that_works(t):
    s = Site(t)
    s.root("mkdir -p 'sites/my $shop*' sites/other")
    for command in ('apply ~/empty --to', 'history', 'changes', 'diff', 'undo --yes',
                    'revert --to 1.1'):
        said = s.user(f"mkdir -p ~/empty; coterie {command} 'sites/my $shop*'", 1)
        [rule] = re.findall('permission denied: .* with: (coterie rule add .*)', said)
    assert rule in s.user("echo x | coterie put 'sites/my $shop*/file'", 1)
    s.root(rule)
    s.user("echo x | coterie put 'sites/my $shop*/file'")
    assert 'such as "/sites/my $shop*"' in s.user('coterie changes sites/other', 1)
    s.root('mkdir sites/other/below; chown 5 sites/other')
    assert 'rule add' not in s.user('coterie changes sites/other/below', 1)
    for harm, repair in (('chmod g+w sites', 'chmod g-w sites'), ('chown 5 sites', 'chown 0 sites'),
                         ('setfacl -m u:5:rx sites', 'setfacl -b sites')):
        s.root(harm)
        assert '"/sites" lies above' in s.user("echo y | coterie put 'sites/my $shop*/file'", 1)
        s.root(repair)


@test
def nothing_outside_changes(t):
    s = Site(t).grant().grant('/sites/blog', 4300)
    s.root(f'''mkdir system; install -d -o {USER} own; mkdir own/roots; install -d -m 1777 drop
        echo kept | tee {{system,sites/blog,own/roots,drop}}/file
        cd; mkdir device capable; mknod device/null c 1 3; echo x >capable/program
        setfattr -n security.capability -v 0x0100000200040000000000000000000000000000 capable/*''')
    s.user('mkdir ~/empty; ln -s ../../system/file sites/shop/link')
    s.root('coterie set user_size_max=100K')
    listing = 'find . -name .coterie -prune -o -printf "%p %i %C@\\n"'
    before = s.root(listing)
    for directory in 'system', 'sites/blog', 'own', 'own/roots', 'drop', 'sites':
        s.user(f'echo x | coterie put {directory}/file', 1)
        s.user(f'coterie apply ~/empty --to {directory} --delete', 1)
    for command in ('echo x | coterie put sites/shop/link',
                    'coterie apply ~/device --to sites/shop/device',
                    'coterie apply ~/capable --to sites/shop/capable',
                    'head -c 500K /dev/urandom | coterie put sites/shop/large',
                    'coterie history forget sites/shop', 'coterie rule remove blog',
                    'coterie lock backup -- true', 'coterie sync'):
        s.user(command, 1)
    eq(s.root(listing), before)
    s.user('echo x | coterie put sites/shop/given --owner 0:0 --mode 6755')
    eq(s.root('stat -c %u:%g:%a sites/shop/given'), f'{USER}:{USER}:755\n')
    s.user('coterie apply ~/empty --to sites/shop --delete --exclude /given')
    eq(os.listdir(s.shop), ['given'])


@test
def a_users_symlink_does_not_lead_root_outside(t):
    s = Site(t).grant().grant('/sites/blog', 4300).grant('/sites/wiki')
    s.root(f'''mkdir system ~/source; install -d -o {USER} own
        echo kept | tee {{system,sites/blog}}/file; echo new >~/source/new
        ln -s sites/shop/system via; ln -s system roots; ln -s "$PWD/system" ~/back''')
    s.user('''cd sites/shop; mkdir v1; ln -s v1 current
        ln -s ../../{system,system/file,system/missing,own} ../blog ../wiki ~/back .''')
    listing = 'find . -name .coterie -prune -o -printf "%p %i %C@\\n"'
    before = s.root(listing)
    for link in 'file', 'missing':
        assert f'give {s.d.mnt}/system/{link}' in s.root(f'coterie put sites/shop/{link}', 1)
    for link in 'via', *(f'sites/shop/{name}' for name in ('system', 'blog', 'back')):
        for command in (f'coterie put {link}/file', f'coterie put {link}/new --if-absent',
                        f'EDITOR="sed -i s/kept/edited/" coterie edit {link}/file',
                        f'coterie apply ~/source --to {link} --delete',
                        f'coterie apply ~/source --to {link} --dry-run'):
            assert 'symlink' in s.root(command, 1)
    eq(s.root(listing), before)
    for link in 'roots', 'sites/shop/current', 'sites/shop/wiki', 'sites/shop/own':
        s.root(f'coterie put {link}/put; coterie apply ~/source --to {link}/applied')
    s.user('coterie put sites/shop/current/put')


def commands_that_write(directory):
    return [f'coterie load ~/tree.tar --into {directory} --merge',
            f'coterie repo restore ~/repo latest /source --to {directory} --overwrite',
            f'coterie repo restore ~/repo latest /source --to {directory}/not/yet',
            f'coterie backup {directory}/file --replace',
            f'coterie dump {directory}/dump',
            f'coterie repo export ~/repo {directory}/stream',
            f'coterie repo metrics ~/repo --to {directory}/metrics',
            f'coterie bench stream {directory}/bench --max-bytes 256K',
            f'coterie bench write {directory} --max-bytes 64K']


def commands_that_write_outside_a_tree(directory):
    return [f'coterie repo restore ~/repo latest --db {directory}/first.db',
            f'coterie restore ~/tree.backup --db {directory}/second.db',
            f'coterie repo init {directory}/repo',
            f'coterie repo backup {directory}/old']


def site_with_archives(t):
    s = Site(t).grant()
    s.root(f'''mkdir source system ~/outside; install -d -o {USER} ~/own; echo new >source/new
        chown -R {USER}:{USER} source
        coterie backup ~/tree.backup; tar cf ~/tree.tar source
        coterie repo init ~/repo; chown {USER}:{USER} .; coterie repo backup ~/repo; chown 0:0 .
        cp -a ~/repo ~/outside/old; cp -a ~/repo ~/own/old; chown -R {USER} ~/own
        echo old >system/file; echo kept >system/file; ln -s system roots''')
    s.user('''cd sites/shop; mkdir v1; ln -s v1 current; ln -s ../../system ~/outside ~/own .
        ln -s ../../system/missing dangling''')
    return s


@test
def no_command_of_root_writes_behind_a_users_symlink(t):
    s = site_with_archives(t)
    s.root('''ln -s "$PWD/sites/shop/system" ~/via
        mkdir ~/local "$COTERIE_SERVICES_DIR"; echo new >~/local/file
        printf 'path = %s\\nreload = true\\n' "$PWD/sites/shop/system/adopted" \\
            >"$COTERIE_SERVICES_DIR/web.conf"''')
    listing = '''find . ~/outside -name .coterie -prune -o -printf "%p %i %C@\\n"
        coterie history system/file'''
    before = s.root(listing)
    commands = ['coterie history forget sites/shop/system/file',
                'coterie service adopt web ~/local --yes',
                'coterie repo restore ~/repo latest --to sites/shop/dangling',
                'coterie repo restore ~/repo latest --to sites/shop/system --dry-run',
                'coterie probe-sync sites/shop/outside --seconds 1',
                'coterie probe-sync ~ --seconds 1 --apply sites/shop/system/file']
    commands += commands_that_write_outside_a_tree('sites/shop/outside')
    for link in 'sites/shop/system', 'sites/shop/outside', '~/via':
        commands += commands_that_write(link)
    eq([command for command in commands
        if f'user {USER} can replace it' not in s.root(f'! {command}', None)], [])
    eq(s.root(listing), before)
    s.root('coterie repo list sites/shop/outside/old')


@test
def root_still_writes_behind_harmless_symlinks(t):
    s = site_with_archives(t)
    for link in 'roots', 'sites/shop/current', 'sites/shop/own':
        s.root('\n'.join(commands_that_write(link)))
    s.root('\n'.join(commands_that_write_outside_a_tree('sites/shop/own')))
    s.root('coterie history forget roots/file; coterie history forget sites/shop/current/file')
    s.root('coterie --run-dir ~/none load ~/tree.tar --into roots --merge')
    s.root('''coterie rule remove shop --fix; ln -s ~/outside ../../system sites/shop
        coterie load ~/tree.tar --into sites/shop/outside --merge
        coterie history forget sites/shop/system/file''')


@test
def nothing_from_before_the_hand_over_is_shown(t):
    s = Site(t)
    cases = {
        'root': ('mkdir root', ''),
        'former': ('mkdir former; coterie rule add former mode /former owner=5 group=5 --fix', ''),
        'closed/top': (f'''mkdir -p closed/top; coterie rule add top mode /closed/top owner={USER} \
                           group={USER} --fix; chmod 700 closed''', 'chmod 755 closed'),
        'keys': ('', 'coterie rule remove secret --fix')}
    with s.without_group():
        s.grant('/keys').root("coterie rule add secret mode '/keys/*' owner=0")
    for top, (prepare, finish) in cases.items():
        s.root(f'{prepare}\necho HIDDEN | tee {top}/file {top}/HIDDEN-name')
        then = s.now()
        s.root(f'echo public >{top}/file; rm {top}/HIDDEN-name; {finish}')
        s.grant('/' + top)
        s.user(f'echo mine >{top}/file')
        for _ in 'in memory', 'in the database':
            said = s.look_back(f'{top}/file', then)
            eq(('HIDDEN' in said, '-public' in said), (False, True), said)
            eq(*(s.user(f'coterie history {top}/{name}', 1).replace(name, '')
                 for name in ('HIDDEN-name', 'never')))
            s.d.sync(checkpoint=True)
    for words in (('history', 'list', '/', '', ''), ('events', '1.1'),
                  ('history', 'compare', '/', s.now(), '', ''),
                  ('history', 'list', '/closed', '', '')):
        status, body = s.ask(*words)
        eq((status, b'HIDDEN' in body), (0, False), words)


@test
def other_names_and_roots_xattrs_are_hidden(t):
    s = Site(t).grant()
    s.root('''mkdir -m 700 private; echo x >private/HIDDEN-in; echo y >sites/shop/out
              coterie rule add HIDDEN mode /private/HIDDEN file=0600
              coterie rule add both plain /private/HIDDEN /sites/shop/plain
              coterie rule add keys mode '*.key' file=0600''')
    then = s.now()
    s.root('''echo z >sites/shop/file; setfattr -n trusted.HIDDEN -v HIDDEN sites/shop/file
              ln sites/shop/file private/HIDDEN-link; echo more >>sites/shop/file
              echo HIDDEN >private/a.key; echo z >private/a.key
              mv private/a.key sites/shop/file''')
    for move in 'private/HIDDEN-in sites/shop/in', 'sites/shop/out private/HIDDEN-out':
        s.root(f'mv {move}')
        said = s.user(f'coterie undo sites/shop --yes --change {s.now()}', 1)
        assert 'only root can undo that' in said, said
    said = s.look_back('sites/shop/file', then) + s.user('coterie rule list')
    assert 'HIDDEN' not in said and 'renamed to a path that is not yours' in said, said
    assert 'plain /sites/shop/plain' in said and '*.key' in said, said
    epoch, first = map(int, then.split('.'))
    for at in range(first, s.d.status()['sequence'] + 1):
        for words in (('history', 'compare', '/', f'{epoch}.{at}', '', ''),
                      ('events', f'{epoch}.{at}')):
            status, body = s.ask(*words)
            eq((status, b'HIDDEN' in body, b'a.key' in body), (0, False, False), words)


@test
def damage_reveals_no_name_from_before_the_hand_over(t):
    s = Site(t)
    s.root('mkdir -p sites/shop; echo x >sites/shop/HIDDEN; rm sites/shop/HIDDEN')
    s.grant()
    then = s.now()
    s.user('echo one >sites/shop/index')
    s.d.stop()
    with closing(sqlite3.connect(s.d.db)) as db, db:
        db.execute("UPDATE history_versions SET data = x'00'")
    s.d.start()
    s.root('coterie scrub', None)
    assert 'HIDDEN' in s.root('coterie history sites/shop', None)
    said = s.look_back('sites/shop/index', then)
    eq(('HIDDEN' in said, 'damaged' in said), (False, True), said)
    s.user('echo two >sites/shop/index')
    later = s.now()
    s.user(f'echo three >sites/shop/index; coterie revert sites/shop --to {later} --yes')
    s.job('echo four | coterie put sites/shop/index; coterie undo sites/shop/index --yes')
    eq((s.shop / 'index').read_text(), 'two\n')


@test
def a_guess_at_a_content_is_not_answered(t):
    s = Site(t)
    s.root('mkdir -p sites/shop; (umask 077; echo 1234 | tee sites/shop/pin >pin)')
    then = s.now()
    s.root('echo 0000 >sites/shop/pin')
    s.grant()
    eq(*(s.user(f'echo x | coterie put pin --if-sha256 {digest(guess)}', 1)
         for guess in ('1234\n', '9999\n')))
    inode = (s.shop / 'pin').stat().st_ino
    for words in ('content', inode, 5, 1, then, 0), ('size',), ('hold', '/sites'), ('erasure',):
        assert b'cannot use this command' in s.ask('history', *words)[1], words
    eq(s.ask('history', 'content-of', '/pin', inode, 5, 1, then, 0)[0], 1)
    eq(s.ask('history', 'content-of', '/sites/shop/pin', inode, 5, 1, then, 0), (0, b''))


@test
def a_list_of_contents_has_only_what_the_user_may_see(t):
    s = Site(t)
    s.root('mkdir -p sites/shop; (umask 077; echo HIDDEN | tee sites/shop/pin >pin)')
    then = s.now()
    s.root('echo public >sites/shop/pin')
    s.grant()
    later = s.now()
    s.root('echo newest >sites/shop/pin')

    def contents(ask, path, claimed, at):
        """Tries each 8 bytes of what root is told about the state as its checksum."""
        page = s.ask_as_root('history', 'state', path, at)[1]
        inode = (s.d.mnt / path[1:]).stat().st_ino
        items = (varint(len(claimed)) + claimed.encode() + varint(inode) + varint(7) + page[n:n + 8]
                 + b''.join(varint(int(part)) for part in at.split('.'))
                 for n in range(len(page) - 7))
        words = (base64.b64encode(item).decode() for item in items)
        return b''.join(ask('history', 'contents', '/sites/shop', word)[1] for word in words)

    own = '/sites/shop/pin'
    assert b'public' in contents(s.ask, own, own, later)
    malformed = '', 'pin', '/sites/shop/../../pin', '/sites/shop//pin', '/sites/shop/'
    for path, claimed in (own, own), *(('/pin', name) for name in ('/pin', own, *malformed)):
        eq([b'HIDDEN' in contents(ask, path, claimed, then) for ask in (s.ask_as_root, s.ask)],
           [True, False], f'{path} as {claimed}')


@test
def a_grants_start_lasts_while_the_node_can_tell(t):
    s = Site(t).grant()
    s.user('echo one >sites/shop/file')
    show = f'coterie show sites/shop/file --at {s.now()}'
    s.user('echo two >sites/shop/file; chmod 750 sites/shop')
    s.grant('/sites/blog', 4300).root('chmod 711 sites; coterie sync')
    for end in s.d.kill, s.d.stop, s.d.kill:
        eq(s.user(show), 'one\n')
        end()
        s.d.start()
    s.d.stop()
    eq(s.d.check().returncode, 0)
    with closing(sqlite3.connect(s.d.db)) as db, db:
        db.execute('DROP TABLE history_floors')
    s.d.start()
    assert 'before your part' in s.user(show, 1)
    eq(s.root(show), 'one\n')


@test
def two_directories_of_one_user_work_together(t):
    s = Site(t).grant()
    s.user('echo 1 >sites/shop/file')
    s.root('echo x >sites/HIDDEN')
    s.grant('/sites/blog').user('echo 1 | coterie put sites/blog/page')
    said = s.user('coterie changes; coterie changes sites/blog; coterie undo sites/blog --dry-run')
    eq([word in said for word in ('shop/file', 'blog/page', 'pruned', 'HIDDEN')],
       [True, True, False, False], said)
    said = s.job('mv sites/shop/file sites/blog; coterie undo sites/blog --yes')
    eq(os.listdir(s.shop), ['file'])
    s.user(re.search('To redo: (.*)', said)[1])
    eq(os.listdir(s.shop), [])


@test
def a_mode_is_restored_beside_an_unreadable_file(t):
    s = Site(t).grant()
    s.root('echo x >sites/shop/key; chmod 0 sites/shop/key')
    then = s.now()
    s.user(f'chmod 750 sites/shop; coterie revert sites/shop --to {then} --yes')
    eq(s.root('stat -c %a sites/shop'), '755\n')


@test
def deep_paths_are_refused_before_they_are_judged(t):
    s = Site(t).grant()
    way = b'/sites/shop' + b'/a' * 2000 + b'/'
    for count in 1, 100:  # too many names in the checks on the way, and in the entries
        table = b'\0' + varint(len(way)) + way[:-1] + b'0\0\0'
        table += b''.join(varint(len(way) - 1) + b'\1' + bytes([ord('1') + n]) + b'\0\0'
                          for n in range(count - 1))
        with s.connection() as c:
            send_request(c, 'delegated-txn', len(table), 'dry-run')
            c.sendall(frame(table))
            assert b'131072 names' in read_reply(c)[1]


@test
def deploying_works_without_a_history(t):
    s = Site(t).grant()
    s.root('coterie set history=off --yes')
    s.d.stop()
    s.d.start()
    s.user('mkdir ~/a; echo 1 >~/a/file; coterie apply ~/a --to sites/shop --delete')
    eq(os.listdir(s.shop), ['file'])


@test
def a_large_revert_takes_several_transactions(t):
    s = Site(t).grant()
    s.user('mkdir ~/a; for n in 1 2 3 4 5; do head -c 4M /dev/urandom >~/a/$n; done')
    assert '16 MiB' in s.user('coterie apply ~/a --to sites/shop', 1)
    s.user('for n in 1 2 3 4 5; do yes $n | head -c 4M >~/a/$n; done')
    assert '16 MiB' in s.user('coterie apply ~/a --to sites/shop', 1)
    s.user('cp ~/a/* sites/shop')
    then = s.now()
    said = s.user(f'rm sites/shop/*; coterie revert sites/shop --to {then} --yes')
    assert 'too large for one transaction' in said, said
    s.user('diff -r ~/a sites/shop')


@test
def a_slow_member_delays_only_other_members(t):
    s = Site(t).grant()
    check_root = b'\0\1/\0\0'
    with s.connection() as waiting:
        with s.connection() as slow:
            send_request(slow, 'delegated-txn', len(check_root))
            slow.sendall(frame(check_root)[:-1])
            s.ask('status')  # by then, the first request has been read
            send_request(waiting, 'delegated-txn', len(check_root))
            waiting.sendall(frame(check_root))
            s.root('echo x | coterie put file; coterie history file')
            eq(read_frame(waiting)[1], 2)  # a sign of life
        eq(read_reply(waiting)[0], 0)
    with s.connection() as large:
        send_request(large, 'delegated-txn', 1)
        large.sendall(struct.pack('<I', (16 << 20) + 1))
        assert b'bad length' in read_reply(large)[1]
    eq(json.loads(s.user('echo x | coterie put sites/shop/file --json'))['changed'], True)


@test
def the_guide_works(t):
    need_program('git')
    s = Site(t)
    text = GUIDE.read_text().replace('=deploy', f'={USER}').replace('<site.key', '<<<key')
    for theirs, ours in (('/etc/cluster.d', s.d.mnt), ('/srv/shop', t.dir / 'srv'),
                         ('= deploy', f'= {USER}'),
                         ('/etc/coterie/services.d', s.env['COTERIE_SERVICES_DIR']),
                         ('systemctl reload nginx', 'true\nsettle = 1s')):
        text = text.replace(theirs, str(ours))
    text = re.sub('^systemctl .*', '', text, flags=re.M)  # package.recipes runs all as written
    _, hand_over, define, deploy, undo, take_back = re.findall(r'```sh\n(.*?)```', text, re.S)
    commit = 'git -C origin -c user.name=a -c user.email=a@example.org commit -qam next'
    s.root(hand_over + define)
    s.user(f'''cd; git init -q origin; echo good >origin/index.html; git -C origin add .; {commit}
               git clone -q origin site''')
    with subprocess.Popen([BIN / 'coterie', 'service', 'run'], env=s.env,
                          stderr=subprocess.DEVNULL) as runner:
        try:
            wait_until(lambda: 'check' in s.root('coterie service wait shop', None), 100,
                       'the runner has refused the empty directory')
            s.user('cd\n' + deploy)
            said = s.job(f'cd; : >origin/index.html; {commit}\n({deploy}) || echo "status $?"\n'
                         f'grep -x good {t.dir}/srv/public/index.html\n{undo}')
            assert 'status 1' in said and '-good' in said and 'is empty or missing' in said, said
        finally:
            runner.terminate()
    eq((s.d.mnt / 'shop/public/index.html').read_text(), 'good\n')
    eq(run('stat', '-c', '%u:%a', t.dir / 'srv/site.key').stdout, '0:600\n')
    s.user(f'chmod 777 shop/public; setfacl -m u:{USER}:rw shop/public/index.html')
    s.root(take_back)
    s.user('touch shop/public/new', 1)
    s.user('echo x | coterie put shop/public/index.html', 1)
    s.user('echo x >shop/public/index.html', 1)


@test
def a_dry_run_shows_the_contents_that_the_user_can_read(t):
    s = Site(t).grant()
    s.root('echo SECRET >sites/key; chmod 600 sites/key')
    s.user("""cd; mkdir -p old/{gone,becomes-file} new/becomes-directory; cd old
              echo one >index; echo same >same; echo run >hook; echo x >gone/file; : >gone/empty
              echo file >becomes-directory; ln -s ../key link; cd ../new
              echo two >index; echo same >same; echo run >hook; chmod +x hook; : >empty
              echo inner >becomes-directory/file; echo flat >becomes-file; ln -s index link""")
    s.user('coterie apply ~/old --to sites/shop')
    before, apply = s.now(), 'coterie apply ~/new --to sites/shop --delete'
    listed, shown = s.user(apply + ' --dry-run'), s.user(apply + ' --dry-run -p')
    assert '\n-one\n+two\n' in shown and '\n-../key\n' in shown and 'SECRET' not in shown, shown
    eq((s.shop / 'index').read_text(), 'one\n')
    assert 'needs --dry-run' in s.user(apply + ' -p', 2)
    assert 'no JSON form' in s.user(apply + ' --dry-run -p --json', 2)
    s.user(apply)
    eq(shown, listed + s.user(f'coterie diff sites/shop --from {before}', None))
    eq(s.user(apply + ' --dry-run -p'), '')
    s.user('mkdir ~/empty; echo SECRET >sites/shop/index')
    s.root('chmod 0 sites/shop/index')
    for source, top in ('old', 'sites/shop'), ('empty', 'sites/shop'), ('empty', 'sites'):
        said = s.user(f'coterie apply ~/{source} --to {top} --delete --dry-run -p', 1)
        assert 'permission denied' in said and 'SECRET' not in said, said


@test
def only_the_named_group_reads_what_a_check_prints(t):
    s = Site(t).grant()
    services, target = t.dir / 'services', t.dir / 'target'
    shared = s.d.run_dir / 'check-output.shop'
    outsider = {**AS_USER, 'user': USER + 9, 'group': USER + 9}
    s.root(f'mkdir {services}; echo good >sites/shop/index')
    s.root(f'setfacl -dm u:{USER + 9}:r {s.d.run_dir}')  # the outputs must not inherit this

    @contextmanager
    def runner(readers, check='! grep -rh BAD'):
        (services / 'shop.conf').write_text(
            f'path = {s.shop}\ntarget = {target}\ninstall = merge\nsettle = 100ms\n{readers}\n'
            f'check = {check} {target}\nreload = ! grep SICK {target}/index\n')
        with subprocess.Popen([BIN / 'coterie', 'service', 'run'], env=s.env,
                              stderr=subprocess.DEVNULL) as process:
            try:
                wait_until(lambda: 'runner' not in s.root('coterie service status shop', None), 100,
                           'the runner')
                yield
            finally:
                process.terminate()
        assert not shared.exists()

    def change(text, status):
        s.user(f'echo {text} | coterie put sites/shop/index')
        return s.user('coterie service wait shop', status)

    everything = ('set +e; coterie service wait shop; coterie service status --json; coterie log\n'
                  f'coterie node get; coterie doctor; cat {shared}')
    with runner(''):
        s.root('coterie service wait shop')
        said = change('BAD-change', 1)
        assert 'BAD-change' not in said and 'check_readers = GROUP' in said, said
    with runner('check_readers = no-such-group'):
        assert 'BAD-change' not in s.user(everything, None)
        wait_until(lambda: 'has no group no-such-group' in s.root('coterie log'), 100, 'a warning')
    with runner(f'check_readers = {USER}'):
        s.root('coterie service wait shop', 1)
        assert '    BAD-change\n' in s.user('coterie service wait shop', 1)
        service, = json.loads(s.user('coterie service status --json'))
        eq(service['failure']['output'], 'BAD-change')
        eq(re.sub('[0-9a-f]{16}', 'STAMP', shared.read_text()),
           f'{{"format":1,"group":"{USER}","outputs":{{"failure 1 STAMP":"BAD-change"}}}}')
        assert 'BAD-change' not in s.sh(everything, None, **outsider)
        said = change('SICK-change', 1)
        assert 'reload on' in said and 'SICK-change' not in s.user(everything, None), said
        change('good', 0)
        s.root(f'mkdir -m 700 {target}/closed; echo BAD-local >{target}/closed/private-name')
        said = change('better', 1)
        assert 'also without the change: BAD-local' in said, said
        assert 'private-name' in s.root('coterie service wait shop', 1)
        assert 'private-name' not in s.user(everything, None)
        assert 'BAD-local' not in s.sh(everything, None, **outsider)
    with runner(f'check_readers = {USER + 9}'):
        s.root('coterie service wait shop', 1)
        assert 'BAD-local' not in s.user(everything, None)
        assert 'BAD-local' in s.sh('coterie service wait shop', 1, **outsider)
    with runner('on_failure = revert'):
        s.root(f'rm -r {target}/closed; coterie service wait shop')
        assert 'reverted' in change('BAD-reverted', 1)
    with runner(f'check_readers = {USER}', check='! grep -rq BAD'):  # root has made the check quiet
        assert 'BAD-reverted' in s.root('coterie service wait shop', None)
        assert 'BAD-reverted' not in s.user(everything, None)
    for line in 'check_readers =', 'check_readers = a,b', 'check_readers = a\ncheck_readers = b':
        with runner(line):
            assert 'check_readers' in s.root('coterie service wait shop', 1)


@test
def a_users_lock_keeps_that_users_other_jobs_out(t):
    s = Site(t).grant().grant('/sites/blog', USER + 9)
    s.user('mkdir ~/site; touch ~/site/index; ln -s index ~/site/current')
    for second in s.shop, '/sites/shop', 'sites/shop/', './sites/shop/.':
        said = s.user(f"""coterie lock {s.shop} -- sh -ec '
            coterie apply ~/site --to sites/shop --delete >/dev/null
            coterie lock sites/shop/current -- coterie lock sites/shop/index -- echo other
            coterie lock {second} -- echo twice'""", 1)
        assert said.startswith('other\n') and 'is held by' in said, said
    for name, says in (('deploy', 'such as "/sites/shop"'), ('sites/blog', 'not in a directory'),
                       ('sites/shop/../blog', 'not in a directory'), ('sites/', 'denied'),
                       (f'coterie.user.{USER + 9}:sites:blog', 'only root')):
        assert says in s.user(f'coterie lock {name} -- true', 1), name
    s.root('mkdir sites/vacant')
    for name, is_advised in ('sites/blog', False), ('sites/', False), ('sites/vacant', True):
        eq('rule add' in s.user(f'coterie lock {name} -- true', 1), is_advised, name)
    assert f'coterie.user.{USER}:sites:shop' in s.root(f'coterie lock {s.shop} -- true', 2)
    assert 'coterie.user' not in s.root('coterie lock sites/vacant -- true', 2)
    assert 'too long' in s.user(f'coterie lock sites/shop/{"x" * 250} -- true', 2)
    for path in '/sites/shop/../blog', '/sites/shop/', '':
        eq(s.ask('lease', path, 1000, 0)[0], 1, path)
    with s.connection() as held:
        send_request(held, 'lease', '/sites/shop', 60000, 0)
        eq(read_reply(held)[0], 0)
        s.root(f'coterie restart; coterie lock coterie.user.{USER}:sites:shop -- true', 1)
        send_request(held, 'keep')
        eq(read_reply(held)[0], 0)
        s.grant(uid=USER + 9)
        s.user('coterie lock sites/shop/index -- true', 1)
        s.sh('coterie lock sites/shop -- true', 0, **{**AS_USER, 'user': USER + 9})


@test
def a_users_lease_shows_no_private_name(t):
    s = Site(t).grant()
    s.user('mkdir -m 700 sites/shop/closed; mkdir sites/shop/closed/se:cret')
    stranger = {**AS_USER, 'user': USER + 9}
    with s.connection() as private, s.connection() as public:
        for held, path in (private, '/sites/shop/closed/se:cret'), (public, '/sites/shop/closed'):
            send_request(held, 'lease', path, 60000, 0)
            eq(read_reply(held)[0], 0)
        for command in 'cat .coterie/locks', 'coterie locks --json':
            said = s.sh(command, 0, **stranger)
            eq(('cret' in said, f'"coterie.user.{USER}"' in said, 'shop:closed"' in said),
               (False, True, True), said)
        for said in s.user('coterie locks'), s.root('coterie locks'):
            assert 'closed:se%3Acret' in said, said


@test
def a_users_leases_leave_room_for_the_others(t):
    s = Site(t).grant().grant('/sites/blog', USER + 9)
    with ExitStack() as stack:
        for i in range(16):
            held = stack.enter_context(s.connection())
            send_request(held, 'lease', f'/sites/shop/{i}', 60000, 0)
            eq(read_reply(held)[0], 0)
        for _ in range(2):
            assert 'the limit is 16' in s.user('coterie lock sites/shop -- true', 1)
            s.sh('coterie lock sites/blog -- true', 0, **{**AS_USER, 'user': USER + 9})
            s.root('coterie lock deploy -- true; coterie restart')
    wait_until(lambda: not s.user('coterie lock sites/shop -- true', None), 100, 'room again')

"""A directory that is handed over is wholly its user's, and taking it back leaves no way in."""
import os
import pwd
import re
import subprocess

from delegated_site import AS_USER, GUIDE, USER, Site
from harness import eq, test

OTHER = 4300
SHOP = f'mode /sites/shop owner={USER} group={USER}'
TO_ROOT = 'coterie rule add shop mode /sites/shop owner=0 group=0 --replace --fix'
MOVED = SHOP.replace('shop', 'new')
REMOVE = 'coterie rule remove shop --fix'
LISTING = 'find . -name .coterie -prune -o -printf "%p %i %C@\\n"; coterie rule list'


def as_reader(s, script, status=0):
    return s.sh(script, status, user=77, group=77, extra_groups=[])


def guides_command():
    section = GUIDE.read_text().split('## Take it back')[1]
    [command] = re.search(r'```sh\n(.*?)```', section, re.S)[1].splitlines()
    return command.replace('/shop/public', '/sites/shop')


@test
def no_refusal_advises_giving_files_away(t):
    s = Site(t).grant().grant('/sites/blog', OTHER)
    s.root(f'''mkdir keys; (umask 077; echo SECRET >keys/key; mkdir closed)
        coterie rule add later mode /later/top owner={OTHER} group={OTHER}
        coterie rule add secrets mode /secrets owner=0 file=0600''')
    s.user('mkdir ~/empty')
    for top in 'sites', 'sites/blog', 'sites/blog/new', 'keys', 'closed', 'later', 'secrets':
        said = s.user(f'''! coterie apply ~/empty --to {top}; ! coterie put {top}/file
                          ! coterie revert {top} --to 1.1''', None)
        eq(('rule add' in said, 'permission denied' in said.lower()), (False, True), said)
    for words in ('delegation', '/keys/key', '/keys'), ('history', 'list', '/keys', '', ''):
        status, said = s.ask(*words)
        eq((status, b'rule add' in said), (1, False), said)
    assert 'rule add' in s.user('coterie apply ~/empty --to sites/new', 1)
    for rule in 'blog mode /sites/new', 'second mode /sites/blog':
        said = s.root(f'coterie rule add {rule} owner={USER} group={USER}', 1)
        assert f'take away the directory "/sites/blog" of user {OTHER}' in said, said


@test
def rules_that_divide_a_directory_are_refused(t):
    s = Site(t)
    s.root('mkdir -p sites/shop')
    for inner in ('/sites/shop/*.key owner=0', '*.key owner=0', '/*/*/keys owner=0',
                  f'/sites/shop/blog owner={OTHER} group={OTHER}', '/sites/shop/key file=0040'):
        outer, keys = f'coterie rule add shop {SHOP} --fix', f'coterie rule add keys mode {inner}'
        for script in (f'{outer}; ! {keys}; coterie rule remove shop',
                       f'{keys}; ! {outer}; coterie rule remove keys',
                       f'! printf "%s\\n" "{SHOP}" "mode {inner}" | coterie rule add both '
                       '--file - --fix'):
            said = s.root(f'set -f; {script}')
            assert 'keep such files outside the directory' in said, said
        eq(s.root('coterie rule list'), '')
    s.grant().root(f'''set -f; coterie rule add all mode /sites/* /sites/*.key owner=0
        coterie rule add keys mode *.key group=0 file=0600
        coterie rule add own mode /sites/shop/own owner={USER} group=77
        coterie rule add locks lock /sites/shop/*.lock after=1m''')
    s.user('echo x | coterie put sites/shop/a.key')


@test
def a_stored_pair_refuses_the_user_until_it_is_corrected(t):
    s = Site(t)
    with s.without_group():
        s.grant().root('''coterie rule add keys mode '*.key' owner=0 file=0600; cd sites/shop
            echo SECRET >site.key; mv site.key site.key~; echo SECRET >site.key; rm site.key~''')
        assert 'rule keys' not in s.root('coterie doctor --json', None)
    then = s.now()
    for command in 'changes -p', 'changes sites/shop -p', 'history sites/shop', 'put sites/shop/a':
        assert 'move such files out' in s.user(f'coterie {command}', 1)
    assert 'rule keys gives paths' in s.root('coterie doctor --json', 1)
    s.root('''coterie rule add unrelated plain /other; mv sites/shop/site.key sites
              coterie rule add keys mode '/sites/*.key' owner=0 file=0600 --replace''')
    assert 'rule keys' not in s.root('coterie doctor --json', None)
    s.user('echo mine | coterie put sites/shop/a')
    said = s.look_back('sites/shop/site.key~', then)
    eq(('SECRET' in said, '+mine' in said), (False, True), said)


@test
def a_services_account_is_handed_nothing(t):
    service = pwd.getpwnam('daemon')
    s = Site(t).grant(uid=service.pw_uid)
    s.root('''coterie rule add keys mode '*.key' owner=0; chmod 775 sites/shop
              ln -s /etc/hosts sites/shop; coterie rule remove shop''')
    eq(s.root('stat -c %U:%a sites/shop{,/hosts}'), 'daemon:775\ndaemon:777\n')
    s.grant(uid=service.pw_uid)
    assert 'rule keys' not in s.root('coterie doctor --json', None)
    s.root('coterie rule remove shop --take-back')
    eq((s.root('stat -c %U:%a sites/shop'), os.listdir(s.shop)), ('root:755\n', []))


HARMLESS = {'current': 'pages', 'pages/up': '../index', 'again': '../shop/pages/../index',
            'self': '.', 'dangling': 'missing/file'}
HARMFUL = {'robots': '../key', 'pages/assets': '../../../system', 'hosts': '/etc/hosts',
           'behind': 'self/../key', 'later': 'missing/../index', 'round': '../../own/../sites/shop'}


def plant_ways_in(s):
    s.root(f'mkdir -p system; install -d -o {USER} own; echo SECRET >sites/key')
    links = {**HARMLESS, **HARMFUL, 'absolute': s.shop / 'index'}
    s.user(f'''cd sites/shop; mkdir pages; echo old | tee index open linked shared narrow
        setfacl -R -m u:{USER}:rwX,g:{USER}:rwX,d:u:{USER}:rwX .; chmod 3777 pages; chmod 666 open
        setfacl --set u::rw,u:77:rw,g::-,o::- shared
        setfacl --set u::rw,u:{USER}:rw,g::-,o::- narrow
        setfacl -b linked; chmod 644 linked; ln -f linked ../../own; ln linked twin
        ''' + '\n'.join(f'ln -s {target} {name}' for name, target in links.items()))


def check_closed(s, owner=0):
    eq(s.root(f'find sites/shop ! -uid {owner} -o ! -type l -perm /6022 -o -type f -links +1'), '')
    eq(sorted(s.root('find sites/shop -type l -printf "%P\\n"').split()),
       sorted([*HARMLESS, 'absolute']))
    eq(re.findall('# file: (.*)', s.root('getfacl -RPs sites/shop')), ['sites/shop/shared'])
    eq(s.root('stat -c %a sites/shop/{narrow,pages}'), '600\n1755\n')
    s.root('cd sites/shop; echo new | tee new pages/new; mkdir made')
    s.user('''echo changed >own/linked; cd sites/shop
        for file in index open linked shared narrow new pages/new planted {pages,made}/planted; do
            if echo changed >>$file; then exit 1; fi
        done''')
    eq(as_reader(s, 'cd sites/shop; cat index linked twin shared current/new'),
       'old\n' * 4 + 'new\n')
    assert 'taking-back' not in s.root('coterie rule list')


@test
def each_end_of_a_hand_over_leaves_no_way_in(t):
    s = Site(t)
    for command, owner in ((guides_command(), 0), (TO_ROOT, 0), (REMOVE, 0),
                           (TO_ROOT.replace('=0', f'={OTHER}') + ' --expose', OTHER),
                           (f'coterie rule add shop {MOVED} --replace --fix', 0),
                           (TO_ROOT.replace('add shop', 'add wins'), 0)):
        s.root('rm -rf sites/shop; coterie rule add shop plain /none --replace')
        plant_ways_in(s.grant())
        said = s.root(command)
        eq(sorted(re.findall('removed the symlink "/sites/shop/(.*)"', said)), sorted(HARMFUL))
        check_closed(s, owner)


@test
def a_removed_link_can_be_restored_and_roots_links_work(t):
    s = Site(t).grant()
    plant_ways_in(s)
    s.root('echo old >sites/banner; ln -s ../banner sites/shop/banner')
    assert f'user {USER} can replace it' in s.root('coterie put sites/shop/banner', 1)
    before = s.root(LISTING)
    s.root(TO_ROOT.removesuffix(' --fix'), 1)
    s.root(TO_ROOT.replace(' --replace', ''), 1)
    eq(s.root(LISTING), before)
    s.root(TO_ROOT)
    assert 'nothing was changed' in s.root(TO_ROOT)
    assert '../banner' in s.root('coterie changes sites/shop/banner -p')
    s.root('''last=$(coterie changes sites/shop/banner -n 1 --json | jq -r '.changes[0].position')
              coterie undo sites/shop/banner --yes --expose --change $last
              echo new | coterie put sites/shop/banner
              echo page | coterie put sites/shop/robots''')
    eq(s.root('cat sites/{banner,key}'), 'new\nSECRET\n')


@test
def removing_only_the_rule_leaves_the_files_and_trusts_no_link(t):
    s = Site(t).grant()
    plant_ways_in(s)
    listing = 'find sites -printf "%p %i %C@\\n"'
    before = s.root(listing)
    s.root('coterie rule remove shop')
    assert f'user {USER} can replace it' in s.root('echo x | coterie put sites/shop/robots', 1)
    eq(s.root(listing), before)


@test
def a_directory_whose_rule_is_gone_can_still_be_taken_back(t):
    s = Site(t)
    # The others give the files to root, and close nothing. Then the links may be root's own.
    to_root = f'{TO_ROOT} --expose'
    for earlier in 'true', f'{to_root}; coterie rule remove shop', to_root:
        s.root('rm -rf sites/shop; coterie rule add shop plain /none --replace')
        plant_ways_in(s.grant())
        s.root(f'coterie rule remove shop; rm own/linked sites/shop/twin; {earlier}')
        said = s.root(guides_command())
        assert 'took back' in said
        if earlier == to_root:
            eq(sorted(re.findall('kept the symlink "/sites/shop/(.*)"', said)), sorted(HARMFUL))
            s.root('rm sites/shop/robots')
        s.user('touch sites/shop/planted', 1)
        eq(s.root('find sites/shop ! -uid 0 -o ! -type l -perm /6022 -o -name robots'), '')
    assert 'finds no directory' in s.root('coterie rule add x mode /x owner=0 --take-back', 1)


@test
def a_part_can_stay_the_users(t):
    s = Site(t).grant()
    s.user('cd sites/shop; mkdir -m 777 part rest; ln -s /etc part; ln -s /etc rest')
    s.root(f'coterie rule add shop {SHOP.replace("shop", "shop/part")} --replace --fix')
    eq(s.root('stat -c %u:%a sites/shop/{.,*,*/*}').split(),
       ['0:755', f'{USER}:777', '0:755', f'{USER}:777'])


@test
def an_interrupted_command_is_finished_by_the_next(t):
    s = Site(t)
    for command in REMOVE, TO_ROOT:
        s.root('rm -rf sites/shop')
        plant_ways_in(s.grant())
        s.d.stop()
        s.d.start(env={**os.environ, 'COTERIE_FAILPOINTS': 'take_back.changed=EIO@1'})
        s.d.expect_alive = False
        assert 'took back' not in s.d.coterie(*command.split()[1:], check=False).stdout
        s.d.wait_gone()
        s.d.start()
        s.root('ln -s ../key sites/shop/robots')  # as if the user had been quick enough
        assert f'user {USER} can replace it' in s.root('coterie put sites/shop/robots', 1)
        assert 'has not finished' in s.root('coterie doctor --json', 1)
        assert 'took back' in s.root(command)
        check_closed(s)


@test
def a_path_that_is_too_long_does_not_keep_the_rule(t):
    s = Site(t).grant()
    s.user(f'''cd sites/shop; mkdir -m 777 z; mkdir deep; cd deep
               for n in {{1..20}}; do mkdir {"n" * 250}; cd -P n*; done''')
    assert 'remove that' in s.root(TO_ROOT, 1)
    s.user('touch sites/shop/z/file', 1)
    assert 'took back' in s.root(f'rm -r sites/shop/deep; {TO_ROOT}')


BUSY_USER = '''
import itertools, os
print(flush=True)
for n in itertools.count():
    for step in (lambda: os.chmod('.', 0o777), lambda: os.mkdir(f'd{n % 9}'),
                 lambda: os.chmod(f'd{n % 9}', 0o777), lambda: os.unlink(f'd{n % 9}/link'),
                 lambda: os.symlink('../../key', f'd{n % 9}/link')):
        try:
            step()
        except OSError:
            pass
'''


@test
def a_user_who_is_at_work_keeps_nothing(t):
    s = Site(t)
    for command in (TO_ROOT, REMOVE) * 3:
        s.grant()
        with subprocess.Popen(['/usr/bin/python3', '-c', BUSY_USER], cwd=s.shop,
                              stdout=subprocess.PIPE, **AS_USER) as user:
            try:
                user.stdout.readline()
                s.root(command)
                eq(s.root('find sites/shop -type l -o -perm /022 -o ! -uid 0'), '')
            finally:
                user.kill()


@test
def a_users_transaction_leaves_labels_as_they_are(t):
    s = Site(t).grant()
    s.user('mkdir ~/site; echo one | tee ~/site/{a,b} sites/shop/{a,b}; echo two >~/site/new')
    s.root('''setfattr -n security.selinux -v source ~/site{,/a,/new}
              setfattr -n security.selinux -v tree sites/shop{,/a,/b}''')
    s.user('echo two | tee ~/site/{a,b}; coterie apply ~/site --to sites/shop --delete')
    eq(s.root('cat sites/shop/*'), 'two\n' * 3)
    eq([os.getxattr(s.shop / name, 'security.selinux') for name in ('.', 'a', 'b')], [b'tree'] * 3)
    eq(os.listxattr(s.shop / 'new'), [])
    s.user(f'coterie undo sites/shop --yes --change {s.now()}')
    eq(s.root('cat sites/shop/*'), 'one\n' * 2)

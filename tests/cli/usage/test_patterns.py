"""Each key and option that takes patterns understands a list, or refuses it."""
import random

from harness import eq, test
from target_site import Site, contents, write

COMMAS, SPACES, BRACES = '*.key,*.pem', '*.key *.pem', '*.{key,pem}'
NOWHERE = ('*.key, *.pem', '*.key;*.pem', '["*.key"]', "a.b '*.pem'", '**/*.key')
NBSP, BOM = '\u00a0', '\ufeff'
UNSEEN = {'*.key\r': 'carriage return', f'{BOM}*.key': 'byte order mark', '*.key\t': 'tab',
          f'{NBSP}*.key': 'no-break space', 'site.key\u202f': 'no-break space',
          'site\u200b.key': 'zero-width space', '\u2060*.key': 'invisible character',
          'site.key ': 'ends with a space', ' site.key': 'begins with a space',
          '\u201c*.key\u201d': 'quote'}


@test
def settings_and_rules_refuse_what_would_match_nothing(t):
    d = t.daemon()
    for name in ('history_exclude', 'temp_names', 'lazy_paths'):
        for value in (r'my\ file.txt', 'Copy?of?*.txt', "it's", '**.key', '{id}', r'a.b\ c.d',
                      COMMAS):
            d.coterie('set', f'{name}={value}')
        for value in (*NOWHERE, SPACES, BRACES, '"*.key"', '/a /b', '/a/**/b /c',
                      'keys certs', '*.key certs', '/a/**/**/b', 'x,/a/**.key'):
            eq(d.coterie('set', f'{name}={value}', check=False).returncode, 2, value)
        eq(d.coterie('get', name).stdout, COMMAS + '\n')
        eq(d.coterie('set', f'{name}=*.conf (copy),*.bak').stderr, '')
    d.coterie('set', 'history_exclude=/a/**,**.key,/b')
    (d.mnt / 'my dir').mkdir()
    (d.mnt / 'dc=a,dc=b').mkdir()
    d.coterie('set', f'history_exclude=/my dir/*.key,{d.mnt}/my dir')
    rule = ('rule', 'add', 'r', '--replace', 'plain')
    for value in (BRACES, '/{a.b,c.d}', '*,v', '/dc=a,dc=b', '/my dir', '/*.conf (copy)',
                  r'shadow\,gshadow'):
        d.coterie(*rule, value)
    for value in (*NOWHERE, COMMAS, SPACES, '"*.key"', '/a,/b', '*.{key, pem}',
                  'shadow,gshadow', 'a|b', '/etc/shadow gshadow', '{a,b}/c,d', '/a/**/b'):
        eq(d.coterie(*rule, value, check=False).returncode, 2, value)


@test
def an_escaped_separator_is_part_of_the_name(t):
    d = t.daemon()
    d.coterie('rule', 'add', 'r', 'mode', r'a\,b', r'c\ d', 'file=0600')
    d.coterie('set', r'history_exclude=c\ d')
    for name in 'a,b', 'c d':
        (d.mnt / name).write_text('secret')
        eq((d.mnt / name).stat().st_mode & 0o777, 0o600)
    said = d.coterie('history').stdout
    eq(('a,b' in said, 'c d' in said), (True, False), said)


@test
def a_daemon_starts_with_the_lazy_paths_that_it_had(t):
    d = t.daemon(options=['-o', 'lazy_paths=' + SPACES])
    assert 'lazy_paths: separate patterns' in d.log_tail()


@test
def a_misread_exclusion_runs_but_publishes_and_deletes_nothing(t):
    s = Site(t)
    own = {'a.key': 'k', 'new/a.pem': 'p'}
    s.configure(f'install = merge\nexclude = {COMMAS}')
    with s.runner():
        s.wait()
        assert 'exclude ' + COMMAS in s.said()
        write(s.target, own)
        for value in (*NOWHERE, COMMAS, BRACES, 'keys,certs', r'my\ key'):
            s.configure(f'install = merge\nexclude = {value}')
            for words in (('publish', 'app', '--new'), ('adopt', 'app', '--delete', '--yes')):
                assert 'app.conf: exclude' in s.run('service', *words, status=1)
        s.run('service', 'publish', 'app', s.target / 'new', status=1)
        write(s.target, {'named': 'n'})
        s.run('service', 'publish', 'app', s.target / 'named')
        s.wait()
        for value in (SPACES, f'"{SPACES}"', '**.key new/** *,v'):
            s.configure(f'install = merge\nexclude = {value}')
            s.run('service', 'publish', 'app', '--new')
        eq(set(contents(s.app)), {'conf', 'named'})
        eq(set(contents(s.target)), {'conf', 'named', *own})


@test
def a_first_adoption_copies_nothing_that_was_meant_to_be_excluded(t):
    s = Site(t)
    (s.app / 'conf').unlink()
    write(s.target, {'a.key': 'k', 'keys/a': 'k', 'my key': 'k', 'conf': 'c'})
    adopt = ('service', 'adopt', 'app', '--dry-run')
    for value in (*NOWHERE, COMMAS, SPACES, BRACES, '"*.key"', 'keys certs'):
        s.run(*adopt, '--exclude', value, status=2)
    for value in ('my key', r'my\ key', 'my?key'):
        assert '(4 paths)' in s.run(*adopt, '--exclude', value)
    said = s.run(*adopt, '--exclude', 'app/keys', '--exclude', '*key*')
    assert f'app/keys excludes nothing in {s.target}\n' in said, said
    assert f'excludes {s.target}/a.key, {s.target}/keys, {s.target}/my key\n' in said, said
    write(s.target, {'a.conf (copy)': 'c'})
    assert '(5 paths)' in s.run(*adopt, '--exclude', '*.conf (copy)')
    s.configure('exclude = ' + COMMAS)
    assert 'give each by itself' in s.run(*adopt, status=1)


@test
def every_command_names_a_character_that_cannot_be_seen(t):
    d, source = t.daemon(), t.dir / 'source'
    source.mkdir()
    names = 'site.key', 'old site.key', 'caf\u00e9.key', f'a{NBSP}b', 'end '
    write(d.mnt / 'app', dict.fromkeys(names, 'secret'))
    apply = 'apply', source, '--to', d.mnt / 'app', '--delete'
    for pattern, cause in UNSEEN.items():
        for words in ((*apply, '--exclude', pattern),
                      ('rule', 'add', 'r', 'mode', pattern, 'file=0600'),
                      ('set', f'history_exclude=*.bak,{pattern}'), ('set', f'temp_names={pattern}'),
                      ('set', f'lazy_paths={pattern}')):
            done = d.coterie(*words, check=False)
            says = 'no space' if ', ' in words[-1] else cause
            eq((done.returncode, says in done.stderr), (2, True), done)
    for pattern in 'end\\ ', f'a\\{NBSP}b':  # rsync would look for the backslash
        eq(d.coterie(*apply, '--exclude', pattern, check=False).returncode, 2, pattern)
    d.coterie(*apply, *(f'--exclude={pattern}' for pattern in (*names[:3], 'a??b', 'end[ ]')))
    eq(set(contents(d.mnt / 'app')), set(names))
    d.coterie('rule', 'add', 'r', 'mode', r'a\xc2\xa0b', 'end\\ ', 'file=0600', '--fix')
    for name in names[3:]:
        eq((d.mnt / 'app' / name).stat().st_mode & 0o777, 0o600, name)


@test
def a_rule_file_reads_alike_however_it_was_saved(t):
    d, rng, file = t.daemon(), random.Random(1), t.dir / 'rules'
    add = 'rule', 'add', 'r', '--replace', '--file', file
    lines = [b'mode *.key\tfile=0600 ', b'# caf\xe9\xa0', b'', 'plain /caf\u00e9'.encode()]
    for _ in range(20):
        file.write_bytes(b''.join(rng.choice((b'', BOM.encode())) + line +
                                  rng.choice((b'\n', b'\r\n', b'\r')) for line in lines))
        d.coterie(*add)
        eq(d.coterie('rule', 'list').stdout, 'r  mode *.key file=0600\nr  plain /caf\\xc3\\xa9\n')
    for content, cause in ((f'\r\nmode {NBSP}*.key file=0600'.encode(), 'rules:2: '),
                           (f'mode *.key{NBSP}file=0600'.encode(), 'no-break space'),
                           ('plain *.key'.encode('utf-16'), 'UTF-16'),
                           ('plain *.key'.encode('utf-16-le'), 'NUL byte'),
                           (b'plain caf\xe9', 'not in UTF-8'), (b'', 'empty')):
        file.write_bytes(content)
        done = d.coterie(*add, check=False)
        eq((done.returncode, cause in done.stderr), (2, True), done)


@test
def an_exclusion_from_a_web_page_publishes_no_key(t):
    s = Site(t)
    s.configure(f'install = merge\nexclude = *.pem {NBSP}*.key')
    with s.runner():
        s.wait()
        write(s.target, {'node.key': 'k', f'a{NBSP}b': 'k'})
        for value in f'*.pem {NBSP}*.key', f'*.pem{NBSP}*.key', f'*.pem {BOM}*.key', '*.key\u2060':
            s.configure(f'install = merge\nexclude = {value}')
            assert 'app.conf: exclude' in s.run('service', 'publish', 'app', '--new', status=1)
        s.configure(f'install = merge\r\nexclude ={NBSP}*.key a\\{NBSP}b \r')
        s.run('service', 'publish', 'app', '--new')
        eq(set(contents(s.app)), {'conf'})
        said = s.run('service', 'adopt', 'app', '--dry-run', '--exclude', '*.key\r', status=2)
        assert 'carriage return' in said, said

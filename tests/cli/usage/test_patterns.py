"""Each key and option that takes patterns understands a list, or refuses it."""
from harness import eq, test
from target_site import Site, contents, write

COMMAS, SPACES, BRACES = '*.key,*.pem', '*.key *.pem', '*.{key,pem}'
NOWHERE = ('*.key, *.pem', '*.key;*.pem', '["*.key"]', "a.b '*.pem'", '**/*.key')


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

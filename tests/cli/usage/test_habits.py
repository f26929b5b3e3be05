"""What users bring along from other programs: short options, line ends and etckeeper."""
import json

from harness import eq, test
from machine import need_program, run
from versions import changes, refused


@test
def short_options_work_and_mistakes_get_a_hint(t):
    d = t.daemon()
    for name in 'a', 'b', 'c':
        (d.mnt / name).mkdir()
    for count in '-n2', '-n=2':
        eq(changes(d.coterie('history', count, '--json')), [('/b', 'created'), ('/c', 'created')])
    refused(d.coterie('history', '-nx', check=False), 2, 'bad value "x"')
    refused(d.coterie('undo', d.mnt / 'c', '-yes', check=False), 2, 'unknown option')
    d.coterie('undo', '-y', d.mnt / 'c')
    eq((d.mnt / 'c').exists(), False)
    refused(d.coterie('udno', check=False), 2, 'did you mean "undo"')
    refused(d.coterie('log', d.mnt / 'a', check=False), 2, 'history PATH`')


@test
def a_rule_file_may_have_any_line_ends(t):
    d = t.daemon()
    for end in b'\n', b'\r\n', b'\r':
        (t.dir / 'rule').write_bytes(end.join([b'# comment', b'plain /a', b'plain /b', b'']))
        d.coterie('rule', 'add', 'r', '--file', t.dir / 'rule')
        eq(d.coterie('rule', 'list').stdout, 'r  plain /a\nr  plain /b\n')
        d.coterie('rule', 'remove', 'r')


@test
def doctor_sees_that_etckeeper_commits_the_tree(t):
    need_program('git')
    d = t.daemon()
    etc = d.mnt.parent

    def warns():
        report = json.loads(d.coterie('doctor', '--json', check=False).stdout)
        return any(f['check'] == 'etckeeper' and f'add /{d.mnt.name} to' in f['remedy']
                   for f in report)
    run('git', 'init', '-q', etc)
    eq(warns(), False, 'some other repository')
    (etc / '.etckeeper').touch()
    eq(warns(), True)
    (d.mnt / 'key').write_text('secret')
    for pattern in f'/{d.mnt.name}', f'{d.mnt.name}/*':
        (etc / '.gitignore').write_text(pattern + '\n')
        eq(warns(), False, pattern)
    run('git', '-C', etc, 'add', '--force', d.mnt / 'key')
    eq(warns(), True, 'ignored too late')

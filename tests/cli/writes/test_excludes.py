"""`coterie apply --exclude` and `--chmod`, beside rsync, and the guide's recipe for git."""
import os
import random
import re
import shutil
from pathlib import Path

from daemon import BIN
from harness import at_least, eq, group_options, test
from machine import run
from transactions import snapshot

group_options(__name__, labels=['asan-nightly'])

RECIPES = Path(__file__).resolve().parents[3] / 'docs/guide/recipes.md'
DIRECTORIES = 'a', 'ab', 'keys'
FILES = 'b', 'k.key', '.key', 'a*', 'x\\y'
PIECES = (*DIRECTORIES, *FILES, '*', '*', '**', '***', '*.key', 'a**', '**b', '?', 'a?', '[ab]',
          '[!a]*', '[[:alpha:]]', 'a\\*', '[a-k]*s')


def grow(root, rng, text, depth=3):
    root.mkdir()
    for name in rng.sample(FILES, 3):
        (root / name).write_text(text)
    for name in rng.sample(DIRECTORIES, 2 if depth > 1 else 0):
        grow(root / name, rng, text, depth - 1)


def random_pattern(rng):
    names = '/'.join(rng.choices(PIECES, k=rng.choice((1, 1, 2, 2, 3))))
    return rng.choice(('', '', '/')) + names + rng.choice(('', '', '', '/'))


@test(programs=['rsync'])
def the_result_is_that_of_rsync(t):
    d, rng, effective = t.daemon(), random.Random(1), 0
    source, ours, theirs = t.dir / 'source', d.mnt / 'ours', t.dir / 'theirs'
    chosen = [['/keys'], ['keys/'], ['keys/***'], ['/a/**'], ['**/b'], ['/**/b'], ['*.key', 'ab']]
    for patterns in chosen + [[random_pattern(rng) for _ in range(1 + n % 2)] for n in range(150)]:
        for directory in source, ours, theirs:
            shutil.rmtree(directory, ignore_errors=True)
        grow(source, rng, 'newer')
        grow(theirs, rng, 'old')
        shutil.copytree(theirs, ours)
        options = ['--delete', *(f'--exclude={pattern}' for pattern in patterns)]
        run('rsync', '-a', *options, f'{source}/', theirs)
        d.coterie('apply', source, '--to', ours, *options)
        eq(snapshot(ours), snapshot(theirs), patterns)
        effective += snapshot(ours) != snapshot(source)
    at_least(effective, 80, 'cases in which a pattern matched')


@test(programs=['rsync'])
def chmod_gives_new_paths_the_modes_that_rsync_does(t):
    d, rng, source = t.daemon(), random.Random(1), t.dir / 'source'
    run('sh', '-ec', 'mkdir -p source/d; cd source; touch a b c; chmod 600 a; chmod 751 b; '
        'chmod 4664 c; chmod 1750 d; ln -s a link', cwd=t.dir)

    def clause():
        symbolic = (''.join(rng.sample('ugoa', rng.choice((1, 1, 2)))) + rng.choice('+-=')
                    + ''.join(rng.sample('rw' + rng.choice('xX'), rng.randrange(3))))
        return rng.choice(('', '', 'D', 'F')) + rng.choice(
            (symbolic, symbolic, f'{rng.randrange(0o10000):o}', 'g+s', 'u-s', 'o+t', 'a-t'))
    for n in range(60):
        option = '--chmod=' + ','.join(clause() for _ in range(1 + n % 3))
        run('rsync', '-a', option, f'{source}/', t.dir / f'theirs{n}')
        d.coterie('apply', source, '--to', d.mnt / str(n), option)
        eq(snapshot(d.mnt / str(n)), snapshot(t.dir / f'theirs{n}'), option)
    for text in 'D', '755,', '888', '17777', 'u', 'u+z', 'DF755', 'go-w, a+r', '\ufeff755':
        done = d.coterie('apply', source, f'--chmod={text}', check=False)
        eq((done.returncode, 'such as D755,F644' in done.stderr), (2, True), done.stderr)


@test
def nothing_replaces_a_directory_with_excluded_paths(t):
    d, source = t.daemon(), t.dir / 'source'
    source.mkdir()
    (source / 'keys').write_text('a file')
    (d.mnt / 'keys').mkdir()
    (d.mnt / 'keys/site.key').write_text('secret')
    before = snapshot(d.mnt)
    for pattern, status, says in (
            ('*.key', 1, 'would delete a site.key'), ('keys/', 1, 'this directory is excluded'),
            ('/keys', 0, ''), ('/', 2, 'matches nothing'), ('./keys', 2, 'write /NAME'),
            (f'{d.mnt}/keys', 2, 'write /NAME'), ('*.{key,pem}', 2, 'braces'), ('', 2, ''),
            ('*.key,*.pem', 2, 'one pattern'), ('- keys', 2, 'filter'), ('k[ey', 2, 'bracket')):
        done = d.coterie('apply', source, '--to', d.mnt, '--delete', f'--exclude={pattern}',
                         check=False)
        eq((done.returncode, says in done.stderr, snapshot(d.mnt)), (status, True, before), done)


@test(programs=['git'])
def the_recipe_for_git_keeps_keys_and_empty_directories(t):
    d = t.daemon()
    script = re.search(r"deploy-nginx <<'END'\n(.*?)END\n", RECIPES.read_text(), re.S)[1]
    script = script.replace('/etc/cluster.d', str(d.mnt)).replace('coterie service wait', ':')
    (t.dir / 'deploy').write_text(script)
    os.environ.update(PATH=f'{BIN}:{os.environ["PATH"]}', COTERIE_RUN_DIR=str(d.run_dir))
    commit = 'git add -A; git -c user.name=a -c user.email=a@example.org commit -qm next'
    run('sh', '-ec', f'''umask 022; cd {d.mnt}
        mkdir -p nginx/modules-enabled nginx/old nginx/conf.d
        mkdir -m 700 nginx/private nginx/conf.d/unused
        echo 1 | tee nginx/nginx.conf nginx/old/f >nginx/conf.d/site.conf
        git init -q {t.dir}/repo; cp -a nginx {t.dir}/repo
        umask 077; echo secret | tee nginx/site.pem >nginx/private/site.key
        cd {t.dir}/repo; {commit}''')
    wanted = snapshot(d.mnt)
    deploy = f'sh {t.dir}/deploy file://{t.dir}/repo'
    eq((run('sh', '-ec', deploy).stdout, snapshot(d.mnt)), ('', wanted))
    run('sh', '-ec', f'cd {t.dir}/repo/nginx; rm -r old; touch conf.d/.gitkeep; '
                     f'rm conf.d/site.conf; {commit}; {deploy}')
    for gone in 'old', 'old/f', 'conf.d/site.conf':
        del wanted[f'nginx/{gone}']
    eq(snapshot(d.mnt), wanted)

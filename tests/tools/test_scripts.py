"""The project's scripts fail when they should. Each test runs them in a small project."""
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / 'tests/lib'), str(ROOT / 'tests/schedule')]
import unchanged  # noqa: E402
from daemon import process_state, wait_until  # noqa: E402

COPIED = (*(path for path in unchanged.inputs()['tools.scripts']
            if not path.startswith('tests/tools/')),
          'tests/schedule/costs.txt', 'tests/schedule/inputs.toml', 'tests/schedule/passed.txt')
NULL_DEREFERENCE = 'int f(void) {\n        int *p = 0;\n        return *p;\n}\n'
UNTYPED = 'def f(x):\n    return x\n'
FAULTS = (('clang-format', 'tests/a.c', 'int  x;\n'),
          ('clang-format', 'src/a.h', 'int  x;\n'),
          ('clang-tidy', 'tests/a.c', NULL_DEREFERENCE),
          ('clang-tidy', 'src/a.h', NULL_DEREFERENCE),
          ('flake8', 'tests/a b.py', 'import os\n'),
          ('mypy', 'bench/a.py', UNTYPED),
          ('shellcheck', '.ci/script', '#!/bin/sh\necho $1\n'))


class Project(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cache = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, COTERIE_CACHE=str(self.cache / 'new')))
        for name in COPIED:
            self.write(name, (ROOT / name).read_text())

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
        return path

    def expect(self, status, text, *command, **env):
        done = subprocess.run(command, cwd=self.root, env={**os.environ, **env}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, status, done.stdout)
        self.assertIn(text, done.stdout)
        return done.stdout

    def path_with(self, *programs):
        (self.root / 'bin').mkdir()
        for program in programs:
            (self.root / 'bin' / program).symlink_to(shutil.which(program))
        return str(self.root / 'bin')


class Lint(Project):
    def setUp(self):
        super().setUp()
        self.exempt()
        self.write('build/compile_commands.json', json.dumps(
            [{'directory': str(self.root), 'file': 'tests/a.c', 'command': 'cc -c tests/a.c'}]))

    def exempt(self, *names):
        self.write('tools/lint-exempt.txt', '\n'.join(COPIED + names))

    def test_faults_are_found_unless_exempt(self):
        for linter, name, text in FAULTS:
            with self.subTest(linter=linter, name=name):
                path = self.write(name, text)
                self.exempt()
                self.expect(1, name, 'tools/lint.py', '--only', linter)
                self.exempt(name)
                self.expect(0, '5 passed, 0 failed', 'tools/lint.py')
                path.unlink()

    def test_precompiled_header_hides_no_missing_include(self):
        header = self.write('build/cmake_pch.h', '#include <stddef.h>\n')
        self.write('build/compile_commands.json', json.dumps(
            [{'directory': str(self.root), 'file': 'tests/a.c',
              'command': f'cc -Winvalid-pch -include {header} -c tests/a.c'}]))
        self.write('tests/a.c', 'size_t x;\n')
        self.expect(1, "unknown type name 'size_t'", 'tools/lint.py', '--only', 'clang-tidy')

    def test_header_is_checked_with_its_source(self):
        self.write('tests/a.c', '#include "a.h"\n')
        for text, parsed in ('enum { A = sizeof(sizeof(int)) };\n', 1), (NULL_DEREFERENCE, 2):
            self.write('tests/a.h', text)
            self.exempt()
            self.expect(1, f'({parsed} files)', 'tools/lint.py', '--only', 'clang-tidy')
            self.exempt('tests/a.h')
            self.expect(0, '(1 files)', 'tools/lint.py', '--only', 'clang-tidy')

    def test_a_pass_is_kept_until_an_input_changes(self):
        def runs(status):
            log.write_text('')
            self.expect(status, '', 'tools/lint.py', '--only', 'clang-tidy',
                        PATH=f'{self.root}/bin:{os.environ["PATH"]}')
            return log.read_text().count('tests/a.c')

        log, tidy = self.root / 'log', shutil.which('clang-tidy-22')
        self.write('bin/clang-tidy-22', f'#!/bin/sh\necho "$@" >>{log}; exec {tidy} "$@"\n')
        self.write('tests/a.c', '#include "b.h"\nnumber x;\n')
        self.write('tests/b.h', '#include "c.h"\n')
        self.write('tests/c.h', 'typedef int number;\n')
        self.assertEqual([runs(0), runs(0)], [1, 0])
        for name, old, new in (('.clang-tidy', '\n', '\n\n'),
                               ('build/compile_commands.json', 'cc', 'cc -DX')):
            self.write(name, (self.root / name).read_text().replace(old, new, 1))
            self.assertEqual(runs(0), 1)
        self.write('tests/c.h', '')
        self.assertEqual([runs(1), runs(1)], [1, 1])

    def test_new_directories_are_checked(self):
        self.expect(0, '', 'git', 'init')
        self.write('contrib/a.py', 'import os\n')
        self.expect(1, 'contrib/a.py', 'tools/lint.py', '--only', 'flake8')

    def test_tests_need_no_types(self):
        self.write('tests/a.py', UNTYPED)
        self.expect(0, 'flake8 (1 files)', 'tools/lint.py')

    def test_stale_exemption_fails(self):
        self.exempt('src/moved.c')
        self.expect(1, 'src/moved.c', 'tools/lint.py')

    def test_missing_tools_fail(self):
        path = self.path_with('realpath')
        self.expect(1, '0 passed, 5 failed', sys.executable, 'tools/lint.py', PATH=path)
        self.expect(1, 'is not installed', 'cmake/lint.sh', '.', PATH=path)


class SmallSuite(Project):
    def prepare(self, script, label='quick'):
        """Ten entries that pass, and one that runs the script."""
        self.write('tools/install-packages.sh', '#!/bin/sh\n')
        self.write('tests/schedule/budget.toml', '')
        entry = self.write('entry', '#!/bin/sh\n' + script)
        self.write('CMakeLists.txt', f'''cmake_minimum_required(VERSION 4.4)
            project(small NONE)
            enable_testing()
            foreach(n RANGE 9)
              add_test(NAME good${{n}} COMMAND true)
              set_tests_properties(good${{n}} PROPERTIES LABELS quick)
            endforeach()
            set_tests_properties(good9 PROPERTIES LABELS "quick;background")
            add_subdirectory(tests/schedule)
            add_test(NAME entry COMMAND {entry})
            set_tests_properties(entry PROPERTIES LABELS "{label}" SKIP_RETURN_CODE 77)\n''')

    def add_program(self, source):
        self.write('a.c', source)
        with open(self.root / 'CMakeLists.txt', 'a') as f:
            f.write('enable_language(C)\ninclude(cmake/CoterieCompiler.cmake)\n')
            f.write('add_executable(programs a.c)\nadd_custom_target(python_tests)\n'
                    'add_dependencies(python_tests programs)\n')

    def add_entry(self, name, labels, script='true', properties=''):
        """Each of its runs adds a line to the file that ran() reads."""
        path = self.write(f'tests/{name}', f'#!/bin/sh\necho {name} >>{self.cache}/ran\n{script}\n')
        with open(self.root / 'CMakeLists.txt', 'a') as f:
            f.write(f'add_test(NAME {name} COMMAND {path})\nset_tests_properties({name} PROPERTIES '
                    f'LABELS "{labels}" SKIP_RETURN_CODE 77 {properties})\n')

    def ran(self, status, text, *words):
        (self.cache / 'ran').write_text('')
        self.expect(status, text, 'env', '--default-signal', 'tools/test.sh', *words)
        return (self.cache / 'ran').read_text().split()


class Changed(SmallSuite):
    def setUp(self):
        super().setUp()
        self.prepare('true')
        self.add_entry('layers.a', 'quick', f'test ! -e {self.root}/src/a/bad')
        for name, label in ('a.one', 'full'), ('a.long', 'nightly'), ('b.one', 'standard'):
            self.add_entry(name, label)
        self.write('tests/schedule/changed.toml', 'row = [{paths=["src/a/*"], entries=["a.*"]}]')
        self.write('tests/lib/run.py', 'from registry import *\n'
                   'options = argument_parser("").parse_args()\n'
                   'for _, _, tests in select(options, groups_in(Path(__file__).parent)):\n'
                   f'    print(*(t.function() for t in tests), file=open("{self.cache}/ran", "a"))')
        self.write('tests/lib/CMakeLists.txt', f'set(Python3_EXECUTABLE {sys.executable})\n'
                   'configure_file(entries.cmake.in e.cmake @ONLY)\n'
                   'set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES e.cmake)\n')
        with open(self.root / 'CMakeLists.txt', 'a') as f:
            f.write('add_subdirectory(tests/lib)\n')
        self.write('tests/lib/helper.py', '')
        self.write_group(same='"same"', edited='"old"')
        self.write('.gitignore', '/build*\n__pycache__\n')
        self.expect(0, '', 'sh', '-ec', 'git init; git add .; '
                    'git -c user.name=a -c user.email=a@example.org commit -m first')

    def write_group(self, **results):
        self.write('tests/lib/test_g.py', 'from registry import *\nimport helper\n' + ''.join(
            f'@test\ndef {name}(): return {result}\n' for name, result in results.items()))

    def test_paths_choose_the_entries(self):
        for path, more in (('src/a/x', ['a.one']),
                           ('tests/lib/helper.py', ['a.one', 'same', 'old']),
                           ('unknown', ['a.one', 'same', 'old', 'b.one'])):
            self.write(path, '\n')
            first, *rest = self.ran(0, 'nightly tier: a.long', 'changed', 'HEAD')
            self.assertEqual((first, sorted(rest)), ('layers.a', sorted(more)))

    def test_a_static_failure_ends_the_run(self):
        self.write('src/a/bad', '')
        self.assertEqual(self.ran(1, '0 passed, 1 failed', 'changed', 'HEAD'), ['layers.a'])
        self.ran(2, 'HAED is not a commit', 'changed', 'HAED')

    def test_new_and_edited_tests_are_repeated(self):
        self.write_group(same='"same"', edited='"edited"', new='"new"')
        self.assertEqual(self.ran(0, '', 'changed', 'HEAD'),
                         ['layers.a', 'same'] + 6 * ['edited', 'new'])
        self.write_group(unsteady=f'1 / (len(open("{self.cache}/ran").readlines()) - 4)')
        self.ran(1, 'ZeroDivisionError', 'changed', 'HEAD')


class Rotation(SmallSuite):
    def test_nightly_begins_with_the_oldest_and_draws_seeds(self):
        self.prepare('true')
        self.add_program('int main(void) { return 0; }\n')
        self.write('CMakeLists.txt', (self.root / 'CMakeLists.txt').read_text().replace(
            'quick', 'full'))
        self.add_entry('one', 'nightly', f'echo $COTERIE_SIM_FIRST >>{self.cache}/seeds')
        self.add_entry('two', 'full;asan-nightly', f'echo $COTERIE_SIM_FIRST >>{self.cache}/seeds')
        runs = [self.ran(0, '1 entries are left', 'nightly', '--minutes', '0') for _ in range(3)]
        self.assertEqual((sorted(runs[:2]), runs[2]), ([['one'], ['two']], runs[0]))
        self.assertEqual(len(set((self.cache / 'seeds').read_text().split())), 3)
        self.assertEqual(sorted(self.ran(0, '2 passed', 'nightly', '--minutes', '600')),
                         ['one', 'two'])
        self.assertNotIn('never', self.expect(0, 'two-asan', 'tests/schedule/rotation.py',
                                              '--list', 'nightly'))
        self.ran(2, 'usage', 'nightly', '--minutes', '2h')

    def test_entries_pass_one_that_must_wait(self):
        """The first ends only when the last has run, and those between wait for the first."""
        self.prepare('true')
        ran = self.cache / 'ran'
        self.add_entry('first', 'nightly;release', f'until grep -q last {ran}; do sleep 0.1; done',
                       'COST 4 FIXTURES_SETUP p TIMEOUT 300')
        self.add_entry('serial', 'nightly;release', properties='COST 3 RUN_SERIAL ON')
        self.add_entry('user', 'nightly;release', properties='COST 2 FIXTURES_REQUIRED p')
        self.add_entry('last', 'nightly;release', properties='COST 1')
        order = self.ran(0, '\n4 passed, 0 failed', 'release')
        self.assertCountEqual(order[2:], ['serial', 'user'])

    def test_background_entry_is_nice_and_runs_beside_a_serial_one(self):
        self.prepare('true')
        nice = self.cache / 'nice'
        self.add_entry('serial', 'soak', f'until test -s {nice}; do sleep 0.1; done',
                       'COST 2 RUN_SERIAL ON TIMEOUT 300')
        self.add_entry('computes', 'soak;background', f'nice >{nice}', 'COST 1')
        self.add_entry('other', 'nightly')
        self.assertCountEqual(self.ran(0, '\n2 passed, 0 failed', 'soak'), ['serial', 'computes'])
        self.assertEqual(nice.read_text(), '19\n')

    def test_guests_run_beside_each_other_only(self):
        """Each guest ends only when the other has begun, unless there is one processor."""
        self.prepare('true')
        ran, has_two = self.cache / 'ran', len(os.sched_getaffinity(0)) > 1
        for name, other, cost in ('guest1', 'guest2', 4), ('guest2', 'guest1', 3):
            wait = f'until grep -q {other} {ran}; do sleep 0.1; done' if has_two else ''
            self.add_entry(name, 'soak;guest', f'{wait}\nsleep 1\n! grep -q cluster {ran}',
                           f'COST {cost} RUN_SERIAL ON TIMEOUT 60')
        self.add_entry('guest3', 'soak;guest', f'sleep 3\n! grep -q cluster {ran}',
                       'COST 2 RUN_SERIAL ON')
        self.add_entry('cluster', 'soak', properties='COST 1')
        self.assertEqual(self.ran(0, '\n4 passed, 0 failed', 'soak')[-1], 'cluster')

    def test_known_failures_are_counted_and_prevent_a_release(self):
        self.prepare('true')
        self.add_entry('one', 'nightly;release', 'echo "KNOWN    a: why"; echo 1 passed, 0 failed')
        self.write('tests/known-failures.toml', '# none\n\n')
        self.ran(0, 'known failures: 1 ', 'release')
        self.write('tests/known-failures.toml', '[[known]]\n')
        self.ran(1, 'must be empty for a release', 'release')

    def test_release_goes_on_after_an_interruption(self):
        self.prepare('true')
        step = self.cache / 'step'
        self.add_entry('setup', 'nightly;release', properties='FIXTURES_SETUP p')
        self.add_entry('user', 'nightly;release', f'. {step}', 'FIXTURES_REQUIRED p')
        self.add_entry('other', 'nightly')
        step.write_text(f'touch {step}.began; exec sleep 600')
        with subprocess.Popen(['env', '--default-signal', 'tools/test.sh', 'release'],
                              cwd=self.root, stdout=subprocess.DEVNULL, process_group=0) as script:
            wait_until(step.with_suffix('.began').exists, 900, 'the second entry')
            os.killpg(script.pid, signal.SIGINT)
        for status in 1, 77:
            step.write_text(f'exit {status}')
            self.assertEqual(self.ran(1, '\n1 passed, 1 failed', 'release'), ['user'])
        step.write_text('')
        for wanted in ['user'], []:
            self.assertEqual(self.ran(0, '\n2 passed, 0 failed', 'release'), wanted)
        self.write('src/changed.c', '')
        self.assertEqual(self.ran(0, '', 'release'), ['setup', 'user'])


class Tier(SmallSuite):
    def test_another_clone_compiles_nothing(self):
        self.prepare('true')
        with open(self.root / 'CMakeLists.txt', 'a') as f:
            f.write('include(cmake/CoterieCache.cmake)\n')
        self.add_program('int main(void) { return 0; }\n')
        other = shutil.copytree(self.root, self.cache / 'clone')
        for n, clone in enumerate((self.root, other)):
            log = self.cache / f'log{n}'
            self.expect(0, '', clone / 'tools/test.sh', 'quick', CCACHE_STATSLOG=str(log))
        self.assertEqual(log.read_text().count('direct_cache_hit'), 1)

    def test_no_second_try(self):
        self.prepare('test -e tried || { touch tried; exit 1; }')
        self.expect(1, '\n10 passed, 1 failed\n', 'tools/test.sh', 'quick')

    def test_unlisted_skip_fails_only_if_strict(self):
        self.prepare('echo "skipped: no luck"; exit 77')
        self.expect(0, 'SKIPPED  in entry: 1 (no luck)', 'tools/test.sh', 'quick', CI='true')
        self.expect(1, 'allowed-skips.toml: no luck', 'tools/test.sh', '--strict', 'quick')

    def test_skips_take_one_line_with_the_remedy(self):
        self.prepare('for n in 1 2; do echo "skipped  t$n  needs FUSE: error $n"; done; exit 77')
        said = self.expect(0, '2 for lack of FUSE (run "modprobe fuse"', 'tools/test.sh', CI='true')
        self.assertEqual(said.count('SKIPPED'), 1)

    def test_background_entry_is_nice_and_its_failure_counts(self):
        self.prepare('sleep 1; echo "failed at nice $(nice)"; exit 1', 'quick;background')
        said = self.expect(1, 'FAILED   entry: at nice 19 (background)', 'tools/test.sh')
        self.assertIn('\n10 passed, 1 failed\n', said)

    def test_interrupt_ends_the_background(self):
        pid = self.write('pid', '')
        self.prepare(f'echo $$ >{pid}; exec sleep 600', 'quick;background')
        with subprocess.Popen(['env', '--default-signal', 'tools/test.sh'], cwd=self.root,
                              stdout=subprocess.DEVNULL, process_group=0) as script:
            wait_until(pid.read_text, 900, 'the start of the entry')
            os.killpg(script.pid, signal.SIGINT)
        wait_until(lambda: not process_state(int(pid.read_text())), 300, 'its end')

    def test_recorded_costs_order_the_entries(self):
        self.prepare('true')
        self.expect(2, 'run tools/test.sh first', 'tests/schedule/record.py')
        self.write('build/results/a.xml', '<a><testcase name="good7" status="run" time="9.5"/>'
                   '<testcase name="good3" status="fail" time="900"/></a>')
        self.expect(0, 'recorded 1 entries', 'tests/schedule/record.py')
        started = re.findall(r'Start +\d+: (good[0-8])', self.expect(0, '', 'tools/test.sh'))
        self.assertEqual(started[0], 'good7')
        self.expect(0, 'recorded 11 entries', 'tests/schedule/record.py')

    def test_the_full_tier_runs_a_listed_entry_until_it_has_passed_on_its_inputs(self):
        self.prepare('true')
        self.add_program('int main(void) { return 0; }\n')
        self.add_entry('sanitized', 'full;asan;tsan')
        self.add_entry('listed', 'standard', f'grep -q good {self.root}/src/a')
        self.write('tests/schedule/inputs.toml', 'listed = ["src/*"]')
        for text, status in ('good', 0), ('bad', 1):
            self.write('src/a', text)
            self.assertIn('listed', self.ran(status, '', 'full'))
            self.expect(0, '', 'tests/schedule/record.py')
        self.assertIn('listed', self.ran(1, '', 'full'))
        self.write('src/a', 'good')
        self.assertNotIn('listed', self.ran(0, 'inputs.toml): listed', 'full'))
        self.assertIn('listed', self.ran(0, '', 'standard'))

    def test_a_tier_must_stay_within_its_budget(self):
        self.prepare('echo "2 passed, 0 failed"', 'standard')
        self.write('tests/schedule/budget.toml', 'standard = 100\nfull = 110\n')
        self.add_entry('sanitized', 'full;asan;tsan')
        rows = '#\nsanitized 900 1\nsanitized-asan 4 1\nsanitized-tsan 6 1\n' + ''.join(
            f'good{n} 1 1\n' for n in range(10))
        self.write('tests/schedule/costs.txt', rows)
        self.expect(1, 'record.py --new after they have passed: entry', 'tools/test.sh')
        self.expect(0, 'recorded 1 entries', 'tests/schedule/record.py', '--new')
        check = sys.executable, 'tests/schedule/budget.py', 'build'
        self.expect(0, '', *check)
        for row, status, text in (('entry 90 2', 0, ''),
                                  ('entry 91 2', 1, 'standard tier costs 101 s, but'),
                                  ('entry 46 1', 1, 'standard tier costs 102 s, but'),
                                  ('entry 90 2\nsanitized-tsan 7 1', 1, 'full tier costs 111 s')):
            self.write('tests/schedule/costs.txt', f'{rows}{row}\n')
            self.expect(status, text, *check)

    def test_the_sanitizer_build_has_only_what_its_entries_need(self):
        self.prepare('true', 'full;tsan')
        self.add_program('int main(void) { return 0; }\n')
        with open(self.root / 'CMakeLists.txt', 'a') as f:
            f.write('set(CMAKE_TEST_BUILD_DEPENDS ON)\n')
            for name, labels in ('needed', 'full;asan'), ('other', 'full'):
                f.write(f'add_executable({name} a.c)\nadd_test(NAME {name} COMMAND {name})\n'
                        f'set_tests_properties({name} PROPERTIES LABELS "{labels}")\n')
        self.expect(0, '\n14 passed, 0 failed\n', 'tools/test.sh', 'full')
        self.assertEqual([(self.root / 'build/test-asan' / name).exists()
                          for name in ('needed', 'other')], [True, False])

    def test_entry_without_a_tier_fails(self):
        self.prepare('true', label='other')
        self.expect(1, 'no tier runs these entries', 'tools/test.sh', 'quick')

    def test_default_tier_is_standard(self):
        for label, passed in ('standard', 11), ('full', 10):
            self.prepare('true', label)
            self.expect(0, f'\n{passed} passed, 0 failed\n', 'tools/test.sh')
            self.expect(0, '\n10 passed, 0 failed\n', 'tools/test.sh', 'quick')
        self.assertEqual(list(self.root.glob('build/*san')), [])

    def test_full_runs_every_lower_tier_in_folders_of_its_own(self):
        self.prepare('true', 'standard')
        self.add_program('int main(void) { return 0; }\n')
        with open(self.root / 'CMakeLists.txt', 'a') as f:
            f.write('set_tests_properties(good0 PROPERTIES LABELS "full;asan;tsan")\n')
        self.expect(0, '\n12 passed, 0 failed\n', 'tools/test.sh', 'full')
        self.assertEqual(sorted(path.parent.name for path in self.root.glob('build/*/build.ninja')),
                         ['test-asan', 'test-tsan'])

    def test_failed_sanitizer_build_counts(self):
        self.prepare('true', 'full;asan;tsan')
        self.add_program('#ifndef __SANITIZE_ADDRESS__\nint main(void) { return 0; }\n#endif\n')
        said = self.expect(1, 'FAILED   build of build/test-asan', 'tools/test.sh', 'full')
        self.assertIn('\n11 passed, 1 failed\n', said)

    def test_earlier_build_is_reused_and_warnings_fail_in_ci(self):
        self.prepare('true')
        self.add_program('int main(void) { int unused; return 0; }\n')
        self.expect(0, 'unused variable', 'sh', '-c', 'cmake --preset default && ninja -C build')
        self.expect(0, '11 passed, 0 failed', 'tools/test.sh', CI='true')
        self.assertIn('no work to do', (self.root / 'build.log').read_text())
        self.expect(1, 'FAILED   build of build', '.ci/run')

    def test_summary(self):
        self.prepare('true')
        lines = self.expect(0, '', 'tools/test.sh', 'quick').splitlines()
        rows = [re.fullmatch(r'(?: +\d+){4}  (.*)', line)[1] for line in lines[-18:-13]]
        self.assertCountEqual(rows, ['packages', 'build: release', 'tests: release',
                                     'tests: background', 'total'])
        self.assertEqual((lines[-13], lines[-1]), ('slowest entries:', '11 passed, 0 failed'))


class Registry(Project):
    RUN = (sys.executable, 'tests/lib/run.py')

    def prepare(self, options='', tier='nightly'):
        self.write(self.RUN[1], 'from registry import *\n'
                   'options = argument_parser("").parse_args()\n'
                   'for _, _, tests in select(options, groups_in("tests/lib")):\n'
                   '    print("ran", *(t.function() for t in tests), end=".")\n')
        self.write('tests/lib/test_g.py',
                   f'from registry import *\ngroup_options(__name__, {options})\n'
                   '@test\ndef a(): return volume("small", "large", soak="largest")\n'
                   f'@test(tier="{tier}")\ndef b(): return "b"\n')

    def test_each_tier_runs_its_tests(self):
        for options, nightly, soak in (('', ['b'], []), ('long=True', ['large b'], ['largest b']),
                                       ('long=["a"]', ['b', 'large'], ['largest']),
                                       ('steps=True', ['small b'], [])):
            self.prepare(options)
            self.write('CTestTestfile.cmake', self.expect(0, '', *self.RUN, '--ctest'))
            for tier, wanted in ('full', ['small']), ('nightly', nightly), ('soak', soak):
                said = self.expect(0, '', 'ctest', '-V', '-L', tier)
                self.assertEqual(re.findall(r': ran (.*)\.', said), wanted)

    def test_list_and_run_one(self):
        self.prepare()
        self.expect(0, 'g a full\ng b nightly\n', *self.RUN, '--list')
        self.expect(0, 'ran b.', *self.RUN, '--only', 'b')
        self.expect(1, 'no such test: c', *self.RUN, '--only', 'c')
        self.expect(1, 'choose no test', *self.RUN, 'g', '--tier', 'quick')

    def test_unknown_tier_fails(self):
        self.prepare(tier='weekly')
        self.expect(1, "unknown tier 'weekly'", *self.RUN, '--ctest')


class Releases(Project):
    def test_missing_commits_are_explained(self):
        script, reason = 'tests/lib/releases.py', 'which a tarball or shallow clone lacks'
        self.expect(77, reason, sys.executable, script, 'build')
        self.expect(0, '', 'sh', '-ec', 'git init; git add tests; for n in 1 2; do git '
                    '-c user.name=a -c user.email=a@example.org commit --allow-empty -m $n; done; '
                    'git clone --depth 1 "file://$PWD" shallow')
        self.expect(77, reason, sys.executable, 'shallow/' + script, 'build')
        self.expect(77, 'this repository lacks', sys.executable, script, 'build')


class Cluster(Project):
    def test_missing_programs_are_named_first(self):
        path = self.path_with('dirname', 'corosync', 'mount', 'umount', 'losetup', 'unshare',
                              'nsenter', 'setsid', 'hostname', 'find', 'awk')
        self.write('bin/id', '#!/bin/sh\necho 0\n')
        self.expect(1, 'ip mkfs.ext4; install with: apt-get install iproute2 e2fsprogs\n',
                    'tools/cluster.sh', '--dir', 'cluster', 'up', PATH=path)
        self.assertFalse((self.root / 'cluster').exists())

    def start(self, *command):
        process = self.enterContext(
            subprocess.Popen(command, cwd=self.root, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def wait_for(self, pattern, path):
        wait_until(lambda: re.search(pattern, path.read_text()), 100, f'{pattern} in {path}')

    def test_stop_returns_only_when_no_thread_runs(self):
        os.mkfifo(self.root / 'fifo')
        as_root = ['--map-root-user'] if os.geteuid() else []
        daemon = self.start('unshare', *as_root, '--pid', '--kill-child', sys.executable,
                            ROOT / 'tests/tools/slow_to_stop.py', 'fifo')
        pid = int(daemon.stdout.readline())
        self.write('cluster/node1/init.pid', str(pid))
        self.wait_for(r'\d', Path(f'/proc/{pid}/task/{pid}/children'))
        stop = self.start('tools/cluster.sh', '--dir', 'cluster', 'stop', '1', 'daemon')
        self.wait_for(r'ShdPnd:\s0*[1-9a-f]', Path(f'/proc/{pid}/status'))
        self.assertRaises(subprocess.TimeoutExpired, stop.wait, 1)
        (self.root / 'fifo').write_text('')
        self.assertEqual(stop.wait(), 0)
        self.assertEqual([stat.read_text().split()[2]
                          for stat in Path(f'/proc/{pid}/task').glob('*/stat')], ['T', 'T'])


if __name__ == '__main__':
    if sys.argv[1:] == ['--list']:  # each name is an argument that runs only this test
        for suite in unittest.defaultTestLoader.loadTestsFromModule(sys.modules[__name__]):
            for case in suite:
                print(case.id().removeprefix('__main__.'))
    else:
        unittest.main()

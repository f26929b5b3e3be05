#!/usr/bin/env python3
"""Reads from programs whether they are hardened, as cmake/CoterieHarden.cmake asks.

usage: hardening.py COMPILER SOURCE-DIR BUILD-DIR PROGRAM...
"""
import re
import subprocess
import sys
import tempfile
from pathlib import Path

# What readelf prints for a hardened program, also for a stripped one.
SIGNS = {
    'position independence': r'\(FLAGS_1\).*\bPIE\b',
    'immediate binding': r'\(FLAGS_1\).*\bNOW\b',
    'read-only relocations': r'^ *GNU_RELRO ',
    'a stack that is not executable': r'^ *GNU_STACK .* RW +0x',
    'a stack protector': r' UND __stack_chk_fail@',
    'fortified calls': r' UND __\w+_chk@',
}
# The options that leave no such sign. GCC records them for each source in the debug information.
OPTIONS = ('-fhardened', '-fstrict-flex-arrays=3', '-fzero-init-padding-bits=all')
PRODUCER = re.compile(r'DW_AT_producer .*(GNU C23 .*)')

PLANTED_SOURCE = '#include <stdio.h>\nint main(void) { return puts(__FILE__); }\n'
PLANTED_OPTIONS = ('-std=gnu23', '-g', '-no-pie', '-fno-stack-protector',
                   '-Wl,-z,lazy,-z,norelro,-z,execstack')


def readelf(program, *options):
    return subprocess.check_output(['readelf', '--wide', *options, program], errors='replace')


def faults_of_build(program, directories):
    """What is wrong with a program, or its debug symbols, that was built in these directories."""
    content = Path(program).read_bytes()
    found = [f'contains the path {directory}' for directory in directories
             if re.search(rb'(?<![\w./-])%s[/\0]' % re.escape(bytes(directory)), content)]
    producers = PRODUCER.findall(readelf(program, '--debug-dump=info', '--dwarf-depth=1'))
    found += [f'has a source that was compiled without {option}' for option in OPTIONS
              if any(option not in producer.split() for producer in producers)]
    return found


def faults(program, directories):
    headers = readelf(program, '--program-headers', '--dynamic', '--dyn-syms')
    found = [f'lacks {name}' for name, sign in SIGNS.items() if not re.search(sign, headers, re.M)]
    return found + faults_of_build(program, directories)


def faults_of_planted(compiler):
    with tempfile.TemporaryDirectory() as name:
        source, program = Path(name, 'planted.c'), Path(name, 'planted')
        source.write_text(PLANTED_SOURCE)
        subprocess.run([compiler, *PLANTED_OPTIONS, source, '-o', program], check=True)
        return faults(program, [Path(name)])


def main():
    compiler, source, build, *programs = sys.argv[1:]
    failed = 0
    for program in programs:
        if found := faults(program, [Path(source), Path(build)]):
            print(f'failed   {Path(program).name} {", ".join(found)}')
            failed += 1
    found = faults_of_planted(compiler)
    if len(found) != len(SIGNS) + 1 + len(OPTIONS):
        print(f'failed   a program without any hardening only {", ".join(found)}')
        failed += 1
    print(f'{len(programs) + 1 - failed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())

"""The README's chart: bytes at the device per byte of content, by file size."""
import subprocess
from collections.abc import Sequence
from pathlib import Path

PANELS = {'isolated': 'One edit at a time', 'burst': 'Many files in a burst'}
STYLES = {'pmxcfs': ('pmxcfs', '#000000', 13),
          'random': ('Coterie, random bytes', '#0072b2', 7),
          'text': ('Coterie, text', '#009e73', 9)}
SETTINGS = '''
set terminal svg size 820,400 font "sans,13" background "white"
set logscale x 2; set xrange [100:1400000]; set logscale y; set yrange [0.2:500]
set ytics nomirror (0.3, 1, 3, 10, 30, 100, 300)
set xtics nomirror ("128 B" 128, "1 KiB" 1024, "8 KiB" 8192, "128 KiB" 131072, "1 MiB" 1048576)
set border 3; set grid ytics lc "#dddddd" lt 1; set key top right
set xlabel "file size"; set ylabel "bytes to disk per byte of content"
set multiplot layout 1,2
'''


def draw(target: Path, results: Sequence[tuple[str, str, int, float]]) -> None:
    """A result has the pattern, the curve, the file size and the bytes per replace."""
    script = f'set output "{target}"\n{SETTINGS}'
    for pattern, heading in PANELS.items():
        curves = []
        for curve, (title, color, mark) in STYLES.items():
            points = ''.join(f'{size} {written / size}\n' for *key, size, written in results
                             if key == [pattern, curve])
            script += f'${curve} << END\n{points}END\n'
            curves.append(f'${curve} with linespoints lc "{color}" lw 2 pt {mark} ps 0.6 '
                          f'title "{title}"')
        script += f'set title "{heading}"\nplot {", ".join(curves)}\n'
    subprocess.run(['gnuplot'], input=script + 'unset multiplot\n', text=True, check=True)

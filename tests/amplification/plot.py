"""The README's plot: bytes at the device per byte of content, by file size."""
import shutil
import subprocess
from pathlib import Path

import real

STYLES = {'pmxcfs': ('pmxcfs', '#000000', 13),
          'random': ('Coterie, random bytes', '#0072b2', 7),
          'PEM': ('Coterie, certificates (PEM)', '#d55e00', 5),
          'text': ('Coterie, configuration text', '#009e73', 9)}
SETTINGS = '''
set logscale x 2; set xrange [900:75000]; set logscale y; set yrange [0.15:150]
set ytics nomirror (0.2, 0.5, 1, 2, 5, 10, 20, 50, 100)
set xtics nomirror ("1 KiB" 1024, "2" 2048, "4" 4096, "8" 8192, "16" 16384, "32" 32768, \
    "64 KiB" 65536)
set border 3; set grid ytics lc "#dddddd" lt 1; set key top right opaque
set title "500 files, each replaced once, then a checkpoint (ext4)"
set xlabel "file size"; set ylabel "bytes to disk per byte of content"
'''


def draw(directory, results):
    """Writes bytes-by-size.svg and .png. Returns the SVG, or None without gnuplot or figures."""
    points = {kind: sorted((r['size'], r['amplification']) for r in results
                           if r.get('pattern') == 'once' and r['kind'] == kind)
              for kind in STYLES}
    if not shutil.which('gnuplot') or any(len(points[kind]) < 2 for kind in real.KINDS):
        return None
    script, curves = SETTINGS, []
    for kind, (title, color, mark) in STYLES.items():
        if not points[kind]:
            continue
        script += f'${kind} << END\n' + ''.join(f'{x} {y}\n' for x, y in points[kind]) + 'END\n'
        curves.append(f'${kind} with linespoints lc "{color}" lw 2 pt {mark} ps 0.6 '
                      f'title "{title}"')
    target = Path(directory) / 'bytes-by-size.svg'
    for terminal, path in (('svg', target), ('pngcairo', target.with_suffix('.png'))):
        script += (f'set terminal {terminal} size 640,400 font "sans,11" background "white"\n'
                   f'set output "{path}"\nplot {", ".join(reversed(curves))}\n')
    subprocess.run(['gnuplot'], input=script, text=True, check=True)
    return str(target)

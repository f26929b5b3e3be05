"""usage: terminal.py COMMAND [KEYS]

Runs COMMAND on a pseudo-terminal, as `ssh -t` does, and prints its output. Types KEYS after it has
printed READY, and answers every question with no."""
import contextlib
import os
import pty
import signal
import sys
import termios

command, *keys = sys.argv[1:]
pid, terminal = pty.fork()
if pid == 0:
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    termios.tcsetwinsize(0, (50, 150))
    os.execvp('bash', ['bash', '-c', command])

output, answered = b'', 0
with contextlib.suppress(OSError):  # EIO: everybody has closed the terminal
    while data := os.read(terminal, 4096):
        output += data
        if keys and b'READY' in output:
            os.write(terminal, keys.pop().encode())
        if output.lower().count(b'y/n]') > answered:
            answered += 1
            os.write(terminal, b'n\n')
os.waitpid(pid, 0)
print(output.decode().replace('\r', ''))

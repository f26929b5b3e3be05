"""A job that lists the signals that it gets in ./signals, until ./finish exists."""
import os
import signal

WATCHED = signal.SIGHUP, signal.SIGINT, signal.SIGUSR1, signal.SIGTERM

signal.pthread_sigmask(signal.SIG_BLOCK, WATCHED)
with open('signals', 'w', buffering=1) as log:
    while (got := signal.sigtimedwait(WATCHED, 0.2)) or not os.path.exists('finish'):
        if got:
            print(signal.Signals(got.si_signo).name, file=log)

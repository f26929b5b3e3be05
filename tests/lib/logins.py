"""The login user of a test's processes, which Coterie shows as the author of their changes."""
import contextlib
from pathlib import Path

LOGIN_UID = 65534
LOGIN = f'echo {LOGIN_UID} >/proc/self/loginuid'  # for a shell; pam_loginuid does the same
SHOWN = 'nobody (as root)'
PIPED = 'nobody(root)'


def leave_login():
    """Makes this process like a service, so that no output depends on who has called sudo."""
    with contextlib.suppress(OSError):  # not root, or a kernel without login users
        Path('/proc/self/loginuid').write_text(str(2**32 - 1))

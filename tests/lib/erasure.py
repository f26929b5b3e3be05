"""Secrets that no compression hides, and a search for them."""
import os
import re
import subprocess
from pathlib import Path

# They lie in a row, in the log, packed in the content file, and in extents of their own.
SIZES = (48, 300, 2000, 20_000, 300_000)
PROBE = 24
# The tag, `low`, the version and the raw length of a batch, and then the start of a zstd frame.
BATCH = re.compile(rb'\x07..\x01.{2,3}(\x28\xb5\x2f\xfd)', re.S)
BATCH_MAX = 256 << 10


def new_secrets():
    return [os.urandom(size) for size in SIZES]


def leak(directory, secrets):
    """Each secret gets a file of its own in a new directory."""
    directory.mkdir()
    for i, secret in enumerate(secrets):
        (directory / str(i)).write_bytes(secret)


def unpacked(data):
    """What the batches in a log hold, also those of earlier salts."""
    return b''.join(subprocess.run(['zstd', '-dc'], input=data[batch.start(1):][:BATCH_MAX],
                                   capture_output=True).stdout  # it fails behind the frame
                    for batch in BATCH.finditer(data))


def found(secrets, *directories):
    """The names of the files below these directories that have a part of a secret."""
    probes = [secret[at:at + PROBE] for secret in secrets
              for at in (0, len(secret) // 2, len(secret) - PROBE)]
    names = set()
    for directory in directories:
        for path in Path(directory).rglob('*'):
            try:
                data = path.read_bytes() if path.is_file() else b''
            except FileNotFoundError:  # an erasure is under way, so its result is still to come
                names.add(path.name)
                continue
            data += unpacked(data)
            if any(probe in data for probe in probes):
                names.add(path.name)
    return sorted(names)

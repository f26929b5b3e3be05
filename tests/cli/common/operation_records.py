"""Writes version 1 conflict records as docs/internals/format.md describes them."""
import struct

from daemon import varint


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def svarint(n):
    return varint(n << 1 if n >= 0 else (-n << 1) - 1)


def bytes_(b):
    b = b.encode() if isinstance(b, str) else b
    return varint(len(b)) + b


def time_(sec, nsec=0):
    return svarint(sec) + struct.pack('<I', nsec)


def head(kind, body, bits=0):
    origin = varint(3) + struct.pack('<Q', 7) + varint(9) + svarint(0)
    caller = varint(1000) + varint(1001) + svarint(4321) + bytes_('vi')
    return bytes([kind, bits]) + origin + caller + time_(1_700_000_000, 5) + body


def create(mode, tail=b''):
    return head(1, varint(1) + bytes_('x') + varint(mode) + varint(12) + varint(34) + tail)


def write(extents, keep=None, size=None, append=False):
    body, end = varint(50), 0
    if keep is not None:
        body += varint(keep)
    if size is not None:
        body += varint(size)
    body += varint(len(extents))
    for offset, length, kind in extents:
        body += varint(offset - end) + varint(length * 2 + kind)
        end = offset + length
    return head(7, body, 2 * (keep is not None) | 4 * (size is not None) | 8 * append)


class Records:
    def __init__(self, db):
        self.dir = db.parent / (db.name + '-conflicts')
        self.dir.mkdir(mode=0o700)
        self.n = 0

    def add(self, op, path='', new_path='', payload=b''):
        self.n += 1
        data = b'CoterieX' + struct.pack('<I', 1) + time_(1_700_000_100, 6)
        data += struct.pack('<QQ', 7, 100 + self.n)
        data += bytes_(path) + bytes_(new_path) + bytes_(op) + bytes_(payload)
        name = '7-%d-%08x' % (100 + self.n, self.n)
        (self.dir / name).write_bytes(data + struct.pack('<I', crc32c(data)))
        return name

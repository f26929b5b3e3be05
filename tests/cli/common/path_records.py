"""Writes conflict records by path, and lists them through the command."""
import json
import stat
import struct

from daemon import varint
from harness import eq
from operation_records import bytes_, crc32c, time_

ENTRY, REMOVAL, SETTING = 1, 2, 3
DIRECTORY = stat.S_IFDIR | 0o755
ACL = struct.pack('<I' + 'HHi' * 5, 2, 1, 6, -1, 2, 4, 77, 4, 4, -1, 16, 4, -1, 32, 0, -1)


def item(path, content=b'', **fields):
    return {'path': path, 'content': content, 'kind': ENTRY, 'status': b'o', 'ino': 0, 'uid': 0,
            'gid': 0, 'mode': stat.S_IFREG | 0o644, 'names': [path], 'xattrs': {}, 'link': '',
            'value': 0, 'flags': 0, 'caller': bytes(3), **fields}


def directory_of(d):
    path = d.db.with_name(d.db.name + '-conflicts')
    path.mkdir(exist_ok=True)
    return path


def save(d, *items, when=1):
    """Writes a file as docs/internals/format.md describes it."""
    def checksum(data):
        return struct.pack('<I', crc32c(data))

    body, index = b''.join(x['status'] for x in items), b''
    for tag, x in enumerate(items):
        content = varint(0) + bytes_(x['content']) if x['content'] else b''
        attributes = x['ino'], x['mode'], x['uid'], x['gid'], len(x['names']), 0, len(x['content'])
        entry = b''.join([
            bytes([x['kind'], x['flags'], 7]), time_(when), varint(7), varint(when),
            struct.pack('<I', tag), varint(0), x['caller'],
            bytes_(x['path']), bytes_(x['link']), bytes_(''), *map(varint, attributes),
            time_(5), time_(6, 7),
            bytes_(b''.join(bytes_(k) + bytes_(v) for k, v in sorted(x['xattrs'].items()))),
            varint(x['value']), varint(28 + len(body)), varint(len(content)), checksum(content)])
        index += bytes_(entry) + checksum(entry)
        body += content
    header = b'CoterieX' + struct.pack('<IIQ', 2, len(items), 28 + len(body))
    path = directory_of(d) / ('%d-0.paths' % when)
    path.write_bytes(header + checksum(header) + body + index)
    return path


def listed(d, *options):
    return json.loads(d.coterie('conflicts', '--json', *options).stdout)


def paths(d, *options):
    return [record['path'] for record in listed(d, *options)]


def refused(d, text, *argv):
    done = d.coterie('conflicts', *argv, check=False)
    eq((done.returncode, text in done.stderr), (1, True), done.stderr)


def assert_quiet(d):
    eq((d.coterie('conflicts').stdout, listed(d), d.status()['conflicts']['records']),
       ('no conflicts\n', [], 0))

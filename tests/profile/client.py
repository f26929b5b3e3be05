#!/usr/bin/env python3
"""A client of the service pve2, through libqb.

As a program it serves `Remote`: it reads requests as lines of JSON and prints the replies. That is
how a test acts as another user, or in the namespaces of a node.
"""
import ctypes
import errno
import json
import os
import struct
import subprocess
import sys

BUFFER = 1 << 20
(VERSIONS, MEMBERS, GUESTS, SET_STATUS, GET_STATUS, GET_FILE, LOG, GET_LOG, _, METRICS, PROPERTY,
 TOKEN, PROPERTIES) = range(1, 14)
PIECES, NEXT_PIECE, MORE, LAST = 1 << 30, 1 << 16, 2, 4


def name(text):
    return text.encode().ljust(256, b'\0')


def strings(*texts):
    return b''.join(text.encode() + b'\0' for text in texts)


def log_body(priority, user, tag, text):
    user, tag = strings(user), strings(tag)
    return bytes([priority, len(user), len(tag)]) + user + tag + text + b'\0'


class Requests:
    """The requests by name. `call` returns (0 or minus errno, body)."""

    def call(self, number, body=b''):
        raise NotImplementedError

    def ask(self, number, body=b''):
        error, reply = self.call(number, body)
        if error:
            raise OSError(-error, os.strerror(-error))
        return reply

    def piece(self, number, body=b''):
        """Returns (0 or minus errno, flags, index, bytes)."""
        error, reply = self.call(number | PIECES, body)
        return error, *struct.unpack_from('<I4xI', reply), reply[16:]

    def next_piece(self, index):
        return self.piece(NEXT_PIECE, struct.pack('<I', index))

    def in_pieces(self, number, body=b''):
        pieces = [self.piece(number, body)]
        while pieces[-1][1] == MORE:
            pieces.append(self.next_piece(len(pieces)))
        assert [p[:3] for p in pieces] == [(0, MORE if p is not pieces[-1] else LAST, index)
                                           for index, p in enumerate(pieces)]
        return b''.join(p[3] for p in pieces)

    def json(self, number, body=b''):
        return json.loads(self.ask(number, body))

    def set(self, key, value):
        self.ask(SET_STATUS, name(key) + value)

    def get(self, key, node=''):
        """None if there is no such key."""
        error, reply = self.call(GET_STATUS, name(key) + name(node))
        return None if error else reply

    def log(self, count=0, user=''):
        return self.json(GET_LOG, struct.pack('<I12x', count) + strings(user))['data']

    def metrics(self):
        lines = self.ask(METRICS).rstrip(b'\0').decode().splitlines()
        return dict(line.split(':', 1) for line in lines)

    def properties(self, guest, *names):
        return self.json(PROPERTIES, struct.pack('<IB', guest, len(names)) + strings(*names))


class Client(Requests):
    def __init__(self):
        self.qb = ctypes.CDLL('libqb.so.100', use_errno=True)
        self.qb.qb_ipcc_connect.restype = ctypes.c_void_p
        self.qb.qb_ipcc_send.restype = self.qb.qb_ipcc_recv.restype = ctypes.c_ssize_t
        self.buffer = ctypes.create_string_buffer(BUFFER)
        self.connection = ctypes.c_void_p(self.qb.qb_ipcc_connect(b'pve2', ctypes.c_size_t(BUFFER)))
        if not self.connection:
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))

    def send(self, number, body=b'', size=None):
        """`size`: what the header claims."""
        message = struct.pack('<i4xi4x', number, 16 + len(body) if size is None else size) + body
        return self.qb.qb_ipcc_send(self.connection, message, ctypes.c_size_t(len(message)))

    def call(self, number, body=b'', size=None):
        n = self.send(number, body, size)
        sent = n >= 0
        while sent:  # libqb notices a dead server only after a timeout
            n = self.qb.qb_ipcc_recv(self.connection, self.buffer, ctypes.c_size_t(BUFFER), 1000)
            if n not in (-errno.ETIMEDOUT, -errno.EAGAIN):
                break
        if n < 0:
            return n, b''
        echoed, claimed, error = struct.unpack_from('<i4xi4xi4x', self.buffer)
        number = number & ~PIECES if number > 0 else number
        assert (echoed, claimed) == (number, n), (echoed, claimed, number, n)
        return error, ctypes.string_at(ctypes.addressof(self.buffer) + 24, n - 24)

    def close(self):
        self.qb.qb_ipcc_disconnect(self.connection)


class Remote(Requests):
    """A client in another process, which is started behind the command `prefix`. It connects at
    the first request; a refusal is returned as a positive errno."""

    def __init__(self, prefix=(), uid=0, gid=0):
        self.process = subprocess.Popen([*prefix, sys.executable, __file__, str(uid), str(gid)],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def call(self, number, body=b'', size=None, wait=True):
        print(json.dumps([number, body.hex(), size, wait]), file=self.process.stdin, flush=True)
        error, reply = json.loads(self.process.stdout.readline())
        return error, bytes.fromhex(reply)

    def close(self):
        self.process.communicate()


def serve(uid, gid):
    os.setgroups([])
    os.setgid(gid)
    os.setuid(uid)
    client = None
    for line in sys.stdin:
        number, body, size, wait = json.loads(line)
        try:
            client = client or Client()
            if wait:
                error, reply = client.call(number, bytes.fromhex(body), size)
            else:
                error, reply = min(client.send(number, bytes.fromhex(body), size), 0), b''
        except OSError as e:
            error, reply = e.errno, b''
        print(json.dumps([error, reply.hex()]), flush=True)
    if client:
        client.close()


if __name__ == '__main__':
    serve(int(sys.argv[1]), int(sys.argv[2]))

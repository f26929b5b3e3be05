"""Replays exchanges that were recorded with pmxcfs 9.1.6 on the sample database."""
import errno
import gzip
import json

import client
from harness import eq
from hosts import DATA, PATIENCE, wait_until

JSON_REPLIES = (client.VERSIONS, client.MEMBERS, client.GUESTS, client.GET_LOG, client.PROPERTY,
                client.PROPERTIES)
OBSERVED_SINCE = ('cluster-id', 'multipath.cfg', 'multipath-overrides.conf',
                  'virtual-guest/used-guest-ids')


def load(mode):
    with gzip.open(DATA / 'ipc-samples.jsonl.gz', 'rt') as f:
        return [exchange for exchange in map(json.loads, f) if exchange['mode'] == mode]


def blank(record, *keys):
    for key in keys:
        eq(type(record[key]), int, key)
        record[key] = bool(record[key])


def comparable(exchange, reply):
    """Without what depends on the moment or on chance: times, process ids, the order of keys and
    of metrics, and how often something had changed before the recording began."""
    number, clustered = exchange['id'], exchange['mode'] != 'local'
    if number == client.METRICS:  # the final NUL tells whether .rrd had just been read
        return sorted((reply.rstrip(b'\0') if clustered else reply).split(b'\n'))
    if number not in JSON_REPLIES or not reply:
        return reply
    value = json.loads(reply)
    if number == client.VERSIONS:
        value = {key: version for key, version in value.items() if key not in OBSERVED_SINCE}
        blank(value, 'starttime', 'clinfo', *(list(value)[2:-1] if clustered else []))
    elif number == client.MEMBERS:
        blank(value, 'version')
    elif number == client.GUESTS:
        for guest in value['ids'].values():
            blank(guest, 'version')
    elif number == client.GET_LOG:
        for entry in value['data']:
            blank(entry, 'time', 'pid')
        if clustered:  # alder had been started three times
            starts = [entry for entry in value['data'] if entry['tag'] == 'cluster']
            value['data'] = [entry for entry in value['data'] if entry not in starts]
            value['starts'] = {json.dumps(entry, sort_keys=True) for entry in starts}
    return value


def expected(exchange):
    if exchange['error'] == -errno.ENOBUFS:  # pmxcfs now refuses to send such a reply
        return -errno.EMSGSIZE, b''
    if 'reply_hex' in exchange:
        return exchange['error'], comparable(exchange, bytes.fromhex(exchange['reply_hex']))
    return exchange['error'], comparable(exchange, exchange['reply'].encode())


def replay(hosts, mode):
    """Returns the number of exchanges."""
    by_name, clients = {host.name: host for host in hosts}, {}
    # Unknown requests come last, because the profile adds them to the cluster log.
    exchanges = sorted(load(mode), key=lambda exchange: exchange['error'] == -errno.ECHRNG)
    for exchange in exchanges:
        who = exchange['node'], exchange['uid'], exchange['gid']
        if who not in clients:
            clients[who] = by_name[who[0]].client(*who[1:])

        def answer():
            error, reply = clients[who].call(exchange['id'], bytes.fromhex(exchange['body_hex']))
            return error, comparable(exchange, reply)
        eq(answer(), expected(exchange), '%(mode)s, request %(id)d, %(note)s' % exchange)
        if mode == 'cluster' and exchange['id'] == client.LOG:
            wait_for_spread(hosts, exchange['node'])
    for remote in clients.values():
        remote.close()
    return len(exchanges)


def wait_for_spread(hosts, node):
    """Until all hosts have the node's three status values and its log entry."""
    def has_all(host):
        def read(name):
            return (host.tree / name).read_text()
        return ('hello from ' + node in read('.clusterlog') and '/%s:' % node in read('.rrd')
                and len(json.loads(read('.version'))['kvstore'].get(node, ())) == 2)
    wait_until(lambda: all(map(has_all, hosts)), PATIENCE, 'the status of %s spreads' % node)

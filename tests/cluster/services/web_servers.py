"""nginx behind haproxy on three nodes, through good and bad changes, with a client that asks all
the time."""
import random
import shutil
import subprocess
import sys

from cluster import FACTOR
from harness import at_least, eq, test
from machine import need_program
from rollout import ALL, Rollout

NGINX = '''pid /run/nginx.pid;
error_log /run/nginx.log;
events {}
http {
    access_log off;
    server { listen 8000; return %s "ok %d"; }
}
'''
HAPROXY = '''defaults
    mode http
    timeout connect 5s
    timeout client 5s
    timeout server 5s
listen site
    bind :8080
    %s
    http-response set-header X-Version %d
    server nginx 127.0.0.1:8000
'''
# Per service: its file, and what makes it good, fail the check, and fail the health test.
SERVICES = {'nginx': (NGINX, {'good': '200', 'check': '200 too many', 'health': '500'}),
            'haproxy': (HAPROXY, {'good': '', 'check': 'nonsense', 'health': 'http-request deny'})}
COMMANDS = {'nginx': ('nginx -t -c /mnt/nginx/conf', 'nginx -s reload -c /mnt/nginx/conf', 8000),
            'haproxy': ('haproxy -c -f /mnt/haproxy/conf', 'haproxy -D -f /mnt/haproxy/conf '
                        '-p /run/haproxy.pid -sf $(cat /run/haproxy.pid)', 8080)}
# Asks all nodes in turn until its input ends. Prints the rounds, and the fewest right answers.
CLIENT = '''import http.client, select, sys
def answers(address):
    try:
        connection = http.client.HTTPConnection(address, 8080, timeout=20)
        connection.request('GET', '/')
        response = connection.getresponse()
        return response.status == 200 and response.read().startswith(b'ok')
    except (OSError, http.client.HTTPException):
        return False
counts = []
while not select.select([sys.stdin], [], [], 0.02)[0]:
    counts.append(sum(map(answers, sys.argv[1:])))
print(len(counts), min(counts))
'''


def deploy(r, name, kind, version, node, *options):
    template, variants = SERVICES[name]
    source = r.dir / 'source'
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir()
    (source / 'conf').write_text(template % (variants[kind], version))
    done = r.coterie(node, 'apply', source, '--to', '/mnt/' + name, *options, check=False)
    return done.returncode


def prepare(r):
    for name, (check, reload, port) in COMMANDS.items():
        eq(deploy(r, name, 'good', 0, 1, '--no-check'), 0)
        for n in ALL:
            r.define(n, name, f'path = /mnt/{name}\ncheck = {check}\nreload = {reload}\n'
                     f'health = curl -fsS --noproxy "*" http://127.0.0.1:{port}/\n'
                     f'settle = 300ms\ntimeout = {3 * FACTOR:.0f}s\non_failure = revert\n')
    for n in ALL:
        r.c.inside(n, 'sh', '-c', 'exec >/dev/null 2>&1; nginx -c /mnt/nginx/conf && '
                   'haproxy -D -f /mnt/haproxy/conf -p /run/haproxy.pid')


@test(tier='nightly', timeout=900)
def nginx_and_haproxy_answer_throughout(c):
    need_program('nginx', 'haproxy', 'curl')
    r, rng = Rollout(c), random.Random(1)
    prepare(r)
    addresses = [c.inside(n, 'hostname', '-I').stdout.split()[0] for n in ALL]
    kinds = ['good'] * 20 + ['check'] * 5 + ['health'] * 5
    rng.shuffle(kinds)
    with r:
        for name in SERVICES:
            r.wait(name)
        client = r.spawn(1, sys.executable, '-c', CLIENT, *addresses, stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE)
        loaded = dict.fromkeys(SERVICES, 0)
        for version, kind in enumerate(kinds, 1):
            name, node = list(SERVICES)[version % 2], rng.choice(ALL)
            if kind == 'check':
                eq(deploy(r, name, kind, version, node), 1)
            eq(deploy(r, name, kind, version, node, *['--no-check'] * (kind == 'check')), 0)
            said = r.wait(name, int(kind != 'good'), node)
            eq(kind == 'good' or kind + ' on ' in said, True, said)
            loaded[name] = version if kind == 'good' else loaded[name]
            for address in addresses:
                reply = c.inside(1, 'curl', '-isS', '--noproxy', '*', address + ':8080').stdout
                eq((reply.endswith('ok %d' % loaded['nginx']),
                    'x-version: %d\n' % loaded['haproxy'] in reply), (True, True), reply)
        rounds, fewest = map(int, client.communicate()[0].split())
    c.notes.append('%d rounds of requests to three nodes' % rounds)
    at_least(rounds, 1000, 'rounds')
    eq(fewest, 2)

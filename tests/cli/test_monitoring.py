"""What docs/monitoring has: rules that Prometheus takes, alerts that were seen to fire, a dashboard whose queries have metrics."""
import http.server
import json
import re
import shutil
import socket
import subprocess
import threading
import time
import urllib.request

from daemon import wait_until
from harness import eq, test
from machine import Skip
from metrics import ROOT, pinned

PLACE = ROOT / 'docs' / 'monitoring'
RULES = PLACE / 'coterie-alerts.yml'


def promtool(*argv):
    if not shutil.which('promtool'):
        raise Skip('no promtool (package prometheus)')
    return subprocess.run(['promtool', *map(str, argv)], capture_output=True, text=True)


def known_metrics():
    """Names of series, not of families alone."""
    names = set()
    for name, (kind, _) in pinned('daemon', 'cluster', 'repo').items():
        names |= {name + end for end in ('_bucket', '_sum', '_count')} if kind == 'histogram' else {name}
    return names


def used(expression):
    return set(re.findall(r'\bcoterie_\w+', expression))


@test(needs_fuse=False)
def rules_are_rules(t):
    done = promtool('check', 'rules', RULES)
    eq((done.returncode, 'SUCCESS' in done.stdout), (0, True), done.stdout + done.stderr)


@test(needs_fuse=False)
def rules_know_the_metrics(t):
    text = RULES.read_text()
    expressions = re.findall(r'^ +expr: (.*(?:\n {10}.*)*)', text, re.M)
    eq(len(expressions), text.count('- alert: '))
    for expression in expressions:
        eq(sorted(used(expression) - known_metrics()), [], expression)
        eq(bool(used(expression)), True, expression)


@test(needs_fuse=False)
def each_alert_fires_in_its_test(t):
    """And that test notices when one does not."""
    for name in ('coterie-alerts.yml', 'coterie-alerts-test.yml'):
        shutil.copy(PLACE / name, t.dir / name)
    alerts = re.findall(r'- alert: (\w+)', RULES.read_text())
    tests = (t.dir / 'coterie-alerts-test.yml').read_text()
    eq(re.findall(r'alertname="(\w+)"}', tests), alerts)
    done = promtool('test', 'rules', t.dir / 'coterie-alerts-test.yml')
    eq(done.returncode, 0, done.stdout + done.stderr)
    (t.dir / 'coterie-alerts.yml').write_text(RULES.read_text().replace('coterie_store_failed == 1', 'coterie_store_failed == 2'))
    eq(promtool('test', 'rules', t.dir / 'coterie-alerts-test.yml').returncode != 0, True)


@test(needs_fuse=False)
def every_query_of_the_dashboard_has_its_metric(t):
    dashboard = json.loads((PLACE / 'coterie-dashboard.json').read_text())
    panels = dashboard['panels']
    eq(len({p['id'] for p in panels}), len(panels))
    for p in panels:
        eq(bool(p['targets']), True, p['title'])
        for target in p['targets']:
            eq((bool(used(target['expr'])), sorted(used(target['expr']) - known_metrics())), (True, []), target['expr'])
    for variable in dashboard['templating']['list']:
        eq(sorted(used(str(variable['query'])) - known_metrics()), [], variable['name'])
    boxes = [(p['gridPos'], p['title']) for p in panels]
    for i, (a, name) in enumerate(boxes):
        eq(a['x'] + a['w'] <= 24, True, name)
        for b, other in boxes[:i]:
            apart = a['x'] + a['w'] <= b['x'] or b['x'] + b['w'] <= a['x'] or a['y'] + a['h'] <= b['y'] or b['y'] + b['h'] <= a['y']
            eq(apart, True, '%s lies over %s' % (name, other))


@test(needs_fuse=False)
def the_dashboard_shows_services_backups_and_wear(t):
    """Prometheus evaluates the panels' queries, for a node that writes 6 bytes per minute."""
    panels = json.loads((PLACE / 'coterie-dashboard.json').read_text())['panels']
    series = {'coterie_backup_last_good_timestamp_seconds{instance="a"}': '600x120',
              'coterie_service_failed{instance="a",service="web"}': '1x120',
              'coterie_log_bytes_total{instance="a"}': '0+1x120',
              'coterie_content_bytes_total{instance="a"}': '0+2x120',
              'coterie_home_bytes_total{instance="a"}': '0+3x120'}
    expected = {'Age of the last good backup': 6600, 'Services whose last change failed': 1,
                'Wear: bytes per day': 6 * 24 * 60}
    queries = {p['title']: p['targets'][0]['expr'].replace('$instance', '.*') for p in panels}
    (t.dir / 'test.yml').write_text(json.dumps({'tests': [{
        'interval': '1m',
        'input_series': [{'series': name, 'values': values} for name, values in series.items()],
        'promql_expr_test': [{'expr': f'round({queries[title]})', 'eval_time': '2h',
                              'exp_samples': [{'labels': '{instance="a"}', 'value': value}]}
                             for title, value in expected.items()]}]}))
    done = promtool('test', 'rules', t.dir / 'test.yml')
    eq(done.returncode, 0, done.stdout + done.stderr)


# --- a real Prometheus

def free_port():
    with socket.socket() as s:
        s.bind(('127.0.0.1', 0))
        return s.getsockname()[1]


def serve(read):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = read()
            self.send_response(200 if body else 503)
            self.end_headers()
            self.wfile.write(body or b'')

        def log_message(self, *_):
            pass
    server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


def ask(port, path):
    try:
        with urllib.request.urlopen('http://127.0.0.1:%d/api/v1/%s' % (port, path), timeout=10) as f:
            return json.load(f)['data']
    except OSError:
        return None


@test(timeout=280)
def a_prometheus_sees_them_fire(t):
    """A daemon as it is, scraped from its mount; with waiting times cut to nothing."""
    if not shutil.which('prometheus'):
        raise Skip('no prometheus')
    if subprocess.run(['ip', 'link', 'set', 'lo', 'up'], capture_output=True).returncode != 0:
        t.note('lo is as it is')
    d = t.daemon()
    (t.dir / 'rules.yml').write_text(re.sub(r'^ +for: .*\n', '', RULES.read_text().replace('offset 10m', 'offset 3s'), flags=re.M))

    def metrics():
        try:
            return (d.mnt / '.coterie' / 'metrics').read_bytes()
        except OSError:
            return None
    (t.dir / 'prometheus.yml').write_text(
        'global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [rules.yml]\n'
        'scrape_configs: [{job_name: coterie, static_configs: [{targets: ["127.0.0.1:%d"]}]}]\n' % serve(metrics))
    port = free_port()
    prometheus = subprocess.Popen(['prometheus', '--config.file=%s' % (t.dir / 'prometheus.yml'), '--storage.tsdb.path=%s' % (t.dir / 'tsdb'),
                                   '--web.listen-address=127.0.0.1:%d' % port], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                  stderr=open(t.dir / 'prometheus.log', 'w'))
    asked = {}

    def firing():
        time.sleep(0.2)
        alerts = (ask(port, 'alerts') or {'alerts': []})['alerts']
        asked['names'] = sorted({a['labels']['alertname'] for a in alerts if a['state'] == 'firing'})
        return asked['names']

    def has_scraped():
        found = ask(port, 'query?query=coterie_writable')
        return found and found['result']
    try:
        wait_until(has_scraped, 100, 'a scrape')
        time.sleep(3)
        wait_until(lambda: ask(port, 'alerts') is not None and firing() == [], 60, 'all is well')  # a scrape may have come to nothing where a second is not enough
        for panel in json.loads((PLACE / 'coterie-dashboard.json').read_text())['panels']:
            for target in panel['targets']:
                query = target['expr'].replace('$instance', '.*').replace('$__rate_interval', '1m')
                eq(ask(port, 'query?query=' + urllib.request.quote(query)) is not None, True, query)
        (d.db.parent / (d.db.name + '-conflicts')).mkdir()
        (d.db.parent / (d.db.name + '-conflicts') / '1-2-3').write_text('')
        d.stop()
        d.start('--read-only')
        wait_until(lambda: {'CoterieNotWritable', 'CoterieConflicts'} <= set(firing()), 100, 'alerts: %s' % asked)
        d.stop()
        wait_until(lambda: 'CoterieGone' in firing(), 100, 'the alert that it is gone: %s' % asked)
    finally:
        prometheus.terminate()
        prometheus.wait(100)

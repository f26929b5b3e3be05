"""A target that dpkg, a certificate's renewal and the real nginx share with the rollouts."""
import subprocess

from daemon import wait_until
from harness import eq, group_options, test
from machine import need_program
from target_site import Site, contents, write
from test_publish import publish, relink, says

group_options(__name__, labels=['asan-nightly'])

NGINX = '''pid {dir}/nginx.pid;
events {{}}
http {{
    access_log off;
    {temporary}
    server {{
        listen unix:{dir}/https ssl;
        ssl_certificate live/cert.pem;
        ssl_certificate_key live/cert.pem;
        include conf.d/*.conf;
    }}
}}
'''
CONTROL = 'Package: app\nVersion: {}\nArchitecture: all\nMaintainer: nobody\nDescription: test\n'


def run(*argv, input=''):
    done = subprocess.run(argv, input=input, text=True, capture_output=True, timeout=100)
    eq(done.returncode, 0, done.stderr)
    return done.stdout


class Server(Site):
    def __init__(self, t):
        super().__init__(t)
        self.nginx = f'nginx -e {t.dir}/nginx.log -c {self.target}/nginx.conf'
        self.define('app', f'path = {self.app}\ntarget = {self.target}\ninstall = merge\n'
                    f'check = {self.nginx} -t\nreload = {self.nginx} -s reload\nsettle = 100ms\n')

    def install_package(self, version):
        """Its conffile says which version it is. dpkg's root is the test's directory."""
        top, conffile = self.t.dir, 'etc/app/conf.d/package.conf'
        write(top / 'package', {
            'DEBIAN/control': CONTROL.format(version), 'DEBIAN/conffiles': f'/{conffile}\n',
            conffile: f'add_header X-Package {version};\n'})
        for name in ('info', 'updates'):
            (top / 'var/lib/dpkg' / name).mkdir(parents=True, exist_ok=True)
        (top / 'var/lib/dpkg/status').touch()
        run('dpkg-deb', '-Znone', '--build', top / 'package', top / 'app.deb')
        run('dpkg', f'--root={top}', f'--log={top}/dpkg.log', '--force-confold', '-i',
            top / 'app.deb')

    def renew(self, n):
        """As certbot does: a new file in archive, and the link in live moves to it."""
        pem = run('openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj',
                  f'/CN=cert{n}', '-keyout', '-')
        write(self.target, {f'archive/cert{n}.pem': pem}, 0o600)
        if n == 1:
            write(self.target, {'live/cert.pem': '-> nowhere'})
        relink(self.target / 'live/cert.pem', f'../archive/cert{n}.pem')

    def serves(self, site, package, certificate):
        def is_served():
            said = run('openssl', 's_client', '-ign_eof', '-unix', self.t.dir / 'https',
                       input='GET / HTTP/1.0\r\n\r\n')
            return all(text in said for text in (f'site{site}', f'X-Package: {package}',
                                                 f'cert{certificate}'))
        wait_until(is_served, 30, f'site {site}, package {package}, certificate {certificate}')

    def roll_out(self, site):
        self.run('put', self.app / 'conf.d/site.conf', input=f'return 200 site{site};\n')
        self.wait()


def share(s):
    with s.runner():
        s.wait()
        s.serves(1, 1, 1)
        s.install_package(2)
        s.renew(2)
        s.roll_out(2)
        s.serves(2, 2, 2)
        local = contents(s.target)
        s.run('put', s.app / 'conf.d/site.conf', '--no-check', input='typo;\n')
        s.wait(1)
        eq(contents(s.target), local)
    with s.runner():
        s.roll_out(3)
        s.serves(3, 2, 2)
        eq(s.local_changes(),
           {'package.conf': 'changed', 'cert.pem': 'changed', 'cert2.pem': 'new'})
        says(publish(s, status=1), 'cert2.pem', 'name it too')
        publish(s, '--new')
        s.wait()
        eq((contents(s.app), s.local_changes(), s.saved()), (contents(s.target), {}, []))
        s.install_package(3)
        s.run('put', s.app / 'conf.d/package.conf', input='add_header X-Package ours;\n')
        says(s.wait(), 'saved')
        s.serves(3, 'ours', 2)
        eq(s.saved(), ['add_header X-Package 3;\n'])


@test
def an_upgrade_and_a_renewal_outlast_rollouts(t):
    need_program('dpkg', 'nginx', 'openssl')
    s = Server(t)
    temporary = ' '.join(f'{kind}_temp_path {t.dir}/{kind};'
                         for kind in ('client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'))
    write(s.target, {'nginx.conf': NGINX.format(dir=t.dir, temporary=temporary),
                     'conf.d/site.conf': 'return 200 site1;\n'})
    s.install_package(1)
    s.renew(1)
    s.run('apply', s.target, '--to', s.app, '--delete')
    with subprocess.Popen([*s.nginx.split(), '-g', 'daemon off;']) as nginx:
        try:
            wait_until((t.dir / 'nginx.pid').exists, 30, 'nginx')
            share(s)
        finally:
            nginx.terminate()

#!/bin/bash
# The recipe "Certificates from certbot", with a stand-in that lays out files as certbot does.
. /run/sandbox/common.sh || exit

start_service
program renew <<'END'
cd /etc/cluster.d/letsencrypt
echo "key $1" | install -m 600 /dev/stdin "archive/www/privkey$1.pem"
ln -sf "../../archive/www/privkey$1.pem" live/www/privkey.pem
END
mkdir -p /etc/cluster.d/letsencrypt/{archive,live}/www
./renew 1
ln -s ../letsencrypt/live/www "$APP/tls"
echo 'ssl_certificate_key tls/privkey.pem;' | try put coterie put "$APP/www.conf" --mode 0644
try wait coterie service wait web
files "$TARGET/tls"
try renewal coterie lock certbot --wait=30min -- ./renew 2
try wait coterie service wait web
files "$TARGET"

"""More everyday programs on the mount: compilers, archivers, version control, databases, what administers a system in another root. As test_tools.py and
test_editing.py: the result is asserted, and again after a restart of the daemon; --on ext4 shows that the test itself is right."""
import os
import socket
import sqlite3
import subprocess
import sys

from harness import eq, group_options, test
from machine import need_program
from programs import sh, shows

group_options(__name__, tier='nightly')


@test
def compiler_and_make(t):
    need_program('gcc', 'make', 'ar', 'strip')
    sh(t, '''
        mkdir src; cd src
        for i in 1 2 3 4; do echo "int f$i(void) { return $i; }" >f$i.c; done
        printf 'int f1(void); int f2(void); int f3(void); int f4(void);\\nint main(void) { return f1() + f2() + f3() + f4(); }\\n' >main.c
        printf 'prog: main.o libf.a\\n\\t$(CC) -o $@ $^\\nlibf.a: f1.o f2.o f3.o f4.o\\n\\t$(AR) rcs $@ $^\\ninstall: prog\\n\\tinstall -D -s prog dest/bin/prog\\n' >Makefile
        make -s -j4 install; make -q prog; sleep 0.02; touch f3.c; if make -q prog; then exit 1; fi; make -s
        gcc -shared -fPIC -o libg.so f1.c; cp prog copy; strip copy
        ''')
    shows(t, "cd src; ./prog || echo $?; dest/bin/prog || echo $?; ./copy || echo $?; ar t libf.a | wc -l; make -q prog && echo fresh",
          ['10', '10', '10', '4', 'fresh'])


@test
def archivers(t):
    need_program('zip', 'unzip', 'cpio', 'xz', 'zstd', 'bzip2')
    sh(t, '''
        mkdir -p a/b; seq 20000 >a/numbers; printf x >a/b/x; ln -s ../numbers a/b/link; chmod 640 a/b/x; touch -d 2001-02-03T04:05:06Z a/b/x
        zip -qry a.zip a; zip -q -d a.zip a/b/link; zip -qy a.zip a/b/link; mkdir unzipped; unzip -q a.zip -d unzipped
        find a -depth | cpio --quiet -o -H newc >a.cpio; mkdir uncpio; (cd uncpio; cpio --quiet -idm <../a.cpio)
        for c in gzip xz 'zstd --rm' bzip2; do cp a/numbers "n-${c% *}"; $c -q "n-${c% *}"; done
        tar -cf a.tar a; tar -rf a.tar a.zip; tar --delete -f a.tar a/b/x; tar --zstd -cf a.tar.zst a
        ''')
    shows(t, '''
        diff -r --no-dereference a unzipped/a && diff -r --no-dereference a uncpio/a && stat -c '%a %Y' unzipped/a/b/x uncpio/a/b/x
        for f in n-*; do case $f in *.gz) zcat $f;; *.xz) xzcat $f;; *.zst) zstdcat $f;; *.bz2) bzcat $f;; esac | md5sum; done | sort -u | wc -l; ls n-* | wc -l
        tar -tf a.tar | wc -l; tar --zstd -tf a.tar.zst | wc -l''', ['640 981173106', '640 981173106', '1', '4', '5', '5'])


@test
def git_more(t):
    need_program('git')
    sh(t, '''
        git init -q -b main repo; cd repo; git config user.email a@b; git config user.name n
        for i in 1 2 3; do echo $i >f$i; git add .; git commit -q -m $i; done
        git worktree add -q ../tree -b side 2>/dev/null; (cd ../tree; echo side >f1; git commit -q -a -m side)
        git rebase -q side 2>/dev/null; git merge -q --no-ff -m merge side; git tag -a -m tag v1
        echo dirty >f2; git stash -q; git stash pop -q >/dev/null; git checkout -q f2; git mv f3 g3; git commit -q -m mv
        git init -q -b main --bare ../bare.git; git remote add origin ../bare.git; git push -q origin main v1; git repack -q -a -d; git bundle create -q ../b main 2>/dev/null
        git -c core.fsmonitor=false status --porcelain; git archive -o ../out.tar v1
        git submodule --quiet add "$PWD/../bare.git" sub 2>/dev/null || git -c protocol.file.allow=always submodule --quiet add "$PWD/../bare.git" sub
        ''')
    shows(t, '''
        git -C repo fsck --no-progress --no-dangling; git -C bare.git fsck --no-progress; git -C repo worktree list | wc -l; git -C bare.git log --oneline main | wc -l
        cat tree/f1 repo/g3 repo/sub/g3; tar -tf out.tar | wc -l; git -C repo diff --cached --name-only''', ['2', '5', 'side', '3', '3', '3', '.gitmodules', 'sub'])


@test
def other_version_control(t):
    need_program('svn', 'svnadmin', 'hg', 'rcs', 'ci')
    sh(t, '''
        svnadmin create svn; svn -q checkout "file://$PWD/svn" wc; cd wc; for i in 1 2 3; do echo $i >f; svn -q add --force f; svn -q commit -m $i; done; svn -q update
        cd ..; hg init hg; cd hg; for i in 1 2 3; do echo $i >f; hg -q add f 2>/dev/null || true; hg -q commit -u n -m $i; done; hg -q update 0
        cd ..; mkdir rcs; cd rcs; echo 1 >f; ci -q -i -t-text -l f; echo 2 >f; ci -q -m2 -l f; echo 3 >f; ci -q -m3 -u f; co -q -r1.1 -p f >old
        ''')
    shows(t, 'svnadmin verify -q svn; svn info --show-item revision wc; cat hg/f rcs/old rcs/f; hg -R hg verify -q; hg -R hg log -q | wc -l; svn status wc',
          ['3', '1', '1', '3', '3'])


@test
def sqlite_programs(t):
    need_program('sqlite3')
    sh(t, '''
        sqlite3 a.db "CREATE TABLE t(a, b); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) INSERT INTO t SELECT i, randomblob(200) FROM n"
        sqlite3 a.db "DELETE FROM t WHERE a % 2; VACUUM; PRAGMA journal_mode=WAL; PRAGMA mmap_size=1000000" >/dev/null
        for i in 1 2 3 4; do (for j in $(seq 10); do sqlite3 -cmd '.timeout 200000' a.db "INSERT INTO t VALUES($i, $j)"; done) & done; wait
        sqlite3 a.db '.backup b.db'; sqlite3 a.db .dump | sqlite3 c.db; sqlite3 a.db "VACUUM INTO 'd.db'"
        sqlite3 a.db 'PRAGMA wal_checkpoint(TRUNCATE)' >/dev/null; sqlite3 b.db 'PRAGMA journal_mode=TRUNCATE; INSERT INTO t VALUES(0, 0)' >/dev/null
        sqlite3 c.db 'PRAGMA journal_mode=PERSIST; PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(0, 0)' >/dev/null
        ''')
    shows(t, "for d in a b c d; do sqlite3 $d.db 'PRAGMA integrity_check; SELECT count(*) FROM t'; done",
          ['ok', '1040', 'ok', '1041', 'ok', '1041', 'ok', '1040'])


@test
def sqlite_transaction_is_rolled_back(t):
    """A writer that is killed in a transaction: who opens the database next finds the journal and undoes it."""
    path = str(t.tree / 'db')
    db = sqlite3.connect(path)
    db.execute('CREATE TABLE t(a)')
    db.execute('INSERT INTO t VALUES (1)')
    db.commit()
    db.close()
    child = subprocess.Popen([sys.executable, '-c', '''
import sqlite3, sys, time
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("PRAGMA cache_size=1")
db.execute("BEGIN IMMEDIATE")
for i in range(3000):
    db.execute("INSERT INTO t VALUES (randomblob(500))")
print("ready", flush=True)
time.sleep(1000)''', path], stdout=subprocess.PIPE)
    eq(child.stdout.readline(), b'ready\n')
    eq(os.path.getsize(path) > 500000, True, 'pages were spilled')
    child.kill()
    child.wait()
    shows(t, "sqlite3 db 'PRAGMA integrity_check; SELECT count(*) FROM t'", ['ok', '1'])


@test
def small_databases(t):
    need_program('gdbmtool', 'db_load', 'db_dump', 'db_verify', 'mdb_load', 'mdb_dump', 'mdb_stat')
    sh(t, '''
        for i in $(seq 300); do echo "store key$i value$i"; done >script; gdbmtool --norc --newdb g.db <script
        for i in $(seq 300); do echo "key$i"; echo "value$i"; done >pairs
        db_load -T -t btree -f pairs b.db; db_load -T -t hash -f pairs h.db
        { printf 'VERSION=3\\nformat=print\\ntype=btree\\nmapsize=1048576\\nHEADER=END\\n'; sed 's/^/ /' pairs; echo DATA=END; } >dump; mdb_load -n -f dump m.mdb
        perl -MSDBM_File -MFcntl -e 'tie %h, "SDBM_File", "s", O_RDWR|O_CREAT, 0644 or die; $h{"key$_"} = "value$_" for 1..300; untie %h'
        ''')
    shows(t, '''
        gdbmtool --norc --read-only g.db count; gdbmtool --norc --read-only g.db fetch key77; db_verify -q b.db h.db && db_dump -p b.db | grep -c value
        mdb_stat -n m.mdb | grep Entries; mdb_dump -n -p m.mdb | grep -c value; perl -MSDBM_File -MFcntl -e 'tie %h, "SDBM_File", "s", O_RDONLY, 0; print $h{key77}, "\\n"' ''',
          ['There are 300 items in the database.', 'value77', '300', '  Entries: 300', '300', 'value77'])


@test
def busybox_applets(t):
    need_program('busybox')
    sh(t, '''
        b="busybox"; mkdir bin; for a in sh cp mv ln sed tar vi; do ln -s "$(command -v busybox)" bin/$a; done
        printf 'a=1\\nb=2\\n' >conf; chmod 640 conf; $b sed -i s/a=1/a=3/ conf; $b cp -a conf copy; $b mv copy moved; $b cp conf inst; $b chmod 600 inst
        $b tar -cf c.tar conf moved; mkdir x; $b tar -xf c.tar -C x; $b touch t; $b truncate -s 100 t; $b dd if=conf of=d bs=1 count=3 2>/dev/null
        $b find . -name 'conf*' | $b sort >found; bin/sh -c 'echo through >>conf'; $b patch <<'END' >/dev/null
--- conf
+++ conf
@@ -1,3 +1,3 @@
 a=3
-b=2
+b=9
 through
END
        ''')
    shows(t, "cat conf; stat -c '%a %s' conf inst t d; cat found x/moved; busybox du -s -k x | cut -f2",
          ['a=3', 'b=9', 'through', '640 16', '600 8', '644 100', '644 3', './conf', './x/conf', 'a=3', 'b=2', 'x'])


@test
def editors_in_place(t):
    need_program('gawk', 'sponge', 'ex', 'perl', 'ed')
    sh(t, '''
        printf 'one\\ntwo\\nthree\\n' >f; chmod 640 f; chown 5:6 f; cp -p f g; cp -p f h
        gawk -i inplace '{ print NR, $0 }' f; sort -r g | sponge g; ex -s -c '%s/one/ONE/' -c x h
        perl -0777 -i -pe 's/\\n/;/g' h; printf '%%s/two/2/\\nw\\nq\\n' | ed -s g; sed -i -e '$a\\' h; mkdir d; ln -s ../f d/link; sed -i --follow-symlinks s/1/I/ d/link
        python3 -c "
import fileinput
for line in fileinput.input('g', inplace=True, backup='.bak'):
    print(line.upper(), end='')"
        ''')
    shows(t, "cat f g h; stat -c '%a %u %g' f g; readlink d/link; ls", ['I one', '2 two', '3 three', '2', 'THREE', 'ONE', 'ONE;two;three;', '640 5 6', '640 0 0', '../f',
                                                                   'd', 'f', 'g', 'g.bak', 'h'])


@test
def patches(t):
    need_program('quilt', 'patch', 'diff')
    sh(t, '''
        mkdir src; cd src; printf '1\\n2\\n3\\n' >f; export QUILT_PATCHES=patches
        quilt new a >/dev/null; quilt add f >/dev/null; sed -i s/2/two/ f; quilt refresh >/dev/null; quilt new b >/dev/null; quilt add g >/dev/null; echo new >g
        quilt refresh >/dev/null; quilt pop -a >/dev/null; cat f >../popped; quilt push -a >/dev/null
        ''')
    shows(t, 'cat popped src/f src/g src/patches/series', ['1', '2', '3', '1', 'two', '3', 'new', 'a', 'b'])


@test
def stow_and_links(t):
    need_program('stow', 'tree', 'unison')
    sh(t, '''
        mkdir -p stow/pkg/etc/app target; echo conf >stow/pkg/etc/app/conf; stow -d stow -t target pkg; stow -d stow -t target -R pkg
        mkdir left right; echo l >left/l; echo r >right/r; UNISON="$PWD/unison" unison -batch -silent -auto left right 2>/dev/null || true
        ''')
    shows(t, 'cat target/etc/app/conf; readlink target/etc; cat left/r right/l; tree -n --noreport target/etc', ['conf', '../stow/pkg/etc', 'r', 'l', 'target/etc', '└── app',
                                                                                                          '    └── conf'])


@test
def rsync_more(t):
    need_program('rsync')
    sh(t, '''
        mkdir src; for i in $(seq 30); do seq $i 400 >src/f$i; done; ln -s f1 src/link; touch -d 2001-02-03 src/f*
        rsync -a src/ one/; rsync -a --link-dest="$PWD/one" src/ two/; rsync -a --append-verify src/f1 app; echo more >>src/f1; rm src/f2
        rsync -a --inplace --no-whole-file --delete src/ one/; rsync -a --append-verify src/f1 app
        rsync -a --delay-updates --partial --temp-dir="$PWD" src/ three/; rsync -a --remove-source-files three/ four/; rsync -aSI --backup --suffix=.old src/f1 app
        ''')
    shows(t, 'diff -r src one; diff -r src four; cmp src/f1 app; cmp app app.old; stat -c %h two/f3; tail -1 two/f1; ls one | wc -l; find three ! -type d | wc -l; ls -A four',
          ['2', 'more', '30', '0', *sorted(['link'] + ['f%d' % i for i in range(1, 31) if i != 2])])


@test
def system_in_another_root(t):
    need_program('systemd-sysusers', 'systemctl', 'systemd-machine-id-setup', 'systemd-firstboot', 'ldconfig', 'dpkg-divert', 'dpkg-statoverride')
    sh(t, '''
        mkdir -p root/etc/systemd/system root/usr/lib/sysusers.d root/usr/lib/systemd/system root/var/lib/dpkg root/lib root/usr/lib root/run root/usr/bin
        touch root/usr/lib/os-release root/var/lib/dpkg/statoverride; echo 'u thing 950 "A thing" /var/lib/thing' >root/usr/lib/sysusers.d/thing.conf
        systemd-sysusers --root="$PWD/root" 2>/dev/null; systemd-machine-id-setup --root="$PWD/root" >/dev/null 2>&1
        printf '[Unit]\\nDescription=x\\n[Service]\\nExecStart=/bin/true\\n[Install]\\nWantedBy=multi-user.target\\n' >root/usr/lib/systemd/system/x.service
        systemctl --root="$PWD/root" enable x.service 2>/dev/null; systemctl --root="$PWD/root" mask y.service 2>/dev/null
        systemd-firstboot --root="$PWD/root" --hostname=node --timezone=UTC --locale=C.UTF-8 >/dev/null 2>&1
        cp "$(ldconfig -p | sed -n 's/.*libz.so.1 .*=> //p' | head -1)" root/usr/lib/libz.so.1; echo /usr/lib >root/etc/ld.so.conf; ldconfig -r "$PWD/root" 2>/dev/null
        echo x >root/f; dpkg-divert --quiet --root "$PWD/root" --local --rename --divert /g --add /f; dpkg-statoverride --admindir "$PWD/root/var/lib/dpkg" --add root root 0640 /h
        grep -qx "root root 640 /h" root/var/lib/dpkg/statoverride
        ''')
    # systemd 252 leaves its lock file behind; later versions may remove it.
    lock = ['root/etc/.pwd.lock'] if int(sh(t, 'systemctl --version').split()[1]) <= 252 else sh(t, 'find root/etc -name .pwd.lock').split()
    shows(t, '''
        cut -d: -f1,3 root/etc/passwd | grep thing; readlink root/etc/systemd/system/multi-user.target.wants/x.service root/etc/systemd/system/y.service; cat root/etc/hostname
        wc -c <root/etc/machine-id; test -s root/etc/ld.so.cache; cat root/g; find root/etc -name .pwd.lock; find root/etc -name '.#*' | wc -l''',
          ['thing:950', '/usr/lib/systemd/system/x.service', '/dev/null', 'node', '33', 'x', *lock, '0'])


@test
def caches_of_fonts_and_python(t):
    need_program('fc-cache')
    sh(t, '''
        mkdir -p fonts cache; printf '<fontconfig><dir>%s/fonts</dir><cachedir>%s/cache</cachedir></fontconfig>' "$PWD" "$PWD" >fonts.conf
        FONTCONFIG_FILE="$PWD/fonts.conf" fc-cache -f; mkdir pkg; echo 'x = 7' >pkg/mod.py; touch pkg/__init__.py; python3 -c 'import pkg.mod'; python3 -m compileall -q pkg
        python3 -m venv --without-pip env; env/bin/python -c 'import sys; print(sys.prefix)' >prefix
        ''')
    shows(t, 'ls cache | grep -c cache; ls pkg/__pycache__ | wc -l; basename "$(cat prefix)"; env/bin/python -c "import pkg.mod; print(pkg.mod.x)"', ['1', '2', 'env', '7'])


@test
def keys_of_gpg_and_a_ca(t):
    need_program('gpg', 'gpg-agent', 'openssl', 'gpgconf')
    sh(t, '''
        mkdir -m 700 gnupg; export GNUPGHOME="$PWD/gnupg"
        gpg-agent --quiet --daemon >/dev/null 2>&1  # who starts one by the way gives up after five seconds
        gpg --batch --quiet --no-tty --pinentry-mode loopback --passphrase '' --quick-generate-key a@b ed25519 sign never 2>/dev/null
        echo text >f; gpg --batch --quiet --no-tty --detach-sign f; gpg --batch --quiet --verify f.sig f 2>/dev/null; gpgconf --kill all
        mkdir -p ca/new; touch ca/index.txt; echo 01 >ca/serial
        printf '[ca]\\ndefault_ca=d\\n[d]\\ndir=ca\\ndatabase=$dir/index.txt\\nnew_certs_dir=$dir/new\\nserial=$dir/serial\\ndefault_md=sha256\\npolicy=p\\n[p]\\ncommonName=supplied\\n' >ca.conf
        openssl req -x509 -newkey rsa:2048 -nodes -keyout ca/key -out ca/cert -days 9 -subj /CN=ca 2>/dev/null
        for i in 1 2; do openssl req -newkey rsa:2048 -nodes -keyout k$i -out r$i -subj /CN=n$i 2>/dev/null
            openssl ca -batch -config ca.conf -keyfile ca/key -cert ca/cert -days 9 -in r$i -out c$i 2>/dev/null; done
        ''')
    shows(t, 'GNUPGHOME="$PWD/gnupg" gpg --batch --quiet --verify f.sig f 2>/dev/null && echo good; GNUPGHOME="$PWD/gnupg" gpgconf --kill all; cat ca/serial; wc -l <ca/index.txt; ls ca/new; openssl verify -CAfile ca/cert c2',
          ['good', '03', '2', '01.pem', '02.pem', 'c2: OK'])


@test
def sockets_and_pipes(t):
    path = str(t.tree / 'socket')
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(path)
        server.listen(1)
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(path)
            other, _ = server.accept()
            client.sendall(b'hello')
            eq(other.recv(10), b'hello')
            other.close()
    sh(t, 'mkfifo fifo; (echo through >fifo &); cat fifo >out')
    shows(t, 'cat out; stat -c %F socket fifo', ['through', 'socket', 'fifo'])


@test
def mounts_on_and_over_the_tree(t):
    """An image in the tree is mounted by loop; the tree is the lower layer of an overlay; binds of files and directories."""
    need_program('losetup', 'mkfs.ext4')
    work = t.dir / 'work'
    (work / 'upper').mkdir(parents=True)
    (work / 'work').mkdir()
    sh(t, '''
        truncate -s 8M image; mkfs.ext4 -q -F image; mkdir at; mount -o loop image at; echo in >at/file; umount at
        mkdir lower merged bound; echo lower >lower/a; echo one >conf; echo two >other
        mount -t overlay overlay -o "lowerdir=$PWD/lower,upperdir=$W/upper,workdir=$W/work" merged; echo upper >>merged/a; cat merged/a >seen; umount merged
        mount --bind other conf; cat conf >>seen; umount conf; mount --bind lower bound; echo new >bound/b; umount bound
        mount -o loop,ro image at; cat at/file >>seen; umount at
        ''', W=str(work))
    shows(t, 'cat seen lower/a lower/b conf', ['lower', 'upper', 'two', 'in', 'lower', 'new', 'one'])


@test
def who_uses_it(t):
    need_program('lsof', 'fuser', 'tail', 'xargs')
    sh(t, '''
        echo 1 >log; exec 5>>log; fuser -s log; lsof -t log | grep -q . ; exec 5>&-; if fuser -s log; then exit 1; fi
        seen() { until grep -qsx $1 seen; do sleep 0.05; done; }
        tail -n +1 -F -s 0.05 log >seen 2>/dev/null & pid=$!; seen 1; echo 2 >>log; seen 2; mv log log.1; echo 3 >log; seen 3; echo 4 >>log; seen 4; kill $pid; wait $pid || true
        seq 200 | xargs -P 8 -I{} sh -c 'mkdir -p many/$(({} % 10)) && echo {} >many/$(({} % 10))/{}'; find many -type f -print0 | xargs -0 -P 4 -n 20 chmod 600
        find many -type f -exec sh -c 'mv "$1" "$1.x"' sh {} \\; ; split -n l/3 --filter='cat >part.$FILE' log.1; comm -12 log log.1 >/dev/null; csplit -s -z log.1 1 || true
        ''')
    shows(t, "cat seen; find many -name '*.x' -perm 600 | wc -l", ['1', '2', '3', '4', '200'])

#!/bin/bash
# planted.sh SOURCE_DIR CORE_ARCHIVE INCLUDES: proves that the fences between layers can fail. Each offence is planted alone, in a
# copy, and must be refused for its own reason; a harmless neighbour of it must pass.
#   INCLUDES: a file with one line per layer, "LAYER: DIR;DIR;...", the include path its sources are compiled with.
# CC and NM name the compiler and nm.
set -euo pipefail
export LC_ALL=C
source_dir=$1 core=$2 includes=$3
here=$source_dir/tests/layers
cc=${CC:-cc}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failed=0 checks=0
layers=()
for dir in "$source_dir"/src/*/; do
  [[ -z $(find "$dir" -name '*.c') ]] || layers+=("$(basename "$dir")")
done

complain() {
  echo "planted: $*" >&2
  failed=1
}

# --- symbols ----------------------------------------------------------------------------------------------------------------------

# As in the libraries, where the compiler can.
lto=(-flto -ffat-lto-objects)
"$cc" --version | grep -q 'Free Software Foundation' || lto=()

# purity_says WANT NAME: NAME.c, from stdin, joins a copy of the archive. WANT: "pass", or a pattern
# of the symbol that purity.sh must name.
purity_says() {
  local want=$1 name=$2 out status=0
  checks=$((checks + 1))
  cat >"$work/$name.c"
  "$cc" -std=gnu23 -O1 -w -fno-builtin "${lto[@]}" -c "$work/$name.c" -o "$work/$name.o"
  cp "$core" "$work/libcopy.a"
  ar q "$work/libcopy.a" "$work/$name.o" 2>/dev/null
  out=$("$here/purity.sh" "$here/purity.allow" "$work/libcopy.a" 2>&1) || status=$?
  # shellcheck disable=SC2053  # a pattern on purpose
  if [[ $want == pass ]]; then
    [[ $status -eq 0 ]] || complain "harmless $name was refused: $out"
  elif [[ $status -ne 1 || $out != *"$name".o?(]):\ $want:\ * ]]; then
    complain "$name: purity.sh did not name $want (status $status): $out"
  fi
}

purity_says pass harmless <<<'#include <string.h>
void enc_u8(void *e, unsigned char v);
static const char *const names[] = {"a", "b"};
void harmless(char *p, const char *q, unsigned long n);
void harmless(char *p, const char *q, unsigned long n) { memcpy(p, q, n); enc_u8(p, (unsigned char)*names[n % 2]); }'

for call in clock_gettime time gettimeofday nanosleep random rand getrandom getentropy arc4random pthread_create pthread_mutex_lock \
  thrd_create open read write pread fopen printf __printf_chk socket mmap ioctl getenv sqlite3_open cpg_mcast_joined cmap_get \
  fuse_session_new g_get_monotonic_time g_random_int g_thread_new g_getenv isalpha strcoll \
  env_system log_at failpoint_set trace_dump cleanup_fdp_; do
  purity_says "$call" "calls_$call" <<<"void $call(void); void plant(void); void plant(void) { $call(); }"
done
purity_says stdout names_stdout <<<'extern void *stdout; void *plant(void); void *plant(void) { return stdout; }'
purity_says counter has_a_global <<<'int counter = 1; int plant(void); int plant(void) { return ++counter; }'
# gcc calls it hidden.0, clang plant.hidden.
purity_says '?(plant.)hidden?(.0)' has_a_static <<<'int plant(void); int plant(void) { static int hidden; return ++hidden; }'
purity_says slot has_a_thread_local <<<'_Thread_local int slot; int plant(void); int plant(void) { return ++slot; }'

# --- include paths ----------------------------------------------------------------------------------------------------------------

# uses LAYER: the layers that includes.rules let it use, itself among them.
uses() { echo " $1 $(sed -n "s/^$1: *//p" "$here/includes.rules" | tr -s ' ' '\n' | grep -vE '[/@.]' | tr '\n' ' ')"; }

# A system header may have the name of one of ours, as libfuse 2's <fuse/fuse.h> does. So the check asks which file an include
# resolves to, and gives every public header such a namesake, whatever is installed.
declare -A headers=()
for layer in "${layers[@]}"; do
  grep -q "^$layer: ." "$includes" || complain "no include path is known for $layer"
  mkdir -p "$work/src/$layer"
  [[ $layer != cli ]] || continue # a program: it has no public headers
  cp -r "$source_dir/src/$layer/include" "$work/src/$layer/"
  find "$work/src/$layer" -type f -exec truncate -s 0 {} +
  cp -rT "$work/src/$layer/include" "$work/system"
  headers[$layer]=$(find "$work/src/$layer/include" -name '*.h' -printf '#include <%P>\n')
  [[ -n ${headers[$layer]} ]] || complain "$layer has no public headers"
done
compile=("$cc" -std=gnu23 -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -isystem "$work/system" -x c)

# reached FLAG...: the layers whose public headers can be included with these flags, one per line.
reached() {
  local out other
  out=$(printf '%s\n' "${headers[@]}" | "${compile[@]}" "$@" -M -MG -H - 2>&1 >/dev/null) || { echo "$out" >&2; return 1; }
  out=$(sed -n 's/^\.\.* //p' <<<"$out" | xargs -rd '\n' realpath --relative-to="$source_dir") || return 1
  for other in "${layers[@]}"; do
    [[ $'\n'$out != *$'\n'"src/$other/include/"* ]] || echo "$other"
  done
}

seen=$(reached -I "$source_dir/src/fuse/include")
[[ $seen == fuse ]] || complain "a planted include path of fuse alone reaches: $seen"

while IFS=: read -r layer path; do
  flags=()
  IFS=';' read -ra dirs <<<"${path# }"
  for dir in "${dirs[@]}"; do [[ -z $dir ]] || flags+=(-I "$dir"); done
  seen=$(reached "${flags[@]}")
  for other in base "$layer"; do
    [[ $other == cli ]] || grep -qx "$other" <<<"$seen" || complain "$layer cannot include the headers of $other"
  done
  for other in $seen; do
    checks=$((checks + 1))
    [[ $(uses "$layer") == *" $other "* ]] || complain "$layer can include the headers of $other"
    out=$("${compile[@]}" "${flags[@]}" -fsyntax-only - 2>&1 <<<"${headers[$other]}") || complain "$layer: headers of $other do not compile: $out"
  done
  while read -r line; do
    checks=$((checks + 1))
    out=$("${compile[@]}" "${flags[@]}" -fsyntax-only - 2>&1 <<<"$line") || complain "$layer: $line does not compile alone: $out"
  done <<<"${headers[$layer]:-}"
done <"$includes"

# --- the scan ---------------------------------------------------------------------------------------------------------------------

# scan_says WANT FOLDER LINE: a tree with this one file and empty public headers. WANT: "pass", or the header that includes.sh must name.
scan_says() {
  local want=$1 layer=$2 line=$3 out status=0
  checks=$((checks + 1))
  mkdir -p "$work/src/$layer"
  touch "$work/src/$layer/private.h"
  printf '#include <string.h>\n%s\n' "$line" >"$work/src/$layer/planted.c"
  out=$("$here/includes.sh" "$here/includes.rules" "$work/src" 2>&1) || status=$?
  rm "$work/src/$layer"/{planted.c,private.h}
  if [[ $want == pass ]]; then
    [[ $status -eq 0 ]] || complain "$layer may have \"$line\", yet: $out"
  else
    [[ $status -eq 1 && $out == *"src/$layer/planted.c:2: $want: "* ]] || complain "$layer: \"$line\" passed the scan (status $status): $out"
  fi
}

scan_says pass core '#include "base/codec.h"'
scan_says pass core '#include "private.h"'
scan_says pass core '#include <glib.h>'
scan_says pass store '#include <sqlite3.h>'
scan_says pass fuse '#include <fuse_lowlevel.h>'
scan_says pass net '#include <corosync/cpg.h>'
scan_says pass fs '#include <sys/statvfs.h>'
scan_says store/store.h core '#include <store/store.h>'
scan_says store/store.h core '#include "store/store.h"'
scan_says fuse_lowlevel.h core '#include <fuse_lowlevel.h>'
scan_says sqlite3.h core '#include <sqlite3.h>'
scan_says sqlite3.h core '  #  include	<sqlite3.h>'
scan_says pthread.h core '#include <pthread.h>'
scan_says time.h repl '#include <time.h>'
scan_says store/store.h repl '#include "store/store.h"'
scan_says ../store/include/store/store.h repl '#include "../store/include/store/store.h"'
scan_says /usr/include/sqlite3.h core '#include </usr/include/sqlite3.h>'
scan_says '#include HEADER' core '#include HEADER'
scan_says fuse_lowlevel.h fs '#include <fuse_lowlevel.h>'
scan_says fuse3/fuse.h fs '#include <fuse3/fuse.h>'
scan_says linux/fuse.h fs '#include <linux/fuse.h>'
scan_says fuse/fuse.h fs '#include "fuse/fuse.h"'
scan_says core/tree.h base '#include "core/tree.h"'
scan_says sqlite3.h net '#include <sqlite3.h>'
scan_says corosync/cpg.h store '#include <corosync/cpg.h>'
scan_says sqlite3.h daemon '#include <sqlite3.h>'
scan_says daemon/daemon.h cli '#include "daemon/daemon.h"'
scan_says pass admin '#include <engine/engine.h>'
scan_says pass inotify '#include <fuse/replay.h>'
scan_says pass cli '#include <net/if.h>'
scan_says fuse/fuse_lowlevel.h daemon '#include <fuse/fuse_lowlevel.h>'
scan_says fuse/fuse.h engine '#include <fuse/fuse.h>'
scan_says ctl/server.h engine '#include <ctl/server.h>'
scan_says config/options.h engine '#include <config/options.h>'
scan_says engine/engine.h inotify '#include <engine/engine.h>'
scan_says core/tree.h guardian '#include <core/tree.h>'
scan_says store/store.h config '#include <store/store.h>'
scan_says daemon/daemon.h admin '#include <daemon/daemon.h>'
scan_says guardian/guardian.h admin '#include <guardian/guardian.h>'
scan_says engine_internal.h admin '#include <engine_internal.h>'
scan_says systemd/sd-daemon.h admin '#include <systemd/sd-daemon.h>'
scan_says libmount.h fuse '#include <libmount.h>'
scan_says fs/fs.h store/oplog '#include <fs/fs.h>'
touch "$work/src/daemon/wiring.h"
scan_says wiring.h daemon '#include "wiring.h"'

# --- cleanups -----------------------------------------------------------------------------------------------------------------------

# cleanup_says WANT DECLARATION STATEMENT: a function of these two. WANT: "pass", or the line that cleanups.sh must name.
cleanup_says() {
  local want=$1 out status=0
  checks=$((checks + 1))
  printf 'static int f(int x) {\n        %s\n        %s\n        enc_init(&e, 8);\n        return 0;\n}\n' "$2" "$3" >"$work/src/base/cleanup.c"
  out=$("$here/cleanups.sh" "$work/src" 2>&1) || status=$?
  if [[ $want == pass ]]; then
    [[ $status -eq 0 ]] || complain "\"$2 $3\" is fine, yet: $out"
  else
    [[ $status -eq 1 && $out == *"cleanup.c:$want: "* ]] || complain "\"$2 $3\" passed (status $status): $out"
  fi
}

cleanup_says pass 'CLEANUP(enc_done) struct enc e = {0};' 'if (x) return 1;'
cleanup_says pass 'CLEANUP(enc_done) struct enc e;' 'x++;'
cleanup_says pass 'struct enc e;' 'if (x) return 1;'
cleanup_says 3 'CLEANUP(enc_done) struct enc e;' 'if (x) return 1;'
cleanup_says 3 'cleanup_free uint8_t *e;' 'return 1;'

# --- a check with nothing to read, or with a broken tool, must fail ---------------------------------------------------------------

must_fail() {
  checks=$((checks + 1))
  ! "$@" >/dev/null 2>&1 || complain "passed without checking anything: $*"
}

mkdir "$work/empty"
must_fail "$here/cleanups.sh" "$work/empty"
must_fail "$here/includes.sh" "$here/includes.rules" "$work/empty"
for tool in awk grep; do
  mkdir "$work/no-$tool"
  printf '#!/bin/sh\nexit 127\n' >"$work/no-$tool/$tool"
  chmod +x "$work/no-$tool/$tool"
done
must_fail env PATH="$work/no-awk:$PATH" "$here/purity.sh" "$here/purity.allow" "$core"
must_fail env PATH="$work/no-awk:$PATH" "$here/cleanups.sh" "$source_dir/src"
must_fail env PATH="$work/no-grep:$PATH" "$here/includes.sh" "$here/includes.rules" "$source_dir/src"
must_fail env NM=false "$here/purity.sh" "$here/purity.allow" "$core"

echo "planted: $checks checks"
exit $failed

/* options.h: every option of coteried, in one table: for the command line (--sync-level=file), for -o (sync_level=file) and for the
 * configuration file (sync_level = file). Values are checked when they are set; a later one wins; the command line is read after
 * the file. One thread. */
#pragma once

#include "base/log.h"
#include "base/units.h"
#include "base/user_dirs.h"
#include "core/limits.h"

#include <stdio.h>

enum option_type { OPTION_BOOL, OPTION_NUMBER, OPTION_BYTES, OPTION_DURATION, OPTION_CHOICE, OPTION_GROUP, OPTION_TEXT };

#define OPTION_AUTO     2u /* as the maximum of an OPTION_BOOL: it also takes "auto", with this value */
#define OPTION_TEXT_MAX 4096u
#define OPTION_CONTEXT_MAX 900u /* four of them fit into the page that mount(2) reads */
#define COROSYNC_CONF  "/etc/corosync/corosync.conf"
#define GROUP_NONE     UINT32_MAX

/* X(field, type, "name", "default", min, max, "choices, in order of their values", "help"). Durations are kept in milliseconds, groups as their number. */
#define OPTIONS_TABLE(X)                                                                                                                   \
        X(standalone, OPTION_BOOL, "standalone", "no", 0, 1, NULL, "run as a single node, without corosync")                                     \
        X(db, OPTION_TEXT, "db", "", 1, OPTION_TEXT_MAX, NULL, "the database file; PATH-oplog and PATH-content are stored next to it")             \
        X(mount_at, OPTION_TEXT, "mountpoint", "", 0, OPTION_TEXT_MAX, NULL, "the mount point, unless given on the command line")             \
        X(run_dir, OPTION_TEXT, "run_dir", RUN_DIR_SYSTEM, 1, RUN_DIR_MAX, NULL, "directory for the control socket and the pid file; $XDG_RUNTIME_DIR/coterie for users who cannot write to the default") \
        X(control_group, OPTION_GROUP, "control_group", "", 0, GROUP_NONE, NULL, "group whose members may look at the daemon, and use directories that a rule gives them; empty: none") \
        X(source, OPTION_TEXT, "source", "coterie", 1, 255, NULL, "the name shown as the source in /proc/mounts")                          \
        X(node, OPTION_NUMBER, "node", "1", 1, UINT32_MAX, NULL, "node id in standalone mode")                                            \
        X(group, OPTION_TEXT, "group", "coterie", 1, 100, NULL, "corosync process group; each tree in a cluster needs its own")               \
        X(sync_level, OPTION_CHOICE, "sync_level", "filesystem", 0, 2, "none filesystem file", "durability of an acknowledged operation") \
        X(sync_method, OPTION_CHOICE, "sync_method", "fdatasync", 0, 4, "fdatasync fsync open_datasync open_sync syncfs", "how log writes are made durable") \
        X(direct, OPTION_BOOL, "direct", "yes", 0, 1, NULL, "use O_DIRECT for the log at sync level file")                                          \
        X(padding, OPTION_CHOICE, "padding", "auto", 0, 2, "auto 512 4096", "pad log records to this size at sync level file; auto: the logical sector size") \
        X(log_size, OPTION_BYTES, "log_size", "16M", MIB, GIB, NULL, "total size of a newly created operation log")            \
        X(commit_interval, OPTION_DURATION, "commit_interval", "5s", 100, 3600000, NULL, "at sync level filesystem, flush at least this often") \
        X(commit_bytes, OPTION_BYTES, "commit_bytes", "8M", 64 * KIB, GIB, NULL, "at sync level filesystem, also flush after this many bytes")             \
        X(lazy_paths, OPTION_TEXT, "lazy_paths", "", 0, LIMIT_NAME, NULL, "comma-separated patterns of names or /paths whose changes may reach the disk late; ignored at sync level file") \
        X(lazy_interval, OPTION_DURATION, "lazy_interval", "60s", 100, 3600000, NULL, "flush changes to lazy_paths at least this often") \
        X(gather_time, OPTION_DURATION, "gather_time", "1s", 10, 60000, NULL, "commit writes to an open file after this long, or at close") \
        X(feed_size, OPTION_BYTES, "feed_size", "2M", 64 * KIB, 256 * MIB, NULL, "memory for recent change feed events, so that readers can resume; each takes about 80 bytes plus its paths") \
        X(threads, OPTION_NUMBER, "threads", "0", 0, 64, NULL, "threads that serve kernel requests; 0: based on the number of processors")            \
        X(max_write, OPTION_BYTES, "max_write", "0", 0, MIB, NULL, "largest write request; 0: the kernel's limit, at most 1M")          \
        X(cache, OPTION_BOOL, "cache", "yes", 0, 1, NULL, "let the kernel cache names, attributes and pages")                              \
        X(epoch, OPTION_BOOL, "epoch", "yes", 0, 1, NULL, "for tests; no: use only the cache notifications that Linux 6.12 has")           \
        X(expire, OPTION_BOOL, "expire", "yes", 0, 1, NULL, "for tests; no: use only the cache notifications that Linux 6.1.0 has")        \
        X(notify, OPTION_BOOL, "notify", "yes", 0, 1, NULL, "report transactions and changes from other nodes to inotify(7) watchers")              \
        X(dev, OPTION_BOOL, "dev", "no", 0, 1, NULL, "allow device nodes on the mount to be opened")                                            \
        X(suid, OPTION_BOOL, "suid", "no", 0, 1, NULL, "honor setuid and setgid bits on the mount")                                                   \
        X(exec, OPTION_BOOL, "exec", "yes", 0, 1, NULL, "allow programs on the mount to be executed")                                               \
        X(context, OPTION_TEXT, "context", "", 0, OPTION_CONTEXT_MAX, NULL, "SELinux context of all files, as in mount(8)") \
        X(fscontext, OPTION_TEXT, "fscontext", "", 0, OPTION_CONTEXT_MAX, NULL, "SELinux context of the filesystem itself, as in mount(8)") \
        X(defcontext, OPTION_TEXT, "defcontext", "", 0, OPTION_CONTEXT_MAX, NULL, "SELinux context of unlabeled files, as in mount(8)") \
        X(rootcontext, OPTION_TEXT, "rootcontext", "", 0, OPTION_CONTEXT_MAX, NULL, "SELinux context of the root directory, as in mount(8)") \
        X(read_only, OPTION_BOOL, "read_only", "no", 0, 1, NULL, "mount read-only; with standalone, the database is not written either")   \
        X(quick_wakeup, OPTION_BOOL, "quick_wakeup", "auto", 0, OPTION_AUTO, NULL, "under load, keep idle processors polling (/dev/cpu_dma_latency) for lower latency at higher power use; auto: only in a virtual machine with at most 4 processors") \
        X(posix_locks, OPTION_CHOICE, "posix_locks", "auto", 0, 2, "auto cluster local", "whether flock(2) and fcntl(2) locks apply to the whole cluster or only to this node; auto: local if standalone") \
        X(acknowledge, OPTION_CHOICE, "acknowledge", "all", 0, 1, "all local", "whether an ordinary change waits for all nodes, or only until it is ordered and this node has it") \
        X(direct_port, OPTION_NUMBER, "direct_port", "0", 0, UINT16_MAX, NULL, "UDP port for acknowledgements, which makes small writes in a cluster faster; 0: none") \
        X(ack_timeout, OPTION_DURATION, "ack_timeout", "5s", 100, 300000, NULL, "expel a member that makes no progress for this long") \
        X(forgetful_wait, OPTION_DURATION, "forgetful_wait", "60s", 1, DURATION_NEVER, NULL, "how long to wait for offline nodes if the quorum relies on a node that may have lost writes") \
        X(heal, OPTION_BOOL, "heal", "yes", 0, 1, NULL, "in a cluster, replace a damaged database by the tree of the other members") \
        X(heal_pause, OPTION_DURATION, "heal_pause", "10s", 0, 3600000, NULL, "wait this long before the sixth healing in a row, and twice as long before each further one, up to an hour") \
        X(read_only_grace, OPTION_DURATION, "read_only_grace", "5s", 1, 300000, NULL, "how long a request waits for the quorum to return") \
        X(stall_timeout, OPTION_DURATION, "stall_timeout", "25s", 1000, 3600000, NULL, "fail calls when the corosync ring makes no progress for this long; the default grows with corosync's time-outs") \
        X(send_window, OPTION_BYTES, "send_window", "8M", 128 * KIB, 8 * MIB, NULL, "limit on bytes sent but not yet acknowledged by all members")        \
        X(scrub_interval, OPTION_DURATION, "scrub_interval", "7d", 1000, DURATION_NEVER, NULL, "how often to verify the database on disk and repair it from memory") \
        X(hang_report, OPTION_DURATION, "hang_report", "10s", 200, DURATION_NEVER, NULL, "log an error if the daemon makes no progress for this long") \
        X(hang_kill, OPTION_DURATION, "hang_kill", "never", 1000, DURATION_NEVER, NULL, "kill the daemon if it hangs for this long. Unless it is set, a systemd service takes 20s")                  \
        X(dead_mount, OPTION_CHOICE, "dead_mount", "keep", 0, 1, "keep detach", "what happens to the mount if the daemon dies and no other takes over: keep it, with every call failing, or detach it") \
        X(dead_mount_delay, OPTION_DURATION, "dead_mount_delay", "10s", 0, 3600000, NULL, "if the daemon dies, calls wait this long for the next one to take over the mount; 0: they fail at once") \
        X(corosync_conf, OPTION_TEXT, "corosync_conf", COROSYNC_CONF, 0, OPTION_TEXT_MAX, NULL, "the file that `coterie cluster conf apply` on any member replaces; empty: refuse that") \
        X(log_level, OPTION_CHOICE, "log_level", "info", 0, 4, "error warning notice info debug", "log verbosity")                    \
        X(log_file, OPTION_TEXT, "log_file", "", 0, OPTION_TEXT_MAX, NULL, "log to this file; empty: standard error in the foreground, otherwise syslog or RUN-DIR/coteried.log")

struct option_value {
        uint64_t number;
        char *text; /* OPTION_TEXT, OPTION_GROUP */
        bool set;   /* by file or command line */
        bool by_command; /* changed with `coterie set` */
};
struct options {
#define X(field, type, name, def, min, max, choices, help) struct option_value field;
        OPTIONS_TABLE(X)
#undef X
        char *mountpoint;
        char *config_file;
        bool foreground, check_config, keep_network, seal, unseal, help, version;
        bool defers_group; /* a group's name is not looked up, and has the number GROUP_NONE */
        struct option_late { /* of the command line, for after the file */
                char *name;  /* NULL: value is a list, of -o */
                char *value;
        } *late;
        size_t n_late;
};
/* Does the kernel keep file locks by itself? Where nobody shares the tree, unless told otherwise. */
static inline bool options_locks_local(const struct options *o) {
        enum { AUTO, CLUSTER, LOCAL };
        return o->posix_locks.number == LOCAL || (o->posix_locks.number == AUTO && o->standalone.number != 0);
}
/* At sync level file, every change waits for all disks. */
static inline bool options_acknowledge_local(const struct options *o) {
        enum { ACKNOWLEDGE_LOCAL = 1, SYNC_LEVEL_FILE = 2 };
        return o->acknowledge.number == ACKNOWLEDGE_LOCAL && o->sync_level.number != SYNC_LEVEL_FILE;
}
/* A standalone node has no ring to watch: 0. */
static inline uint64_t options_stall_timeout_ms(const struct options *o) {
        return o->standalone.number ? 0 : o->stall_timeout.number;
}
struct option_info {
        const char *name;
        enum option_type type;
        const char *def, *choices, *help;
        uint64_t min, max;
        size_t offset;
};
size_t options_count(void);
const struct option_info *options_info(size_t i);
const struct option_info *options_find(const char *name); /* '-' counts as '_' */
/* Of what a choice means: "file" for sync_level 2. buf has 32 bytes at least; other types as they would be written in the file. */
void options_text(const struct options *o, const struct option_info *info, char *buf, size_t size);

/* In words: "100ms to 3600s", "one of: none filesystem file". */
void options_valid(const struct option_info *info, char *buf, size_t size);

void options_init(struct options *o); /* defaults */
void options_done(struct options *o);
#define OPTIONS_REASON 512u
/* Sets one; -EINVAL with one line in reason: unknown name (with the nearest valid one) or bad value (with what is valid). */
errint_t options_set(struct options *o, const char *name, const char *value, char reason[OPTIONS_REASON]);
/* "k=v,k,nok" as for mount -o: booleans alone mean yes, with "no" before the name no; words for mount(8) and systemd are passed over. */
errint_t options_set_list(struct options *o, const char *list, char reason[OPTIONS_REASON]);
/* The command line; then the file it names, then the command line's values again over it. -EINVAL: usage. */
errint_t options_parse(struct options *o, int argc, char **argv, char reason[OPTIONS_REASON]);
/* The file read again, the command line's values over it: what a fresh start would use. */
errint_t options_reload(const struct options *from, struct options *ret, char reason[OPTIONS_REASON]);
/* FILE:LINE: in front of each reason. -ENOENT and others: the file cannot be read. */
errint_t config_read(struct options *o, const char *path, char reason[OPTIONS_REASON]);
errint_t config_read_stream(struct options *o, FILE *f, const char *path, char reason[OPTIONS_REASON]); /* path: for the reason alone */
/* The file that coterie.service reads: in /etc, or else below the prefix of a build that was installed by hand. */
const char *config_installed(void);
void options_usage(int fd);

/* Parsing of values, also for `coterie set`. */
errint_t parse_bool(const char *text, uint64_t *ret);     /* yes no true false on off 1 0 */
errint_t parse_group(const char *text, uint64_t *ret);    /* a name that the system knows, or a number; "": GROUP_NONE */
void format_bytes(uint64_t v, char *buf, size_t size);
void format_duration(uint64_t ms, char *buf, size_t size);

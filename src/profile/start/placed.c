/* placed.c: see placed.h. */
#include "placed.h"

#include "base/child.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/user_dirs.h"
#include "core/cluster_id.h"
#include "core/origin.h"
#include "ctl/import_status.h"
#include "engine/note.h"
#include "first_start.h"
#include "repl/vouch.h"
#include "site.h"
#include "store/exchange.h"
#include "store/replaced.h"
#include "store/whole.h"
#include "stored.h"

#include <glib.h>
#include <stdio.h>
#include <sys/file.h>
#include <sysexits.h>
#include <unistd.h>

#define STAGED SITE_DATABASE REPAIR_SUFFIX

static char aside[sizeof(SITE_STATE_DIR) + 64]; /* empty: nothing was replaced */
static bool in_use;                             /* by another process, when this one began */

static errint_t open_staged(bool read_only, struct state *state, struct store **ret) {
        const struct store_config config = {
                .path = STAGED, .level = LEVEL_FILESYSTEM, .read_only = read_only};
        struct store_loaded loaded = {0};
        errint_t r = store_open_sqlite(&config, state, &loaded, ret);

        free(loaded.damaged);
        return r;
}

/* The child inherits `lock`, because it goes on if this process is killed. A torn write-ahead log
 * must not keep the host down: pmxcfs would start from the same rows, and the log is kept. */
static errint_t stage_import(int lock, struct state *state, struct store_loaded *loaded) {
        g_autofree char *self = g_file_read_link("/proc/self/exe", NULL);
        g_autofree char *directory = g_path_get_dirname(self ?: "/");
        g_autofree char *sibling = g_build_filename(directory, "coterie", NULL);
        g_auto(GStrv) env =
                g_environ_setenv(g_get_environ(), IMPORT_BY_PROFILE_VARIABLE, "1", true);
        char output[16 * KIB] = "";
        const struct child import = {.argv = CHILD_ARGV("coterie", "import", "pmxcfs",
                                                        (SITE_DATABASE), "--db", (STAGED),
                                                        "--force"),
                                     .program = access(sibling, X_OK) == 0 ? sibling : NULL,
                                     .env = env,
                                     .fds = {lock},
                                     .output = output,
                                     .output_size = sizeof(output),
                                     .isolated = true};
        struct store *s = NULL;
        int status = 0;
        errint_t r = child_run(&import, &status);

        (void)fputs(output, stderr);
        if (WIFEXITED(status) && WEXITSTATUS(status) == IMPORT_EXIT_DISK_FULL)
                return -ENOSPC;
        if (r < 0 || status != 0) {
                (void)snprintf(loaded->reason, sizeof(loaded->reason), "coterie import pmxcfs: %s",
                               r < 0 ? strerror(-r) : "it failed, see above");
                return -EBADMSG;
        }
        r = open_staged(true, state, &s);
        if (r == 0)
                s->ops->close(s);
        return r;
}

/* With their cluster's id, members that were all restored agree on the newest copy. With any other
 * id, a running cluster would ignore the node instead of sending its tree. */
static bool keeps_cluster(const struct state *state, const struct store_loaded *loaded) {
        uint8_t note[REPL_NOTE_SIZE];

        note_read(SITE_DATABASE, note);
        return !cluster_id_is_none(loaded->cluster_id) &&
               stored_find(state->tree, TREE_COROSYNC, &(struct attr){0}) &&
               !vouch_note_is_foreign(note, loaded->cluster_id);
}

static errint_t stage_copy(const struct state *state, const struct store_loaded *loaded) {
        CLEANUP(state_done) struct state empty;
        const bool member = keeps_cluster(state, loaded);
        struct store *s = NULL;

        state_init(&empty);
        errint_t r = open_staged(false, &empty, &s);
        if (r < 0)
                return r;
        (void)whole_maintain(s); /* the checkpoints follow */
        if (member && loaded->promised > 0)
                r = s->ops->set_promised(s, loaded->promised);
        if (r == 0 && member)
                r = s->ops->set_cluster_id(s, loaded->cluster_id);
        if (r == 0) {
                store_replaced(s, &(struct replacement){.reason = REPLACED_BY_COPY, .now = state});
                r = s->ops->replace(s, state, loaded->adopted, NULL, NULL);
        }
        if (r == 0)
                r = s->ops->checkpoint_prepare(s, state, CHECKPOINT_CLEAN_STOP);
        if (r == 0)
                r = s->ops->checkpoint_run(s);
        s->ops->close(s);
        return r;
}

/* Where Coterie has run before, pmxcfs's file is a backup, and leases may have been granted since.
 * The import has no cluster, so its higher sequence cannot win against a tree. */
static errint_t restage_as_restored(struct state *state) {
        store_files_remove(STAGED, ~0u);
        origin_overtake(state, origin_seq_bound(g_get_real_time()));
        return stage_copy(state, &(struct store_loaded){.adopted = state->pos.epoch});
}

/* An earlier version's link is the former config.db, unless that was overwritten in place. */
static errint_t keep_aside(void) {
        static const struct {
                const char *suffix, *name;
                int (*keep)(const char *from, const char *to);
        } files[] = {{"", "placed.db", link},
                     {"-wal", "placed.db-wal", link},
                     {"-link", "config.db", link},
                     {JOURNAL_SUFFIX, "config.db" JOURNAL_SUFFIX, link},
                     {OPLOG_SUFFIX, "config.db" OPLOG_SUFFIX, link},
                     {CONTENT_SUFFIX, "config.db" CONTENT_SUFFIX, link},
                     {HOLDS_SUFFIX, "config.db" HOLDS_SUFFIX, rename},
                     {NOTE_SUFFIX, "config.db" NOTE_SUFFIX, rename}}; /* so it does not vouch */

        (void)snprintf(aside, sizeof(aside), SITE_STATE_DIR "/replaced-%lld-XXXXXX",
                       (long long)time(NULL));
        if (!g_mkdtemp(aside))
                return -errno;
        for (size_t i = 0; i < ARRAY_LEN(files); i++) {
                g_autofree char *from = g_strconcat(SITE_DATABASE, files[i].suffix, NULL);
                g_autofree char *to = g_build_filename(aside, files[i].name, NULL);
                if (files[i].keep(from, to) < 0 && errno != ENOENT)
                        return -errno;
        }
        g_autofree char *inside = g_build_filename(aside, files[0].name, NULL);
        return io_flush_parent(AT_FDCWD, inside);
}

/* SQLite would apply pmxcfs's write-ahead log to the new database. */
static errint_t finish(void) {
        if (access(SITE_DATABASE REPAIRED_SUFFIX, F_OK) < 0)
                return 0;
        failpoint_kill("placed.kill");
        (void)unlink(SITE_DATABASE "-wal"); /* if there is one */
        (void)unlink(SITE_DATABASE "-shm");
        failpoint_kill("placed.kill");
        return exchange_finish(disk_system(), SITE_DATABASE, true);
}

static errint_t replace(int lock, int fd, struct store_loaded *loaded) {
        CLEANUP(state_done) struct state state;

        state_init(&state);
        errint_t r = whole_load(fd, &state, loaded);
        if (r < 0 && r != -ENOMSG)
                return r;
        const bool member = r == 0 && keeps_cluster(&state, loaded);
        store_files_remove(STAGED, ~0u);
        (void)unlink(SITE_DATABASE BALLAST_SUFFIX); /* it holds no data, and the daemon renews it */
        if (r == 0) {
                r = stage_copy(&state, loaded);
        } else {
                r = stage_import(lock, &state, loaded);
                if (r == 0 && first_start_is_over())
                        r = restage_as_restored(&state);
        }
        failpoint_kill("placed.kill");
        if (r == 0)
                r = keep_aside();
        if (r == 0 && member) /* it tells the daemon that this is a copy, until it has joined */
                r = note_replace(SITE_DATABASE, (const uint8_t[REPL_NOTE_SIZE]){0});
        if (r < 0) {
                store_files_remove(STAGED, ~0u);
                aside[0] = '\0';
                return r;
        }
        SAY("starting from the config.db that was put in place; it is kept as %s/placed.db\n",
            aside);
        first_start_configure();
        failpoint_kill("placed.kill");
        r = exchange_commit(disk_system(), SITE_DATABASE, EXCHANGE_REPAIR,
                            &(struct scrub_expectation){.digest = state_digest(&state)},
                            &(struct scrub_findings){0});
        return r < 0 ? r : finish();
}

/* Opening it for writing, to take the lock, would make a running daemon check its files. */
static bool is_in_use(int fd) {
        struct flock lock = {.l_type = F_WRLCK};

        return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* A crash can leave one beside the database, or beside its target if it is a symlink. */
static void remove_unfinished_copy(void) {
        cleanup_free char *real = disk_real_path(SITE_DATABASE);
        g_autofree char *copy = g_strconcat(real, NEXT_SUFFIX, nullptr);

        (void)unlink(copy); /* there is hardly ever one */
}

bool placed_accept(bool local) {
        cleanup_fd int directory = open(SITE_STATE_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        struct store_loaded loaded = {0};

        (void)failpoint_set(getenv("COTERIE_FAILPOINTS")); /* the daemon reports an error */
        (void)flock(directory, LOCK_EX);                   /* against a second start */
        cleanup_fd int fd = finish() < 0 ? -1 : open(SITE_DATABASE, O_RDONLY | O_CLOEXEC);
        if (fd < 0) /* the ordinary opening deals with it */
                return true;
        in_use = is_in_use(fd);
        if (!in_use) {
                (void)whole_leave_wal_mode(SITE_DATABASE, fd); /* else the opening gives a remedy */
                remove_unfinished_copy();
        }
        const enum whole_origin origin = whole_origin(SITE_DATABASE, RUN_DIR_SYSTEM, fd);
        if (in_use && origin != WHOLE_OWN) {
                SAY("database " SITE_DATABASE
                    ": is in use by another process; stop pmxcfs first\n");
                return false;
        }
        if (origin != WHOLE_OWN && g_file_test(SITE_DATABASE, G_FILE_TEST_IS_SYMLINK)) {
                SAY("cannot start from " SITE_DATABASE ": it is a symlink, and the new database "
                    "would not be where it leads; it is unchanged: put the file itself there, or "
                    "bind-mount its directory on " SITE_STATE_DIR "\n");
                return false;
        }
        errint_t r = origin == WHOLE_OWN ? 0 : replace(directory, fd, &loaded);
        if (r == 0)
                return true;
        SAY("cannot start from " SITE_DATABASE ": %s; %s\n",
            loaded.reason[0] ? loaded.reason : strerror(-r),
            r == -EBADMSG ? "it is unchanged: " PLACED_REMEDY
                          : "check the disk and its free space, and start again");
        /* A member may still heal, or get what it lacks from the others. */
        return origin == WHOLE_COPY && !local && access(SITE_COROSYNC, F_OK) == 0;
}

int placed_refusal_status(void) {
        return getenv("COTERIE_REPORT_REFUSAL") && !in_use ? EX_DATAERR : 1;
}

void placed_report(void) {
        if (aside[0])
                log_notice("config.db was put in place; it is kept as %s/placed.db", aside);
}

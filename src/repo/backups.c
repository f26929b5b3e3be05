/* backups.c: see repo/backups.h. */
#include "repo/backups.h"

#include "base/log.h"
#include "base/utc.h"
#include "repo/ranking.h"
#include "rivals.h"
#include "sweep.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONFIRMED   ".index"
#define UNCONFIRMED ".unconfirmed"

const char *backup_path(const struct backup *b, char buf[BACKUP_PATH]) {
        (void)snprintf(buf, BACKUP_PATH, "backups/%s%s", b->name,
                       b->confirmed ? CONFIRMED : UNCONFIRMED);
        return buf;
}

static errint_t read_index(struct repo *r, const struct backup *b, struct index **ret) {
        char path[BACKUP_PATH];
        cleanup_free uint8_t *data = NULL;
        size_t len = 0;
        errint_t error = repo_read(r, backup_path(b, path), INDEX_MAX, &data, &len);
        if (error < 0)
                return error;
        struct repo_id id = repo_id_of(data, len);
        return repo_id_equal(&id, &b->id) ? index_decode(data, len, ret) : -EBADMSG;
}

static errint_t fail(struct repo *r, const struct backup *b, errint_t error) {
        char path[BACKUP_PATH];
        if (error == -ENOTSUP)
                return repo_fail(r, error, "backup %.8s has a newer format; upgrade coterie",
                                 b->name);
        if (error == -EBADMSG && !b->confirmed)
                return repo_fail(
                        r, error,
                        "the index of backup %.8s was never synced and is damaged; `coterie repo prune DIR` removes it",
                        b->name);
        if (error == -EBADMSG || error == -EFBIG)
                return repo_fail(
                        r, error,
                        "the index of backup %.8s is damaged; import it from an export, or remove the file %s",
                        b->name, backup_path(b, path));
        return repo_fail_at(r, error, "read", backup_path(b, path));
}

void backup_warn_skipped(struct repo *r, const struct backup *b) {
        g_autofree char *restore = g_strdup_printf(
                "`coterie repo restore DIR %.8s --to DIRECTORY` saves what is left of it", b->name);
        g_autofree char *text =
                g_strdup_printf("backup %.8s is incomplete and was skipped; %s", b->name,
                                b->error < 0 ? "`coterie repo prune DIR` removes it" : restore);
        repo_warn(r, text);
}

void backup_warn_marks(struct repo *r, const struct backup *b) {
        for (enum backup_mark mark = 0; mark < BACKUP_MARKS; mark++) {
                if (!(b->marks & 1u << mark))
                        continue;
                g_autofree char *text =
                        g_strdup_printf("backup %.8s is marked %s: %s", b->name,
                                        backup_mark_name(mark), backup_mark_meaning(mark));
                repo_warn(r, text);
        }
}

errint_t backup_fail(struct repo *r, const struct backup *b) {
        return fail(r, b, b->error);
}

errint_t backup_load(struct repo *r, const struct backup *b, struct index **ret) {
        errint_t error = read_index(r, b, ret);
        return error < 0 ? fail(r, b, error) : 0;
}

struct backups_listing {
        struct repo *repo;
        GArray *backups;
};

static errint_t list_entry(void *ctx, const char *dir, const char *name, uint64_t ino) {
        struct backups_listing *l = ctx;
        CLEANUP(index_freep) struct index *x = NULL;
        size_t len = strcspn(name, ".");
        struct backup b = {.confirmed = strcmp(name + len, CONFIRMED) == 0};
        (void)dir;
        (void)ino;
        if (!repo_id_parse(name, len, &b.id) ||
            (!b.confirmed && strcmp(name + len, UNCONFIRMED) != 0))
                return 0;
        (void)repo_id_text(&b.id, b.name);
        b.error = read_index(l->repo, &b, &x);
        char path[BACKUP_PATH];
        struct stat st;
        if (x)
                b.info = x->info;
        else if (fstatat(repo_fd(l->repo), backup_path(&b, path), &st, 0) == 0)
                b.info.time = (struct timestamp){.sec = st.st_mtim.tv_sec,
                                                 .nsec = (uint32_t)st.st_mtim.tv_nsec};
        (void)g_array_append_vals(l->backups, &b, 1);
        return repo_check_interrupt(l->repo);
}

static int by_age(const void *x, const void *y) {
        const struct backup *a = x;
        const struct backup *b = y;
        if (a->info.time.sec != b->info.time.sec)
                return a->info.time.sec < b->info.time.sec ? -1 : 1;
        if (a->info.time.nsec != b->info.time.nsec)
                return a->info.time.nsec < b->info.time.nsec ? -1 : 1;
        int order = strcmp(a->name, b->name);
        return order != 0 ? order : (int)b->confirmed - (int)a->confirmed;
}

errint_t backups_list(struct repo *r, GArray **ret) {
        g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct backup));
        if (faccessat(repo_fd(r), "backups", F_OK, 0) < 0 && errno == ENOENT)
                return repo_fail(
                        r, -ENOENT,
                        "the repository lacks its directory \"backups\"; put it back, or make a new backup");
        errint_t error =
                repo_each_entry(r, "backups", list_entry, &(struct backups_listing){r, all});
        if (error < 0)
                return error;
        g_array_sort(all, by_age);
        for (guint i = all->len; i > 1; i--) /* an import can leave both forms for a moment */
                if (repo_id_equal(&backup_at(all, i - 1)->id, &backup_at(all, i - 2)->id))
                        (void)g_array_remove_index(all, i - 1);
        backups_mark(all, g_get_real_time() / G_USEC_PER_SEC);
        *ret = steal_pointer(&all);
        return 0;
}

static bool all_chunks_pass(struct chunks *c, const struct backup *b,
                            bool (*passes)(struct chunks *c, const struct repo_id *id)) {
        CLEANUP(index_freep) struct index *x = NULL;
        if (read_index(chunks_repo(c), b, &x) < 0)
                return false;
        for (size_t i = 0; index_nth(x, i); i++)
                if (repo_check_interrupt(chunks_repo(c)) < 0 || !passes(c, &index_nth(x, i)->id))
                        return false;
        return true;
}

bool backup_is_whole(struct chunks *c, const struct backup *b) {
        return b->error == 0 && (b->confirmed || all_chunks_pass(c, b, chunks_is_sound));
}

bool backup_has_its_chunks(struct chunks *c, const struct backup *b) {
        return backup_is_whole(c, b) && all_chunks_pass(c, b, chunks_is_present);
}

/* An index that cannot be read has only its file's time. best: NULL if no backup is whole. */
static errint_t check_unreadable(struct repo *r, GArray *backups, const struct backup *best) {
        for (guint i = backups->len; i-- > 0;) {
                const struct backup *b = backup_at(backups, i);
                if (b == best && best->marks == 0)
                        break;
                if (b->error == 0)
                        continue;
                if (b->confirmed || b->error == -ENOTSUP) {
                        (void)backup_fail(r, b);
                        return repo_fail(
                                r, b->error,
                                "%s. It may be the latest backup; to use another one, give its id",
                                repo_error(r));
                }
                backup_warn_skipped(r, b);
        }
        return 0;
}

static void explain_latest(struct repo *r, GArray *backups, const struct backup *best) {
        const struct backup *newer = NULL;
        bool other_trees = false;
        for (guint i = 0; i < backups->len; i++) {
                const struct backup *b = backup_at(backups, i);
                if (b > best && b->marks != 0)
                        newer = b;
                other_trees |= b->info.tree != 0 && !backup_same_tree(b, best);
        }
        backup_warn_marks(r, best);
        if (newer)
                backup_warn_marks(r, newer);
        if (!newer && !other_trees)
                return;
        g_autofree char *text = g_strdup_printf(
                "%staking %.8s as the latest backup; `coterie repo list DIR` shows the others",
                other_trees ? "the repository holds several trees; " : "", best->name);
        repo_warn(r, text);
}

static errint_t fail_ambiguous(struct repo *r, const char *why, const GPtrArray *candidates) {
        g_autoptr(GString) list = g_string_new("");
        for (guint i = 0; i < candidates->len; i++) {
                const struct backup *b = candidates->pdata[i];
                g_autofree char *host = g_strescape(b->info.host, NULL);
                char time[UTC_TEXT];
                g_string_append_printf(list, "\n  %.8s  %s  %s  %" PRIu64 " file%s", b->name,
                                       utc_text(b->info.time.sec, time), host, b->info.inodes - 1,
                                       b->info.inodes == 2 ? "" : "s");
        }
        return repo_fail(r, -ENOTUNIQ, "%s; give the id of one of these backups:%s", why,
                         list->str);
}

static errint_t check_rivals(struct repo *r, GArray *backups, struct backup *best) {
        g_autoptr(GPtrArray) candidates = rivals_find(r, backups, best, NULL);
        errint_t error = repo_check_interrupt(r);
        if (error < 0 || candidates->len == 0)
                return error;
        g_ptr_array_insert(candidates, 0, best);
        return fail_ambiguous(r,
                              "`latest` is ambiguous, because there are several trees, or a "
                              "database or clock was set back",
                              candidates);
}

/* A trial restore that is backed up looks like a recovery, so the first backup of either warns. */
static void warn_of_takeover(struct repo *r, const struct backup *made, const struct backup *next) {
        if (next->info.tree == 0 || backup_same_tree(made, next) ||
            next->marks & 1u << MARK_EMPTY || hash128_equal(made->info.digest, next->info.digest))
                return;
        g_autofree char *text = g_strdup_printf(
                "backup %.8s of a restored tree replaces %.8s as `latest`, and differs from it; if "
                "the restore was a trial, remove the new backup with `coterie repo forget DIR %.8s`",
                made->name, next->name, made->name);
        repo_warn(r, text);
}

void backup_review(struct chunks *c, struct backup *made) {
        struct repo *r = chunks_repo(c);
        g_autoptr(GArray) backups = NULL;
        cleanup_free size_t *places = backups_list(r, &backups) < 0 ? NULL : backups_rank(backups);
        struct backup *best = NULL;
        for (guint i = 0; places && i < backups->len; i++) {
                struct backup *b = backup_at(backups, places[i]);
                const bool own = repo_id_equal(&b->id, &made->id);
                if (own)
                        made->marks = b->marks;
                if (!best && (own || backup_is_whole(c, b)))
                        best = b;
        }
        const bool asks = best && (check_unreadable(r, backups, best) < 0 ||
                                   check_rivals(r, backups, best) == -ENOTUNIQ);
        const bool loses = asks || (best && !hash128_equal(best->info.digest, made->info.digest));
        if (loses || made->info.stale)
                backup_warn_marks(r, made);
        if (!loses && best && backups->len > 1 && repo_id_equal(&best->id, &made->id))
                warn_of_takeover(r, made, backup_at(backups, places[1]));
        if (!loses)
                return;
        g_autofree char *text = g_strdup_printf(
                "backup %.8s will not be restored as `latest`: %s", made->name,
                asks ? repo_error(r) : "another one ranks higher; see `coterie repo list DIR`");
        repo_warn(r, text);
}

static errint_t find_latest(struct chunks *c, GArray *backups, struct backup **ret) {
        struct repo *r = chunks_repo(c);
        cleanup_free size_t *places = backups_rank(backups);
        struct backup *best = NULL;
        for (guint i = 0; i < backups->len && !best; i++) {
                struct backup *b = backup_at(backups, places[i]);
                if (backup_is_whole(c, b))
                        best = b;
                else if (repo_check_interrupt(r) < 0)
                        return -EINTR;
                else if (b->error == 0)
                        backup_warn_skipped(r, b);
        }
        errint_t error = check_unreadable(r, backups, best);
        if (error == 0 && best)
                error = check_rivals(r, backups, best);
        if (error < 0)
                return error;
        if (!best)
                return repo_fail(
                        r, -ENOENT,
                        "the repository has no %sbackup; `coterie repo backup DIR` makes one",
                        backups->len > 0 ? "whole " : "");
        explain_latest(r, backups, best);
        *ret = best;
        return 0;
}

/* An import, or two commands at the same moment, can give several backups one name. */
static GPtrArray *backups_named(GArray *backups, const char *name) {
        GPtrArray *named = g_ptr_array_new();
        for (guint i = 0; name[0] && i < backups->len; i++)
                if (strcmp(backup_at(backups, i)->info.name, name) == 0)
                        g_ptr_array_add(named, backup_at(backups, i));
        return named;
}

errint_t backups_check_name_free(struct repo *r, GArray *backups, const char *name) {
        g_autoptr(GPtrArray) named = backups_named(backups, name);
        char time[UTC_TEXT];
        if (named->len == 0)
                return 0;
        const struct backup *b = named->pdata[0];
        return repo_fail(r, -EEXIST,
                         "backup %.8s of %s is already named %s; choose another name, or remove "
                         "that backup with `coterie repo forget DIR %s`",
                         b->name, utc_text(b->info.time.sec, time), name, name);
}

/* The name is in the index, so one that cannot be read may have it. */
static errint_t fail_not_found(struct repo *r, GArray *backups, const char *name,
                               const char *quoted) {
        for (guint i = 0; !index_name_mistake(name) && i < backups->len; i++) {
                if (backup_at(backups, i)->error == 0)
                        continue;
                (void)backup_fail(r, backup_at(backups, i));
                return repo_fail(r, -ENOENT,
                                 "there is no backup %s among those that can be read: %s", quoted,
                                 repo_error(r));
        }
        return repo_fail(r, -ENOENT, "there is no backup %s; `coterie repo list DIR` shows the ids",
                         quoted);
}

errint_t backups_find(struct chunks *c, GArray *backups, const char *name, struct backup **ret) {
        struct repo *r = chunks_repo(c);
        struct backup *found = NULL;
        char quoted[128];

        if (strcmp(name, "latest") == 0)
                return find_latest(c, backups, ret);
        (void)log_quote(name, strlen(name), quoted, sizeof(quoted));
        g_autoptr(GPtrArray) named = backups_named(backups, name);
        if (named->len > 1)
                return fail_ambiguous(r, "several backups have that name", named);
        if (named->len == 1)
                found = named->pdata[0]; /* a name begins no id */
        for (guint i = 0; i < backups->len; i++) {
                struct backup *b = backup_at(backups, i);
                if (!name[0] || g_ascii_strncasecmp(b->name, name, strlen(name)) != 0)
                        continue;
                if (found)
                        return repo_fail(r, -EINVAL,
                                         "several backups begin with %s; give more digits", quoted);
                found = b;
        }
        if (!found)
                return fail_not_found(r, backups, name, quoted);
        *ret = found;
        return 0;
}

static errint_t protect_chunks(struct repo *r, const void *index) {
        return index ? sweep_protect(r, index) : 0;
}

errint_t backup_publish(struct chunks *c, const void *index, size_t n, bool whole,
                        struct repo_id *ret) {
        static const unsigned sync_flags[] = {[REPO_SYNC_NONE] = 0,
                                              [REPO_SYNC_FILESYSTEM] = REPO_PUT_SYNCFS,
                                              [REPO_SYNC_FILE] = REPO_PUT_FSYNC};
        struct repo *r = chunks_repo(c);
        unsigned flags = sync_flags[chunks_sync_level(c)];
        struct backup b = {.id = repo_id_of(index, n), .confirmed = whole && flags != 0};
        char path[BACKUP_PATH];

        CLEANUP(index_freep) struct index *x = NULL;
        if (whole && index_decode(index, n, &x) < 0)
                return repo_fail_at(r, -EBADMSG, "assemble", "the index");
        (void)repo_id_text(&b.id, b.name);
        errint_t error = chunks_sync_directories(c);
        if (error == 0)
                error = repo_check_interrupt(r);
        if (error == 0)
                error = repo_put_checked(r, backup_path(&b, path), index, n, flags, protect_chunks,
                                         x);
        if (error == -EEXIST) /* imported again: the old file may be damaged */
                error = repo_put_checked(r, path, index, n, REPO_PUT_REPLACE, protect_chunks, x);
        if (error == 0 && flags != 0)
                error = repo_fsync(r, "backups");
        if (error < 0)
                return error;
        if (b.confirmed) {
                b.confirmed = false;
                const char *name = "";
                cleanup_fd int dir = repo_parent(r, backup_path(&b, path), &name);
                (void)unlinkat(dir, name, 0); /* of an earlier import */
        }
        *ret = b.id;
        return 0;
}

errint_t backup_confirm(struct repo *r, struct backup *b) {
        char from[BACKUP_PATH];
        char to[BACKUP_PATH];
        const char *name = NULL;
        cleanup_fd int dir = repo_parent(r, backup_path(b, from), &name);
        b->confirmed = true;
        if (dir >= 0 && renameat(dir, name, dir, backup_path(b, to) + (name - from)) == 0)
                return 0;
        b->confirmed = false;
        return repo_fail_at(r, dir < 0 ? dir : -errno, "rename", from);
}

/* restore_files.c: see restore_files.h. Directories come first, and then the other files in the
 * order of their inode numbers, which is that of their contents. */
#include "restore_files.h"

#include "common/progress.h"
#include "extract/extractor.h"
#include "mounted/mounted.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum restore_mark { SELECTED = 1, ANCESTOR = 2, NAMED = 4, KEEPS_ATTRIBUTES = 8 };

struct file_restore {
        struct repo_session *session;
        struct snapshot *snapshot;
        const char *to;
        bool overwrite, dry_run;
        uint8_t *marks; /* for each path of the snapshot */
        GArray *order;  /* size_t: the paths to write */
        int base;       /* the directory, or the nearest one above it that exists */
        char *base_name;
        char *below; /* the rest of the way: "" or "/a/b" */
        int root;
        struct review *review;
        struct extractor *extractor;
        struct extract_counts listed; /* of a dry run */
        uint64_t lost;  /* left out, or restored without attributes, because of a bad chunk */
        errint_t error; /* of the repository, which has the line for it */
};

static void restore_done(struct file_restore *r) {
        extractor_free(r->extractor);
        review_free(r->review);
        free(r->marks);
        g_array_unref(r->order);
        g_free(r->base_name);
        g_free(r->below);
        cleanup_fdp_(&r->base);
        cleanup_fdp_(&r->root);
}

static const struct snapshot_path *path_at(const struct file_restore *r, size_t i) {
        return snapshot_path(r->snapshot, i);
}

static struct cli_problem problem_at(const char *before, const char *path, const char *after) {
        char quoted[1024];

        return cli_problem(CTL_FAILED, "%s%s%s", before,
                           log_quote(path, strlen(path), quoted, sizeof(quoted)), after);
}

/* --- choosing paths */

static int select_paths(struct file_restore *r) {
        const struct arguments *args = r->session->args;

        if (args->n == 2)
                r->marks[0] = SELECTED;
        for (size_t i = 2, at = 0; i < args->n; i++) {
                if (session_find_path(r->session, r->snapshot, args->words[i], &at) != 0)
                        return CTL_FAILED;
                r->marks[at] |= SELECTED | NAMED;
                while (at != 0) {
                        at = path_at(r, at)->parent;
                        r->marks[at] |= ANCESTOR;
                }
        }
        for (size_t i = 0; i < snapshot_paths(r->snapshot); i++) {
                const struct snapshot_path *p = path_at(r, i);
                if (i > 0)
                        r->marks[i] |= r->marks[p->parent] & SELECTED;
                r->lost += r->marks[i] & SELECTED && !p->inode && p->ino != 0;
                if (r->marks[i] && (p->inode || p->is_directory))
                        g_array_append_val(r->order, i);
        }
        snapshot_sort_for_reading(r->snapshot, r->order);
        return 0;
}

/* --- members */

struct restore_member {
        struct file_restore *restore;
        const struct snapshot_inode *inode;
        struct extract_member member;
        char *path, *target;
        extract_data_fn fn;
        void *fn_ctx;
        errint_t written; /* the last result of `fn` */
        bool is_lost;
};

static void member_done(struct restore_member *m) {
        g_free(m->path);
        g_free(m->target);
}

static errint_t pass_data(void *member, uint64_t offset, const void *p, size_t n) {
        struct restore_member *m = member;

        m->written = m->fn(m->fn_ctx, offset, p, n);
        return m->written;
}

static errint_t read_data(void *member, extract_data_fn fn, void *ctx) {
        struct restore_member *m = member;

        m->fn = fn;
        m->fn_ctx = ctx;
        const errint_t r = snapshot_read(m->restore->snapshot, m->inode, pass_data, m);
        if (r == 0 || m->written < 0)
                return r;
        m->is_lost = r == -ENODATA;
        if (!m->is_lost)
                m->restore->error = r;
        return -ECANCELED;
}

static errint_t copy_data(void *buffer, uint64_t offset, const void *p, size_t n) {
        memcpy((char *)buffer + offset, p, n);
        return 0;
}

static bool read_target(struct restore_member *m) {
        m->member.target = m->target = g_malloc0(m->inode->image.attr.size + 1);
        return read_data(m, copy_data, m->target) == 0;
}

static struct txn_node private_directory(void) {
        return (struct txn_node){.mode = S_IFDIR | S_IRWXU,
                                 .uid = geteuid(),
                                 .gid = getegid(),
                                 .atime.nsec = UTIME_OMIT,
                                 .mtime.nsec = UTIME_OMIT};
}

/* A directory whose inode is lost stays private, or as it is. */
static void make_member(struct file_restore *r, size_t i, struct restore_member *m) {
        *m = (struct restore_member){.restore = r,
                                     .inode = path_at(r, i)->inode,
                                     .path = snapshot_path_text(r->snapshot, i)};
        m->member = (struct extract_member){.path = m->path,
                                            .name = m->path,
                                            .node = private_directory(),
                                            .keeps_attributes = r->marks[i] & KEEPS_ATTRIBUTES,
                                            .read = read_data,
                                            .ctx = m};
        if (!m->inode && m->member.keeps_attributes)
                m->member.node.mode |= ACCESSPERMS;
        if (!m->inode)
                return;
        m->member.node = session_node_of(r->session, r->snapshot, m->inode);
        if (!S_ISREG(m->member.node.mode))
                return;
        m->member.size = m->inode->image.attr.size;
        m->member.is_sparse = m->inode->content_len < m->member.size;
}

/* --- the first pass */

static const struct txn_node *present_state(const struct file_restore *r, const char *path) {
        g_autofree char *whole = g_strconcat(r->below, path[1] ? path : "", nullptr);

        return review_present(r->review, whole[0] ? whole : "/");
}

/* An empty target takes the attributes of the backup's root if that only closes it. */
static bool closes_target(const struct file_restore *r, const struct txn_node *now, uint32_t mode) {
        const uint32_t search = S_IXGRP | S_IXOTH;

        return (geteuid() == 0 || geteuid() == now->uid) && now->mode & ~mode & search &&
               !(mode & ~now->mode & search) && !inode_has_entries(r->base);
}

/* For a directory that exists. */
static bool gets_attributes(const struct file_restore *r, size_t i, const struct txn_node *now,
                            const struct txn_node *node) {
        if (!path_at(r, i)->inode)
                return false;
        if (inode_is_unfinished(now->mode) && (now->uid == geteuid() || now->uid == node->uid))
                return true;
        if (i == 0)
                return closes_target(r, now, node->mode);
        return r->marks[i] & SELECTED && r->overwrite;
}

static void list_file(const struct file_restore *r, const struct extract_member *m, bool exists) {
        cleanup_free char *shown = cli_shown(m->path);

        progress_end();
        if (!r->session->cli->json)
                (void)printf("%-7s %s\n", exists ? "replace" : "create", shown);
}

static struct cli_problem review_path(struct file_restore *r, size_t i) {
        CLEANUP(member_done) struct restore_member m = {};

        make_member(r, i, &m);
        const struct txn_node *now = present_state(r, m.path);
        const bool is_directory = path_at(r, i)->is_directory;
        if (is_directory && S_ISDIR(now->mode) && !gets_attributes(r, i, now, &m.member.node)) {
                r->marks[i] |= KEEPS_ATTRIBUTES;
                member_done(&m);
                make_member(r, i, &m);
        }
        if (S_ISLNK(m.member.node.mode))
                (void)read_target(&m); /* the second pass reports a failure */
        if (!extractor_review(r->extractor, &m.member)) {
                const bool was_named = r->marks[i] & NAMED && !is_directory;
                r->marks[i] = 0;
                return was_named ? cli_problem(CTL_FAILED, "nothing was restored") : CLI_NO_PROBLEM;
        }
        if (now->mode != 0 && S_ISDIR(now->mode) != is_directory)
                return problem_at("nothing was restored: the target has ", m.path,
                                  " with another file type; move it away");
        if (now->mode != 0 && !is_directory && !r->overwrite)
                return problem_at("nothing was restored: the target has ", m.path,
                                  " already; give --overwrite, or another directory");
        return CLI_NO_PROBLEM;
}

/* Nothing is made before the review has passed, so that starts from what exists. */
static struct cli_problem find_base(struct file_restore *r) {
        const struct resolve_guard guard = r->session->cli->write_guard;
        g_autoptr(GString) below = g_string_new(nullptr);
        char why[RESOLVE_WHY];

        r->base_name = g_strdup(r->to);
        for (;;) {
                const errint_t error = resolve_open_guarded(r->base_name, O_PATH | O_DIRECTORY, 0,
                                                            guard, &r->base, why);
                if (error == 0)
                        break;
                g_autofree char *name = g_path_get_basename(r->base_name);
                char *last = g_strrstr(r->base_name, name);
                if (error != -ENOENT || !last || !op_name_valid(name, strlen(name))) {
                        g_autofree char *after = g_strconcat(": ", why, nullptr);
                        return problem_at("cannot use the directory ", r->to, after);
                }
                g_string_prepend_c(g_string_prepend(below, name), '/');
                if (last == r->base_name)
                        *last++ = '.';
                *last = '\0';
        }
        r->below = g_strdup(below->str);
        return CLI_NO_PROBLEM;
}

static struct cli_problem check(struct file_restore *r) {
        const struct cli *cli = r->session->cli;

        if (tree_mount_holds(r->to))
                (void)cli_drop(submit_try_catch_up(cli)); /* best effort */
        struct cli_problem p = find_base(r);
        if (p.exit != 0)
                return p;
        const struct review_options options = {.command = PLAN_RESTORE,
                                               .dry_run = r->dry_run,
                                               .shown_top = r->base_name,
                                               .given = r->below[0] ? r->below : nullptr};
        if ((p = review_open(cli, r->base, options, &r->review)).exit != 0)
                return p;
        r->extractor = extractor_new(r->review, r->below, EXTRACT_BACKUP);
        g_autoptr(GPtrArray) missing = path_directories_above(r->below[0] ? r->below : "/");
        for (guint i = 1; i < missing->len; i++)
                (void)review_add(r->review,
                                 (struct wanted_path){.path = missing->pdata[i],
                                                      .node = private_directory(),
                                                      .origin_key = "not in the backup"});
        for (guint k = 0; k < r->order->len && p.exit == 0; k++)
                p = review_path(r, g_array_index(r->order, size_t, k));
        if (p.exit != 0)
                return p;
        return review_check(r->review, nullptr, 0);
}

/* --- the second pass */

static struct cli_problem open_target(struct file_restore *r) {
        char why[RESOLVE_WHY];
        bool is_new = false;

        if (inode_open_path(r->to, r->session->cli->write_guard, &r->root, &is_new, why) < 0) {
                g_autofree char *after = g_strconcat(": ", why, nullptr);
                return problem_at("cannot use the directory ", r->to, after);
        }
        if (!(r->marks[0] & KEEPS_ATTRIBUTES))
                (void)fchmod(r->root, INODE_UNFINISHED); /* not all filesystems have modes */
        extractor_begin(r->extractor, r->root, is_new);
        return CLI_NO_PROBLEM;
}

/* `link_to` is another name of the inode that has been restored, or NULL. */
static bool restore_path(struct file_restore *r, size_t i, const char *link_to) {
        CLEANUP(member_done) struct restore_member m = {};
        bool good = true;

        make_member(r, i, &m);
        m.member.link_to = link_to;
        if (link_to)
                m.member.size = 0;
        if (r->dry_run) {
                if (!path_at(r, i)->is_directory)
                        list_file(r, &m.member, present_state(r, m.path)->mode != 0);
                extract_count(&r->listed, &m.member, 0);
                return true;
        }
        if (S_ISLNK(m.member.node.mode) && !link_to)
                good = read_target(&m);
        good = good && extractor_add(r->extractor, &m.member);
        r->lost += m.is_lost;
        return good;
}

static bool has_failed(const struct file_restore *r) {
        return r->error < 0 || extractor_failure(r->extractor, &(const char *){}) < 0;
}

static void restore_paths(struct file_restore *r) {
        g_autofree char *last_path = nullptr; /* of the file that was restored last */
        uint64_t last_ino = 0;

        for (guint k = 0; k < r->order->len && !has_failed(r); k++) {
                const size_t i = g_array_index(r->order, size_t, k);
                const struct snapshot_path *p = path_at(r, i);
                const char *link_to = p->ino == last_ino ? last_path : nullptr;
                r->error = repo_check_interrupt(r->session->repo);
                if (r->error < 0 || !r->marks[i] || !restore_path(r, i, link_to) || p->is_directory)
                        continue;
                g_free(last_path);
                last_path = snapshot_path_text(r->snapshot, i);
                last_ino = p->ino;
        }
}

static struct cli_problem extract(struct file_restore *r) {
        const char *name = nullptr;

        restore_paths(r);
        if (r->error == -EINTR)
                return cli_problem(CTL_FAILED, "interrupted; the restore is incomplete");
        if (r->error < 0)
                return cli_problem(CTL_FAILED, "%s", repo_error(r->session->repo));
        if (r->dry_run)
                return CLI_NO_PROBLEM;
        extractor_finish(r->extractor);
        const errint_t error = extractor_failure(r->extractor, &name);
        if (error == -EPERM)
                return problem_at(
                        "no files were restored: the target's ", name,
                        " belongs to another user than in the backup, who could read them; "
                        "change its owner, or choose another directory");
        if (error < 0) {
                g_autofree char *after =
                        g_strdup_printf(": %s; the restore is incomplete", strerror(-error));
                return problem_at("cannot write ", name, after);
        }
        /* In the tree, fsync of a directory is a barrier for all files. */
        if (fsync(r->root) == 0 || errno == EINVAL)
                return CLI_NO_PROBLEM;
        g_autofree char *after = g_strdup_printf(
                ": %s; the restore may be incomplete, so repeat it with --overwrite",
                strerror(errno));
        return problem_at("cannot sync ", r->to, after);
}

/* --- the result */

static int report(struct file_restore *r, const struct backup *b, int failure) {
        struct repo_session *s = r->session;
        const struct extract_counts *c = r->dry_run ? &r->listed : extractor_counts(r->extractor);
        const uint64_t files = c->files + c->file_links;
        const uint64_t others = c->symlinks + c->others + c->links - c->file_links;
        const uint64_t directories = MAX_OF(c->directories, 1) - 1; /* without the top */
        json_auto_t *result =
                json_pack("{s:s, s:o, s:I, s:I, s:I, s:I, s:I, s:I}", "id", b->name, "directory",
                          json_escaped(r->to), "files", (json_int_t)files, "directories",
                          (json_int_t)directories, "others", (json_int_t)others, "bytes",
                          (json_int_t)c->bytes, "lost", (json_int_t)r->lost, "problems",
                          (json_int_t)c->problems);
        const int damage = r->error == -EINTR ? 0 : session_report_damage(s, result);

        if (failure != 0)
                return failure;
        cleanup_free char *shown = cli_shown(r->to);
        session_print(s, stdout, json_incref(result), "%s %s and %s (%s) of backup %.8s to %s",
                      r->dry_run ? "would restore" : "restored",
                      counted(files + others, "file", "files").text,
                      counted(directories, "directory", "directories").text,
                      counted_bytes(c->bytes).text, b->name, shown);
        if (r->lost + c->problems > 0)
                return cli_fail(s->cli, CTL_FAILED, "%s could not be restored in full; see above",
                                counted(r->lost + c->problems, "path", "paths").text);
        return damage != 0 ? CTL_FAILED : 0;
}

int restore_files(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                  bool dry_run) {
        CLEANUP(restore_done)
        struct file_restore r = {.session = s,
                                 .snapshot = snapshot,
                                 .to = arg_text(s->args, "--to"),
                                 .overwrite = arg_given(s->args, "--overwrite"),
                                 .dry_run = dry_run,
                                 .marks = xcalloc(snapshot_paths(snapshot), 1),
                                 .order = g_array_new(FALSE, FALSE, sizeof(size_t)),
                                 .base = -1,
                                 .root = -1};

        if (select_paths(&r) != 0)
                return CTL_FAILED;
        struct cli_problem p = check(&r);
        if (p.exit == 0 && !dry_run)
                p = open_target(&r);
        if (p.exit != 0) {
                progress_end();
                return cli_tell(s->cli, p);
        }
        p = extract(&r);
        progress_end();
        return report(&r, b, cli_tell(s->cli, p));
}

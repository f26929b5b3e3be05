/* txn.c: the control commands `txn` and `delegated-txn` (admin/commands.h). */
#include "admin/commands.h"

#include "admin/caller.h"
#include "base/log.h"
#include "common/scope.h"
#include "core/fence.h"
#include "core/txn.h"
#include "ctl/protocol.h"

#include <fcntl.h>
#include <glib.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define SEALS (F_SEAL_WRITE | F_SEAL_SHRINK)

static_assert(DELEGATED_TXN_BYTES == CTL_DATA_MAX, "a user's transaction is one frame");

struct submission {
        const struct cluster *cluster;
        struct shared_state *state;
        struct ctl_call *call;
        void *bytes; /* the mapped memfd */
        size_t len;
        struct op op;
        struct fs_guard *guard;
        struct fence *fence;         /* may be NULL */
        struct txn_builder *guarded; /* of a user's transaction, which `op` then points into */
};

static void submission_free(struct submission *s) {
        if (s->bytes)
                (void)munmap(s->bytes, s->len); /* it is mapped */
        fs_guard_free(s->guard);
        fence_unref(s->fence);
        if (s->guarded)
                txn_builder_done(s->guarded);
        free(s->guarded);
        free(s);
}
DEFINE_FREEP(submission_free, struct submission)

static const char *explain_condition(enum txn_condition condition) {
        switch (condition) {
        case TXN_IF_ABSENT:
                return "it exists";
        case TXN_IF_SHA256:
                return "it is not a file with that SHA-256";
        default:
                return "it was changed in the meantime";
        }
}

static const char *explain(errint_t error, const struct txn_entry *e) {
        switch ((int)error) {
        case -ECANCELED:
                return explain_condition(e->condition);
        case -ENOTEMPTY:
                return "an entry was added to the directory in the meantime";
        case -ENOENT:
                return "its directory does not exist";
        case -EEXIST:
                return "it exists with a different file type";
        case -EFBIG:
                return "it is larger than the setting file_size_max";
        case -ENOSPC:
                return "its xattrs are larger than the setting xattr_inode_max";
        case -ENOTUNIQ:
                return "a rule makes this name unique, and another directory has it";
        case -EPERM:
                return "a rule allows only regular files and directories here";
        case -EOPNOTSUPP:
                return "a rule allows no xattrs here";
        case -EACCES:
                return "it is a lock directory; its mtime changes only when the lock is renewed";
        default:
                return strerror(-error);
        }
}

static void refuse(const struct submission *s, errint_t error, const char *why) {
        const bool condition = error == -ECANCELED || error == -ENOTEMPTY;
        const char *body =
                error == -ENOSPC || error == -EDQUOT || error == -ENOTUNIQ ? CTL_TXN_NO_ROOM : "";
        char message[CTL_MESSAGE_MAX];

        (void)snprintf(message, sizeof(message), "%s; nothing was changed", why);
        ctl_call_reply(s->call, condition ? CTL_CONDITION : CTL_FAILED, message, body,
                       strlen(body));
}

static void refuse_path(const struct submission *s, errint_t error, const char *path,
                        const struct txn_entry *e) {
        char quoted[1024];
        g_autofree char *why = g_strdup_printf(
                "%s: %s", log_quote(path, strlen(path), quoted, sizeof(quoted)), explain(error, e));

        refuse(s, error, why);
}

static void refuse_entry(const struct submission *s, const struct op_result *result) {
        struct txn_entry e = {.path = ""};
        struct txn_reader reader;

        txn_reader_init(&reader, &s->op);
        for (uint64_t i = 0; i < result->offset && txn_next(&reader, &e);)
                i++;
        refuse_path(s, result->error, e.path, &e);
}

static void answer(void *ctx, const struct op_result *result) {
        CLEANUP(submission_freep) struct submission *s = ctx;
        char steps[24];

        if (result->error == 0) {
                int n = snprintf(steps, sizeof(steps), "%" PRIu64, result->offset);
                ctl_call_reply(s->call, CTL_OK, "", steps, (size_t)n);
        } else if (result->error == -EIO) {
                ctl_call_fail(s->call, CTL_FAILED,
                              "the outcome is unknown: the transaction is applied either "
                              "completely or not at all; check `coterie status`");
        } else if (result->error == -ENOLCK) {
                ctl_call_fail(s->call, CTL_FAILED,
                              "this command runs under a lock or lease that has been lost; "
                              "nothing was changed; take the lock again and retry");
        } else if (result->error == -ESTALE && s->guarded) {
                refuse(s, -ECANCELED, "the cluster's members changed in the meantime");
        } else if (result->error == -ENOSPC && result->offset == 0) {
                refuse(s, result->error,
                       "no space: the disk is full, or the tree would exceed tree_size_max or "
                       "inodes_max");
        } else if (result->error == -EDQUOT) {
                refuse(s, result->error, strerror(EDQUOT));
        } else if (result->offset > 0) {
                refuse_entry(s, result);
        } else {
                cluster_fail_call(s->cluster, s->call, result->error, "");
        }
}

static void submit(void *ctx) {
        struct submission *s = ctx;

        env_system()->realtime(NULL, &s->op.time.sec, &s->op.time.nsec);
        engine_submit_fenced(s->cluster->engine, &s->op, s->fence, answer, s);
}

static void dry_run(void *ctx) {
        struct submission *s = ctx;

        env_system()->realtime(NULL, &s->op.time.sec, &s->op.time.nsec);
        const struct op_result result = txn_dry_run(shared_state_read(s->state)->tree, &s->op);
        shared_state_done_read(s->state);
        answer(s, &result);
}

/* The seals keep the bytes as they were checked, and prove that reading them cannot block. */
static errint_t load(struct submission *s, int fd, const char *table_length) {
        int seals = fcntl(fd, F_GET_SEALS);
        char *end = NULL;
        size_t table_len = strtoul(table_length, &end, 10);
        struct stat st;

        if (*end || seals < 0 || (seals & SEALS) != SEALS || fstat(fd, &st) < 0 || st.st_size == 0)
                return -EINVAL;
        if ((uint64_t)st.st_size > OP_PAYLOAD_MAX)
                return -E2BIG;
        void *p = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
        if (p == MAP_FAILED)
                return -errno;
        s->bytes = p;
        s->len = (size_t)st.st_size;
        return txn_from_bytes(p, s->len, table_len, &s->op);
}

/* What is stored under the name of a virtual file could be neither seen nor removed. */
static bool refuse_virtual(const struct submission *s, const struct fs *fs) {
        struct txn_reader reader;
        struct txn_entry e;
        char quoted[1024];

        txn_reader_init(&reader, &s->op);
        while (txn_next(&reader, &e)) {
                if (e.action == TXN_CHECK || !fs_path_is_root_file(fs, e.path))
                        continue;
                ctl_call_fail(s->call, CTL_FAILED,
                              "%s: the name is reserved for a virtual file, which is not part of "
                              "the tree; leave it out; nothing was changed",
                              log_quote(e.path, strlen(e.path), quoted, sizeof(quoted)));
                return true;
        }
        return false;
}

/* NULL: the call was answered. */
static struct submission *submission_new(const struct command_targets *t, struct ctl_call *c) {
        if (ctl_call_count(c) > 1 && strcmp(ctl_call_word(c, 1), "dry-run") != 0) {
                ctl_call_fail(c, CTL_USAGE, "usage: txn TABLE-LENGTH [dry-run]");
                return NULL;
        }
        struct submission *s = NEW(struct submission);
        *s = (struct submission){
                .cluster = t->cluster, .state = t->state, .call = c, .op.caller = caller_of(c)};
        return s;
}

static bool is_dry_run(const struct submission *s) {
        return ctl_call_count(s->call) > 1;
}

/* `loaded`: the result of reading it. False: the call was answered. */
static bool may_go_on(struct submission *s, struct fs *fs, errint_t loaded) {
        if (loaded < 0) {
                ctl_call_fail(s->call, CTL_FAILED, "not a valid transaction: %s",
                              strerror(-loaded));
                return false;
        }
        if (refuse_virtual(s, fs))
                return false;
        const char *forbidden = fs_forbids(fs, &s->op);
        if (forbidden) {
                refuse(s, -EACCES, forbidden);
                return false;
        }
        if (is_dry_run(s))
                return true;
        s->guard = fs_guard_new(fs, s->op.caller.pid);
        s->fence = fence_ref(fs_guard_fence(s->guard));
        const errint_t r = txn_only_deletes(&s->op) ? fs_removable(fs) : fs_writable(fs);
        if (r < 0 && fs_removable(fs) == 0)
                ctl_call_fail(s->call, CTL_FAILED,
                              "this node allows only removals until the tree is repaired; "
                              "the daemon's log names the paths");
        else if (r < 0 && engine_writable(s->cluster->engine) == 0)
                ctl_call_fail(s->call, CTL_FAILED, "the tree is mounted read-only on this node");
        else if (r < 0)
                cluster_fail_call(s->cluster, s->call, r, "");
        return r == 0;
}

void txn_command(const struct command_targets *t, struct ctl_call *c) {
        CLEANUP(submission_freep) struct submission *s = submission_new(t, c);

        if (!s || !may_go_on(s, t->fs, load(s, ctl_call_attachment(c), ctl_call_word(c, 0))))
                return;
        /* Conditions must see what local readers see. */
        void (*step)(void *) = is_dry_run(s) ? dry_run : submit;
        fs_flush_all(t->fs, step, steal_pointer(&s));
}

/* --- of a member of the control group */

static void refuse_user(const struct submission *s, const struct tree *tree,
                        const struct delegation *d, const struct delegation_refusal *r) {
        g_autofree char *directory =
                S_ISDIR(r->entry.node.mode) ? g_strdup(r->path) : g_path_get_dirname(r->path);

        if (r->judgement.verdict == DELEGATION_CONDITION)
                refuse_path(s, -ECANCELED, r->path, &r->entry);
        else
                scope_refuse_in(s->call, tree, d, r->path, directory, r->judgement);
}

/* Replaces the operation by what the rules of this state admit. False: the call was answered. */
static bool admit(struct submission *s, const struct tree *tree) {
        CLEANUP(delegation_freep) struct delegation *d = delegation_new(tree, s->op.caller.uid);
        struct delegation_refusal refusal;

        s->guarded = NEW(struct txn_builder);
        txn_builder_init(s->guarded);
        errint_t r = delegation_admit(d, tree, &s->op, s->guarded, &refusal)
                             ?: txn_builder_finish(s->guarded, &s->op);
        if (r == -EPERM)
                refuse_user(s, tree, d, &refusal);
        else if (r < 0)
                refuse(s, r, strerror(-r));
        return r == 0;
}

/* Under one lock, since the result tells something about the paths. */
static void dry_run_for_user(void *ctx) {
        struct submission *s = ctx;
        const struct tree *tree = shared_state_read(s->state)->tree;
        struct op_result result = {0};

        env_system()->realtime(NULL, &s->op.time.sec, &s->op.time.nsec);
        const bool admitted = admit(s, tree);
        if (admitted)
                result = txn_dry_run(tree, &s->op);
        shared_state_done_read(s->state);
        if (admitted)
                answer(s, &result);
        else
                submission_free(s);
}

/* No condition covers the rules. But this node has just caught up, and root cannot change them
 * without it unless another epoch begins. */
static void submit_for_user(void *ctx, bool has_caught_up) {
        CLEANUP(submission_freep) struct submission *s = ctx;

        if (!has_caught_up)
                return;
        const struct state *state = shared_state_read(s->state);
        const uint64_t epoch = state->pos.epoch;
        const bool admitted = admit(s, state->tree);
        shared_state_done_read(s->state);
        if (!admitted)
                return;
        if (!s->fence)
                s->fence = fence_new();
        if (!s->cluster->standalone)
                fence_limit(s->fence, epoch);
        submit(steal_pointer(&s));
}

static errint_t load_data(struct submission *s) {
        size_t len = 0;
        const uint8_t *data = ctl_call_data(s->call, &len);
        guint64 table_len = 0;

        if (!g_ascii_string_to_unsigned(ctl_call_word(s->call, 0), 10, 1, SIZE_MAX, &table_len,
                                        NULL))
                return -EINVAL;
        return txn_from_bytes(data, len, table_len, &s->op);
}

void delegated_txn_command(const struct command_targets *t, struct ctl_call *c) {
        CLEANUP(submission_freep) struct submission *s = submission_new(t, c);

        if (!s || !may_go_on(s, t->fs, load_data(s)))
                return;
        if (is_dry_run(s))
                fs_flush_all(t->fs, dry_run_for_user, steal_pointer(&s));
        else
                catch_up_then(t, c, submit_for_user, steal_pointer(&s));
}

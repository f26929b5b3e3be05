/* public_id.c: see public_id.h. */
#include "public_id.h"

#include "base/env.h"
#include "base/waker.h"
#include "core/op_traits.h"
#include "core/rule.h"
#include "core/txn.h"
#include "pmxcfs_rules.h"
#include "site.h"
#include "stored.h"

#include <glib.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr char ALPHABET[] = "abcdefghijklmnopqrstuvwxyz234567";
constexpr char ID_RULE_NAME[] = PMXCFS_RULE_NAME "-id";
constexpr char ID_RULE_TEXT[] = PMXCFS_ID_RULE_LINE "\n";
constexpr size_t ID_LENGTH = 20;
constexpr uint32_t ID_MODE = S_IFREG | 0440;
constexpr int UNDER_WAY = 1;    /* in place of a result */
constexpr int POLL_MS = 250;    /* nothing wakes the main thread when a member becomes synced */
constexpr int RETRY_MS = 10000; /* after a failure, as on a full disk */

enum id_state { ID_ABSENT, ID_INVALID, ID_WRONG_MODE, ID_SOUND, ID_NO_FILE };

struct public_id {
        const struct extension_host *host;
        bool forced_local;
        /* Written under the state's write lock: */
        _Atomic enum id_state state;
        _Atomic uint64_t ino; /* 0 unless it is a regular file */
        /* The main thread's: */
        bool retired; /* this run makes no id any more */
        bool submitted, settled, adds_rule, rule_was_refused;
        errint_t logged;
        uint64_t retry_at_ms;
        _Atomic int result;
        struct op op; /* known by its address, which no caller can imitate */
        /* What it points to: */
        char xattr[RULE_XATTR_MAX];
        struct txn_builder txn;
};

/* --- the file */

static bool has_valid_content(const struct tree *t) {
        CLEANUP(enc_done) struct enc text;

        enc_init(&text, ID_LENGTH + 1);
        if (stored_read(t, PMXCFS_ID_PATH, &text) < 0 || text.len < ID_LENGTH)
                return false;
        for (size_t i = 0; i < ID_LENGTH; i++)
                if (text.data[i] == '\0' || !strchr(ALPHABET, text.data[i]))
                        return false;
        return text.len == ID_LENGTH || text.data[ID_LENGTH] == '\n';
}

/* Another node or a backup still has the id. */
static bool is_damaged(const struct tree *t, uint64_t ino) {
        CLEANUP(blob_unrefp) struct blob *content = nullptr;

        return tree_content(t, ino, &content) == 0 && content && blob_is_damaged(content);
}

static enum id_state examine(const struct tree *t, uint64_t *ret_ino) {
        struct attr a;

        if (tree_lookup(t, INO_ROOT, PMXCFS_ID_NAME, strlen(PMXCFS_ID_NAME), &(uint64_t){}) < 0)
                return ID_ABSENT;
        if (!stored_find(t, PMXCFS_ID_PATH, &a))
                return ID_NO_FILE;
        *ret_ino = a.ino;
        if (!has_valid_content(t) && !is_damaged(t, a.ino))
                return ID_INVALID;
        return a.mode == ID_MODE ? ID_SOUND : ID_WRONG_MODE;
}

void public_id_tree_changed(struct public_id *p, const struct tree *t) {
        uint64_t ino = 0;
        const enum id_state state = examine(t, &ino);

        atomic_store(&p->ino, ino);
        if (atomic_exchange(&p->state, state) != state)
                waker_wake(p->host->wake);
}

struct public_id *public_id_new(const struct extension_host *host, const struct tree *t,
                                bool forced_local) {
        struct public_id *p = NEW(struct public_id);

        p->host = host;
        p->forced_local = forced_local;
        p->retired = forced_local && stored_find(t, TREE_COROSYNC, &(struct attr){});
        txn_builder_init(&p->txn);
        public_id_tree_changed(p, t);
        return p;
}

void public_id_free(struct public_id *p) {
        txn_builder_done(&p->txn);
        free(p);
}

/* --- protecting it */

static bool is_the_file(const struct public_id *p, struct op_target target) {
        if (!target.name)
                return target.ino != 0 && target.ino == atomic_load(&p->ino);
        return target.ino == INO_ROOT && target.name->len == strlen(PMXCFS_ID_NAME) &&
               memcmp(target.name->text, PMXCFS_ID_NAME, target.name->len) == 0;
}

static bool transaction_changes_it(const struct op *op) {
        struct txn_reader reader;
        struct txn_entry e;

        txn_reader_init(&reader, op);
        while (txn_next(&reader, &e))
                if (e.action != TXN_CHECK && strcmp(e.path, PMXCFS_ID_PATH) == 0)
                        return true;
        return false;
}

static bool changes_it(const struct public_id *p, const struct op *op) {
        const bool may_go = p->forced_local || atomic_load(&p->state) == ID_NO_FILE;

        if (op->kind == OP_TXN)
                return transaction_changes_it(op);
        /* An xattr can keep the path rule away, and must then be removed. */
        if (op_kind_has(op->kind, OP_EDITS_LOCKS) || op->kind == OP_RMDIR ||
            op->kind == OP_REMOVEXATTR)
                return false;
        if (op->kind == OP_SETATTR && !(op->setattr.mask & (SETATTR_ATIME | SETATTR_MTIME)))
                return false; /* the path rule judges owners and modes */
        if (may_go && op->kind == OP_UNLINK)
                return false;
        if (may_go && op->kind == OP_RENAME &&
            (op->rename.flags & ~(uint32_t)RENAME_NOREPLACE) == 0)
                return is_the_file(p, op_target(op, 1));
        return is_the_file(p, op_target(op, 0)) || is_the_file(p, op_target(op, 1));
}

const char *public_id_forbids(const struct public_id *p, const struct op *op) {
        if (op == &p->op || !changes_it(p, op))
                return nullptr;
        return SITE_MOUNT PMXCFS_ID_PATH " identifies this cluster, and cannot be changed; to give "
                                         "a separated host a new id, remove it under `pmxcfs -l`";
}

/* --- making it */

struct rule_findings {
        bool has_profile_rule, mention_id;
};

static void examine_rule(void *findings, struct op_name name, const char *text, size_t len) {
        struct rule_findings *f = findings;

        f->has_profile_rule |= name.len == strlen(PMXCFS_RULE_NAME) &&
                               memcmp(name.text, PMXCFS_RULE_NAME, name.len) == 0;
        f->mention_id |= memmem(text, len, PMXCFS_ID_PATH, strlen(PMXCFS_ID_PATH)) != nullptr;
}

/* The rule of an earlier release, or an administrator's version of it, lacks the file's mode. That
 * rule stays as it is, so that a script can go on replacing it by its own text. */
static bool plan_rule(struct public_id *p, const struct tree *t) {
        struct rule_findings found = {};

        rule_each(t, examine_rule, &found);
        p->adds_rule = found.has_profile_rule && !found.mention_id && !p->rule_was_refused;
        if (p->adds_rule)
                p->op = rule_op(ID_RULE_NAME, p->xattr, ID_RULE_TEXT, strlen(ID_RULE_TEXT),
                                RULE_REPLACE | RULE_FIX);
        return p->adds_rule;
}

static errint_t require_present_content(const struct tree *t, struct txn_entry *e) {
        CLEANUP(enc_done) struct enc text;
        struct sha256 hash;

        enc_init(&text, LIMIT_FILE_SIZE_MAX);
        const errint_t r = stored_read(t, PMXCFS_ID_PATH, &text);
        if (r < 0)
                return r;
        e->condition = TXN_IF_SHA256;
        sha256_begin(&hash);
        if (text.len > 0)
                sha256_add(&hash, text.data, text.len);
        sha256_end(&hash, e->sha256);
        return 0;
}

static errint_t plan_file(struct public_id *p, const struct tree *t) {
        CLEANUP(blob_unrefp) struct blob *content = nullptr;
        struct txn_entry e = {.path = PMXCFS_ID_PATH,
                              .action = TXN_PUT,
                              .condition = TXN_IF_ABSENT,
                              .set = TXN_SET_MODE | TXN_SET_UID | TXN_SET_GID | TXN_SET_CONTENT,
                              .node = {.mode = ID_MODE, .gid = SITE_GROUP}};
        uint8_t text[ID_LENGTH + 1];

        env_random_bytes(text, ID_LENGTH);
        for (size_t i = 0; i < ID_LENGTH; i++)
                text[i] = (uint8_t)ALPHABET[text[i] % strlen(ALPHABET)];
        text[ID_LENGTH] = '\n';
        errint_t r = blob_from_bytes(text, sizeof(text), &content);
        if (r == 0 && atomic_load(&p->state) == ID_INVALID)
                r = require_present_content(t, &e);
        if (r < 0)
                return r;
        e.node.content = content;
        txn_builder_done(&p->txn);
        txn_builder_init(&p->txn);
        p->op = (struct op){};
        return txn_builder_add(&p->txn, &e) ?: txn_builder_finish(&p->txn, &p->op);
}

/* Returns UNDER_WAY if p->op is to be submitted, 0 if nothing is left to do, or an error. */
static int plan(struct public_id *p, const struct tree *t) {
        const enum id_state state = atomic_load(&p->state);

        if (state == ID_SOUND || state == ID_NO_FILE)
                return 0;
        if (plan_rule(p, t))
                return UNDER_WAY;
        if (state == ID_WRONG_MODE) /* by an administrator's rule */
                return 0;
        return plan_file(p, t) ?: UNDER_WAY;
}

/* Nodes count, not votes: two sides of a split may both be writable, but cannot both have that. */
static bool has_most_nodes(const struct cluster *cluster) {
        struct engine_status s;
        size_t synced = 0;

        if (cluster->standalone)
                return true;
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        if (cluster->net->ops->nodelist(cluster->net, nodes) < 0)
                return false;
        engine_status(cluster->engine, &s);
        for (size_t i = 0; i < s.repl.n_members; i++)
                synced += s.repl.members[i].synced;
        return 2 * synced > nodes->n;
}

static void on_result(void *public_id, const struct op_result *result) {
        struct public_id *p = public_id;

        atomic_store(&p->result, result->error);
        waker_wake(p->host->wake);
}

static void take_result(struct public_id *p, errint_t error) {
        if (error == 0)
                return;
        /* Another node was first, or the quorum was lost. */
        if (error == -ECANCELED || error == -EROFS || error == -EIO || error == -ESTALE) {
                p->retry_at_ms = env_now_ms() + POLL_MS;
                return;
        }
        if (p->adds_rule && error != -ENOSPC) {
                log_warning("cannot add the rule `" PMXCFS_ID_RULE_LINE
                            "`: %s; check `coterie rule list`",
                            strerror(-error));
                p->rule_was_refused = true;
                return;
        }
        if (error != p->logged)
                log_warning("cannot make " SITE_MOUNT PMXCFS_ID_PATH " yet, and will try again: %s",
                            strerror(-error));
        p->logged = error;
        p->settled = true;
        p->retry_at_ms = env_now_ms() + RETRY_MS;
}

bool public_id_is_settled(const struct public_id *p) {
        return p->retired || p->settled;
}

int public_id_advance(struct public_id *p) {
        const int result = atomic_load(&p->result);

        if (result == UNDER_WAY)
                return -1;
        if (p->submitted)
                take_result(p, result);
        p->submitted = false;
        if (p->retired || engine_primary_epoch(p->host->cluster->engine) == 0)
                return -1;
        const uint64_t now_ms = env_now_ms();
        if (now_ms < p->retry_at_ms)
                return (int)(p->retry_at_ms - now_ms);
        const int planned = plan(p, shared_state_read(p->host->state)->tree);
        shared_state_done_read(p->host->state);
        if (planned == 0) {
                p->settled = true;
                p->retired = p->forced_local;
                return -1;
        }
        if (planned < 0) {
                take_result(p, planned);
                return RETRY_MS;
        }
        if (!has_most_nodes(p->host->cluster))
                return POLL_MS;
        p->op.caller = (struct op_caller){.pid = (int32_t)getpid(), .program = "coteried-pmxcfs"};
        env_system()->realtime(nullptr, &p->op.time.sec, &p->op.time.nsec);
        p->submitted = true;
        atomic_store(&p->result, UNDER_WAY);
        engine_submit(p->host->cluster->engine, &p->op, on_result, p, nullptr);
        return -1;
}

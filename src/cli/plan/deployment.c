/* deployment.c: see deployment.h. */
#include "deployment.h"

#include "chmod.h"
#include "exposure/rights.h"
#include "txn/submit.h"

#include <sys/stat.h>
#include <unistd.h>

constexpr size_t LOSSES_SHOWN = 10;
constexpr uint32_t EXECUTE = S_IXUSR | S_IXGRP | S_IXOTH;
constexpr uint32_t WRITE = S_IWUSR | S_IWGRP | S_IWOTH;
constexpr uint32_t SET_ID = S_ISUID | S_ISGID;

/* As in rsync, repeated options add up. */
static struct cli_problem take_chmod(struct deployment *d, const struct arguments *args) {
        g_autoptr(GString) all = g_string_new(nullptr);

        for (size_t i = 0; i < arg_count(args, "--chmod"); i++) {
                const char *text = arg_nth(args, "--chmod", i);
                if (chmod_apply(text, S_IFREG, &(uint32_t){}) < 0)
                        return (struct cli_problem){CTL_USAGE,
                                                    bad_value_error("--chmod", text, CHMOD_SYNTAX)};
                if (i > 0)
                        g_string_append_c(all, ',');
                g_string_append(all, text);
        }
        if (all->len > 0)
                d->chmod = g_strdup(all->str);
        return CLI_NO_PROBLEM;
}

struct cli_problem deployment_take_options(struct deployment *d, const struct cli *cli) {
        struct txn_node owner = {};

        d->exposes = arg_given(&cli->args, "--expose");
        d->restricts = arg_given(&cli->args, "--restrict");
        d->keeps = arg_given(&cli->args, "--keep-rights");
        if (d->restricts && d->keeps)
                return (struct cli_problem){
                        CTL_USAGE,
                        usage_error(&cli->args, "give either --restrict or --keep-rights")};
        const struct cli_problem p = submit_try_owner(cli, &owner, &d->named);
        if (p.exit != 0)
                return p;
        d->uid = owner.uid;
        d->gid = owner.gid;
        return take_chmod(d, &cli->args);
}

void deployment_done(struct deployment *d) {
        g_free(d->chmod);
        g_free(d->first_kept);
        g_free(d->loss_by_link);
        g_clear_pointer(&d->losses, g_ptr_array_unref);
}

/* --- the source */

static bool is_anothers(const struct txn_node *node) {
        return node->uid != 0 && node->uid != geteuid();
}

static void name_owner(const struct deployment *d, struct txn_node *node) {
        if (d->named & TXN_SET_UID)
                node->uid = d->uid;
        if (d->named & TXN_SET_GID)
                node->gid = d->gid;
}

static uint32_t changed_mode(const struct deployment *d, uint32_t mode) {
        uint32_t changed = mode;

        if (d->chmod && !S_ISLNK(mode))
                (void)chmod_apply(d->chmod, mode, &changed); /* it was checked */
        return changed;
}

void deployment_adjust(const struct deployment *d, struct txn_node *source) {
        const struct txn_node given = *source;

        name_owner(d, source);
        /* A user must not get a program that runs as the new owner. */
        if (S_ISREG(given.mode) && is_anothers(&given) &&
            (source->uid != given.uid || source->gid != given.gid))
                source->mode &= ~SET_ID;
        if (d->chmod)
                rights_set_mode(d->arena, source, changed_mode(d, source->mode));
}

bool deployment_lets_group_write(const struct deployment *d, const struct txn_node *source) {
        return d->exposes || changed_mode(d, source->mode & ~(uint32_t)S_IWGRP) & S_IWGRP;
}

/* --- a path that exists */

/* Those who may read a file that becomes executable may run it. */
static uint32_t follow_execute_bits(uint32_t mode, uint32_t source) {
        if (!(source & EXECUTE))
                return mode & ~EXECUTE;
        if (mode & EXECUTE)
                return mode;
        return mode | (mode & (S_IRUSR | S_IRGRP | S_IROTH)) >> 2;
}

/* Nobody gets to choose a program that runs as somebody else, and no program gets a new id. */
static bool may_keep_set_id(const struct txn_node *kept, const struct txn_node *source,
                            const struct txn_node *now) {
        return kept->uid == now->uid && kept->gid == now->gid &&
               (!is_anothers(source) || source->uid == now->uid);
}

/* For --restrict. If the source also shuts out a reader, the path takes all of its rights. */
static uint32_t limit_writing(uint32_t mode, uint32_t source) {
        mode &= source | ~WRITE;
        if (S_ISDIR(mode))
                return mode | (source & S_ISVTX);
        return mode & (source | ~SET_ID);
}

struct txn_node deployment_keep(const struct deployment *d, const struct txn_node *source,
                                const struct txn_node *now) {
        struct txn_node kept = *source;
        uint32_t mode = now->mode;

        rights_take(d->arena, &kept, now);
        name_owner(d, &kept);
        if (S_ISREG(mode)) {
                mode = follow_execute_bits(mode, source->mode);
                if (!may_keep_set_id(&kept, source, now))
                        mode &= source->mode | ~SET_ID;
        }
        if (d->restricts)
                mode = limit_writing(mode, source->mode);
        mode &= changed_mode(d, mode);
        if (mode & ~now->mode & S_IXGRP)
                rights_let_readers_execute(d->arena, &kept);
        if (mode != now->mode)
                rights_set_mode(d->arena, &kept, mode);
        return kept;
}

static void note_loss(struct deployment *d, char *line) {
        if (!d->losses)
                d->losses = g_ptr_array_new_with_free_func(g_free);
        if (d->n_losses++ < LOSSES_SHOWN)
                g_ptr_array_add(d->losses, line);
        else
                g_free(line);
}

/* Somebody has set it up for a team, and a source without ACLs says nothing about that. */
static bool is_set_up_for_team(const struct txn_node *now, const struct txn_node *source) {
        return txn_node_default_acl(now, &(size_t){}) && !txn_node_has_acl(source);
}

enum deployment_verdict deployment_decide(struct deployment *d, const char *path,
                                          const struct txn_node *now, const struct txn_node *kept,
                                          const struct txn_node *source, bool holds_acls) {
        struct exposure *x = d->exposure;
        g_autofree char *loss = nullptr;

        if (d->keeps)
                return DEPLOYMENT_OVERRIDES;
        if (rights_equal(kept, source))
                return DEPLOYMENT_KEEPS;
        if (d->restricts && exposure_shuts_out(x, nullptr, kept, source, nullptr)) {
                d->n_copied++;
                return DEPLOYMENT_RESTRICTS;
        }
        const bool is_more_private = exposure_shuts_out(x, path, kept, source, &loss);
        if (is_more_private && d->exposes && exposure_shuts_out(x, path, source, kept, nullptr))
                return DEPLOYMENT_COPIES; /* it admits other people, rather than fewer */
        if (is_more_private) {
                note_loss(d, g_steal_pointer(&loss));
                return DEPLOYMENT_OVERRIDES;
        }
        if (holds_acls && is_set_up_for_team(now, source))
                return DEPLOYMENT_KEEPS;
        if (d->exposes)
                return DEPLOYMENT_COPIES;
        /* With the tree's mode, the named owner would shut out readers whom the source admits. */
        if (d->named && exposure_shuts_out(x, path, now, kept, nullptr) &&
            exposure_shuts_out(x, path, source, kept, nullptr)) {
                d->n_copied++;
                return DEPLOYMENT_COPIES;
        }
        if (d->n_kept++ == 0)
                d->first_kept = g_strdup(path);
        return DEPLOYMENT_KEEPS;
}

void deployment_link(struct deployment *d, const char *path, const struct txn_node *now,
                     const struct txn_node *result) {
        if (!d->restricts && !d->loss_by_link && !rights_equal(now, result))
                (void)exposure_shuts_out(d->exposure, path, now, result, &d->loss_by_link);
}

/* conf_files.h: this node's two copies of corosync.conf, the installed one and the one in the tree.
 * Private to the command. Functions return 0, or an exit code after printing why. */
#pragma once

#include "base/resolve.h"
#include "cli.h"
#include "config/corosync_conf.h"

#include <limits.h>

/* An attribute of the copy in the tree, followed by a node's id: that node has installed it. */
#define CONF_MARK "user.coterie.installed."

/* This node, as its daemon describes it. */
struct where {
        json_t *status;
        char tree[PATH_MAX]; /* the copy in the tree */
        uint32_t node;
};
int where_find(const struct cli *cli, struct where *ret); /* zeroed, or an earlier result */
/* Before reading the tree's copy: see submit_catch_up. */
void where_catch_up(const struct cli *cli, const struct where *w);
void where_done(struct where *w);
const json_t *where_cluster(const struct where *w, const char *key);
/* The member with this id, or NULL. */
const json_t *where_member(const struct where *w, uint32_t node);
/* Whether the node's corosync is in the ring, with or without a daemon. */
bool where_in_ring(const struct where *w, uint32_t node);
/* `base_ms`, plus the time that corosync may need to form a new ring. */
uint64_t ring_wait_ms(const json_t *status, uint64_t base_ms);
/* The same for the default of --timeout; another value is taken as it is. */
uint64_t ring_timeout_ms(const struct cli *cli, const json_t *status);

/* Where ssh reaches the node. g_free it. */
char *conf_address_of(const struct conf *c, const struct conf_node *node);

/* A parsed configuration that owns its text. */
struct conf_file {
        char *text;
        struct conf conf;
};
void conf_file_free(struct conf_file *f);
DEFINE_FREEP(conf_file_free, struct conf_file)
/* Takes `text`, which must be sound. */
struct conf_file *conf_file_of(char *text);
/* Prints nothing: returns NULL, with the reason. */
struct conf_file *conf_installed_read(char reason[RESOLVE_WHY]);
int conf_file_load(const struct cli *cli, const char *path, struct conf_file **ret);
/* The copy in the tree. If a user may have written it (rollout_doubt), *ret_doubt says why;
 * it may then only be compared. */
struct conf_file *conf_shared_read(const char *path, const char **ret_doubt,
                                   char reason[RESOLVE_WHY]);
int conf_shared_load(const struct cli *cli, const struct where *w, struct conf_file **ret);
/* Whether the installed file is Debian's example. */
bool conf_is_example_installed(void);

/* Both copies, read once, so that all checks of one change see the same. */
struct conf_copies {
        struct conf_file *installed, *shared; /* NULL: missing, unusable or ignored */
        /* The one with the higher config_version; of equal ones, the installed one. */
        const struct conf_file *newest;
        char reason[RESOLVE_WHY]; /* why `installed` is NULL */
};
/* A doubtful copy in the tree is ignored with a warning, or with `strict` is an error. */
int conf_copies_read(const struct cli *cli, const struct where *w, bool strict,
                     struct conf_copies *ret);
/* Whether the tree still has the copy that was read. */
bool conf_copies_are_current(const struct where *w, const struct conf_copies *c);
void conf_copies_done(struct conf_copies *c);
/* Fails if neither copy can be used. */
int conf_copies_need_one(const struct cli *cli, const struct conf_copies *c);
/* Makes the successor of both copies from `draft`, with a higher config_version, and checks it. */
int conf_file_next(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
                   const struct conf_file *draft, struct conf_file **ret);
/* Warns of each node in `c` that is not a member, and so misses the change. */
void conf_warn_of_absent(const struct cli *cli, const struct where *w, const struct conf *c);
/* Has every corosync read its file again, and fails unless all members then run `version`. */
int conf_reload_all(const struct cli *cli, const struct where *w, uint64_t version);
/* Whether the corosync of every member runs this config_version. */
bool conf_runs_on_all(const struct where *w, uint64_t version);

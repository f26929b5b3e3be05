/* gain.h: decides whether a change lets somebody do something with one path that they could not do
 * before. exposure.h is its only caller. Pure, any thread.
 *
 * Access depends only on the ids that the modes and ACLs name, so a few people stand for everybody:
 * each user who is named, with the groups of that account, and a stranger who is in some of the
 * groups that are named, or in none. An owner can do anything, by changing the mode.
 *
 * There are two comparisons. A path that exists is compared with what it is before the change. New
 * content is compared with its origin: nobody may read it who could not read it there. */
#pragma once

#include "base/acl.h"

#define GAIN_GROUPS_MAX   256u /* of one account */
#define GAIN_COMBINED_MAX 8u   /* of more groups, each is tried alone, and all of them together */

/* A path, and the directories that lead to it. */
struct gain_view {
        const struct acl_file *directories; /* from the top down */
        size_t depth;
        struct acl_file self; /* mode 0: there is no such path */
};

struct gain_case {
        struct gain_view before, after;
        struct gain_view origin; /* in the source directory, archive, backup or history */
        bool brings_content;     /* the file gets bytes that it does not have before */
        bool origin_entitles;    /* whoever had some access at the origin may have it again */
        bool only_reading;       /* and entering; no other kind is looked for */
        /* A path rule gives the path to after.self.uid, or to its gid. They may then write to it,
         * as to all else in that place, but not read what was kept from them. */
        bool owner_is_forced, group_is_forced;
        uint32_t caller; /* gains nothing, like root */
        /* Returns the number of groups. */
        size_t (*groups_of)(void *ctx, uint32_t uid, uint32_t ret[GAIN_GROUPS_MAX]);
        /* Whether no stranger can be in that group. */
        bool (*is_private_group)(void *ctx, uint32_t gid);
        void *ctx;
};

enum gain_kind {
        GAIN_NONE,
        GAIN_READ,   /* for a directory: list it */
        GAIN_WRITE,  /* for a directory: create and delete entries */
        GAIN_ENTER,  /* a directory, and so reach all that it has protected */
        GAIN_DELETE, /* the entries of others, because a directory is no longer sticky */
        GAIN_SET_ID, /* run a program as its owner or group */
        GAIN_OWNER,
};

struct gain {
        enum gain_kind kind;
        uint32_t uid; /* who gains; ACL_NO_ID: anybody who is in n_groups certain groups */
        uint32_t gid; /* the first of those */
        size_t n_groups;
        /* The origin has kept them out: origin.directories[barrier], or with a barrier of
         * origin.depth the file's own rights. */
        bool by_origin;
        size_t barrier;
};

/* The first gain that is found; that of everybody comes before those of users and groups. */
struct gain gain_find(const struct gain_case *c);
bool gain_same_rights(const struct acl_file *a, const struct acl_file *b);

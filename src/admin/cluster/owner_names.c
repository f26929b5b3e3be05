/* owner_names.c: see admin/owner_names.h. A lookup cannot be cancelled, so its thread is detached
 * and has a reference of its own. While it hangs, no other one starts. */
#include "admin/owner_names.h"

#include "base/acl.h"
#include "base/thread.h"
#include "common/report_text.h"
#include "core/nodestatus.h"
#include "ctl/accounts.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>

#define POLL_MS      20
#define SLICE_INODES 4096u /* read under one hold of the tree's lock */

struct owner_scan {
        const struct tree *tree;
        json_t *owners;
        uint64_t next_ino;
        unsigned left; /* of this slice */
};

static void note(struct owner_scan *s, char kind, uint32_t id, uint64_t ino, bool privileged) {
        char word[16];
        char path[LIMIT_PATH + 1];

        (void)snprintf(word, sizeof(word), "%c%u", kind, id);
        const json_t *known = json_object_get(json_object_get(s->owners, word), "privileged");
        if ((!known || (privileged && json_is_false(known))) &&
            tree_path(s->tree, ino, path, sizeof(path)) == 0)
                (void)json_object_set_new(
                        s->owners, word,
                        json_pack("{sosb}", "path", report_text(path), "privileged", privileged));
}

/* The mode has the ACL's mask in place of the group's bits. */
static void note_acl(struct owner_scan *s, const struct attr *a) {
        const uint8_t *acl = NULL;
        struct acl_entry entry;
        size_t len = 0;

        if (tree_xattr_get(s->tree, a->ino, ACL_ACCESS, strlen(ACL_ACCESS), &acl, &len) < 0)
                return;
        for (size_t i = 0; acl_get(acl, len, i, &entry); i++) {
                const bool privileged = (entry.perm & a->mode >> 3 & ~a->mode & 07) != 0;
                if (entry.tag == ACL_USER && entry.id != 0)
                        note(s, 'u', entry.id, a->ino, privileged);
                if (entry.tag == ACL_GROUP && entry.id != 0)
                        note(s, 'g', entry.id, a->ino, privileged);
        }
}

static bool visit(void *ctx, const struct tree_inode_state *inode) {
        const struct attr *a = &inode->attr;
        struct owner_scan *s = ctx;

        if (a->uid != 0)
                note(s, 'u', a->uid, a->ino, true);
        if (a->gid != 0)
                note(s, 'g', a->gid, a->ino, (a->mode >> 3 & ~a->mode & 07) != 0);
        note_acl(s, a);
        s->next_ino = a->ino + 1;
        return --s->left > 0;
}

char *owner_names_report(struct shared_state *shared) {
        struct owner_scan s = {.owners = json_object()};

        while (s.left == 0) {
                s.left = SLICE_INODES;
                s.tree = shared_state_read(shared)->tree;
                tree_each_inode(s.tree, s.next_ino, visit, &s);
                shared_state_done_read(shared);
        }
        return report_dump(s.owners);
}

struct owner_lookup {
        _Atomic unsigned references;
        char *questions;
        char *answer; /* the thread's, until it has dropped its reference */
};

void owner_lookup_release(struct owner_lookup *l) {
        if (!l || --l->references > 0)
                return;
        free(l->questions);
        free(l->answer);
        free(l);
}

static void *lookup_main(void *arg) {
        struct owner_lookup *l = arg;
        json_auto_t *names = accounts_look_up(l->questions, NODESTATUS_VALUE_MAX);

        l->answer = json_dumps(names, JSON_COMPACT);
        owner_lookup_release(l);
        return NULL;
}

int owner_names_tick(struct owner_lookup **lookup, struct nodekeys *nodekeys) {
        struct fs_member members[FS_MEMBERS_MAX];
        size_t n = nodekeys_members(nodekeys, members);
        g_autoptr(GString) all = g_string_new(NULL);
        struct owner_lookup *l = *lookup;

        for (size_t i = 0; i < n; i++) {
                g_autofree char *one = nodekeys_value(nodekeys, members[i].node, ACCOUNTS_QUESTION);
                g_string_append_printf(all, "%s%s", one[0] && all->len > 0 ? " " : "", one);
        }
        if (all->len == 0) {
                (void)nodekeys_set(nodekeys, ACCOUNTS_ANSWER, NULL, 0); /* mostly there is none */
                return -1;
        }
        if (l && l->references > 1)
                return POLL_MS;
        g_autofree char *old = nodekeys_value(nodekeys, nodekeys_self(nodekeys), ACCOUNTS_ANSWER);
        if (l && l->answer && strcmp(l->answer, old) != 0) /* without room, the asker gives up */
                (void)nodekeys_set(nodekeys, ACCOUNTS_ANSWER, l->answer, strlen(l->answer));
        if (l && strcmp(l->questions, all->str) == 0)
                return -1;
        owner_lookup_release(l);
        l = *lookup = NEW(struct owner_lookup);
        *l = (struct owner_lookup){.references = 2, .questions = xstrdup(all->str)};
        if (thread_start("owner-lookup", lookup_main, l, NULL) < 0)
                l->references = 1;
        return POLL_MS;
}

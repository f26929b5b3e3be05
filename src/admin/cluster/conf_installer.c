/* conf_installer.c: see admin/conf_installer.h. */
#include "admin/conf_installer.h"

#include "base/log.h"
#include "config/conf_needs.h"
#include "config/conf_rollout.h"
#include "config/corosync_conf.h"
#include "core/nodestatus.h"

#include <glib.h>
#include <string.h>

#define TICK_MS 1000 /* during a rollout */

struct conf_installer {
        struct shared_state *state;
        struct nodekeys *nodekeys;
        const char *path;
        char *answered; /* the request that the published reply is for */
};

struct conf_installer *conf_installer_new(struct shared_state *state, struct nodekeys *nodekeys,
                                          const char *path) {
        struct conf_installer *i = NEW(struct conf_installer);

        *i = (struct conf_installer){.state = state, .nodekeys = nodekeys, .path = path};
        return i;
}

void conf_installer_free(struct conf_installer *i) {
        if (!i)
                return;
        free(i->answered);
        free(i);
}

static char *read_pending(struct shared_state *state, uint64_t *ret_ino) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        const struct tree *tree = shared_state_read(state)->tree;
        bool there =
                tree_lookup(tree, INO_ROOT, ROLLOUT_FILE, strlen(ROLLOUT_FILE), ret_ino) == 0 &&
                tree_content(tree, *ret_ino, &content) == 0;

        shared_state_done_read(state);
        if (!there || blob_size(content) > CONF_TEXT_MAX)
                return NULL;
        char *text = xcalloc(blob_size(content) + 1, 1);
        (void)blob_read(content, 0, text, blob_size(content)); /* all of it */
        return text;
}

static bool is_requested(struct nodekeys *nodekeys, const char *request) {
        struct fs_member members[FS_MEMBERS_MAX];
        size_t n = nodekeys_members(nodekeys, members);

        for (size_t i = 0; i < n; i++) {
                CLEANUP(enc_done) struct enc keys;
                struct nodestatus_item item;
                enc_init(&keys, NODESTATUS_MAX);
                if (nodekeys_get(nodekeys, members[i].node, &keys) == 0 &&
                    nodestatus_find(keys.data, keys.len, ROLLOUT_REQUEST, &item) &&
                    item.len == strlen(request) && memcmp(item.value, request, item.len) == 0)
                        return true;
        }
        return false;
}

/* Returns NULL, or the reason for a refusal. */
static char *carry_out(const struct conf_installer *i, const char *text, bool install) {
        if (!i->path[0])
                return g_strdup("its option corosync_conf is empty, which disables this");
        char *refusal = rollout_refusal(i->path, text, nodekeys_self(i->nodekeys));
        if (refusal || !install)
                return refusal;
        refusal = replace_keeping_old(i->path, text, strlen(text), 0644);
        if (!refusal)
                log_notice("installed a new %s; the previous one is kept as %s.old", i->path,
                           i->path);
        return refusal;
}

static errint_t publish_key_digest(const struct conf_installer *i, const char *text) {
        g_autofree struct conf *conf = NEW(struct conf);
        char reason[160];
        bool sound = conf_parse(text, strlen(text), conf, reason, sizeof(reason)) == 0;
        g_autofree char *digest = sound ? conf_key_digest(conf) : NULL;
        const char *value = digest ?: "";

        return nodekeys_set(i->nodekeys, ROLLOUT_KEY, value, strlen(value));
}

static void answer(struct conf_installer *i, const char *step, uint64_t ino, const char *text) {
        g_autofree char *request = rollout_request(step, ino, text);

        if (g_strcmp0(request, i->answered) == 0 || !is_requested(i->nodekeys, request))
                return;
        g_autofree char *refusal = carry_out(i, text, strcmp(step, ROLLOUT_INSTALL) == 0);
        g_autofree char *reply = g_strdup_printf("%s %.1000s", request, refusal ?: ROLLOUT_OK);
        if (publish_key_digest(i, text) < 0 ||
            nodekeys_set(i->nodekeys, ROLLOUT_REPLY, reply, strlen(reply)) < 0)
                return; /* the command reports that this node is silent */
        free(i->answered);
        i->answered = steal_pointer(&request);
}

int conf_installer_tick(struct conf_installer *i) {
        uint64_t ino = 0;
        cleanup_free char *text = read_pending(i->state, &ino);

        if (text) {
                answer(i, ROLLOUT_CHECK, ino, text);
                answer(i, ROLLOUT_INSTALL, ino, text);
        } else if (i->answered) {
                (void)nodekeys_set(i->nodekeys, ROLLOUT_KEY, NULL, 0);
                (void)nodekeys_set(i->nodekeys, ROLLOUT_REPLY, NULL, 0); /* it may be gone */
                free(steal_pointer(&i->answered));
        }
        return text ? TICK_MS : -1;
}

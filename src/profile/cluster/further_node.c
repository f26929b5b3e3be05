/* further_node.c: see further_node.h. */
#include "further_node.h"

#include "config/corosync_conf.h"
#include "core/txn.h"
#include "site.h"
#include "stored.h"

#include <glib.h>

static bool names_conf(uint64_t parent, struct op_name name) {
        return parent == INO_ROOT && name.len == strlen(TREE_COROSYNC) &&
               memcmp(name.text, TREE_COROSYNC, name.len) == 0;
}

static struct blob *content_of(const struct tree *t, uint64_t parent, struct op_name name) {
        struct blob *content = NULL;
        uint64_t ino = 0;

        if (tree_lookup(t, parent, name.text, name.len, &ino) == 0)
                (void)tree_content(t, ino, &content); /* a directory has none */
        return content;
}

static struct blob *content_in_transaction(const struct op *op) {
        struct blob *content = NULL;
        struct txn_reader reader;
        struct txn_entry e;

        txn_reader_init(&reader, op);
        while (!content && txn_next(&reader, &e))
                if (e.action == TXN_PUT && (e.set & TXN_SET_CONTENT) &&
                    strcmp(e.path, "/" TREE_COROSYNC) == 0)
                        (void)txn_entry_content(&e, &content); /* else applying it fails too */
        return content;
}

/* The content that the operation gives corosync.conf, or NULL if it leaves that file alone. The
 * caller owns it. */
static struct blob *next_content(const struct tree *t, const struct op *op) {
        struct attr file;

        if (op->kind == OP_TXN)
                return content_in_transaction(op);
        if (op->kind == OP_RENAME && names_conf(op->rename.new_parent, op->rename.new_name))
                return content_of(t, op->rename.parent, op->rename.name);
        if (op->kind == OP_ADOPT && names_conf(op->adopt.parent, op->adopt.name))
                return blob_ref(op->payload.source);
        if (op->kind == OP_WRITE && stored_find(t, TREE_COROSYNC, &file) &&
            file.ino == op->write.ino)
                return blob_ref(op->payload.source);
        return NULL;
}

static const struct listed_node *find_node(const struct nodelist *nodes, uint32_t id) {
        for (size_t i = 0; i < nodes->n; i++)
                if (nodes->node[i].id == id)
                        return &nodes->node[i];
        return NULL;
}

static errint_t check_nodes(const struct cluster *cluster, const struct conf *next) {
        cleanup_free struct nodelist *present = NEW(struct nodelist);
        char label[CLUSTER_LABEL_SIZE];
        uint32_t added = 0, with_pmxcfs = 0;

        if (cluster->net->ops->nodelist(cluster->net, present) < 0)
                return 0;
        for (size_t i = 0; i < next->n; i++) {
                const struct listed_node *node = find_node(present, next->nodes[i].id);
                if (!node)
                        added = next->nodes[i].id;
                else if (node->foreign)
                        with_pmxcfs = node->id;
        }
        if (added == 0 || with_pmxcfs == 0)
                return 0;
        log_error("refusing to add node %u to corosync.conf: %s still runs pmxcfs, and would not "
                  "get that file; switch it to Coterie first",
                  added, cluster_label(cluster, with_pmxcfs, label));
        return -EBUSY;
}

errint_t further_node_check(const struct extension_host *host, const struct op *op) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        CLEANUP(enc_done) struct enc text;
        char reason[256];

        enc_init(&text, CONF_TEXT_MAX);
        content = next_content(shared_state_read(host->state)->tree, op);
        shared_state_done_read(host->state);
        if (content)
                stored_append(content, &text);
        if (text.len == 0)
                return 0;
        cleanup_free struct conf *next = NEW(struct conf);
        if (conf_parse((const char *)text.data, text.len, next, reason, sizeof(reason)) < 0)
                return 0; /* no node installs it */
        return check_nodes(host->cluster, next);
}

/* audit_text.h (private to admin): the words of the audit's lines (admin/audit.h). The functions
 * return text to g_free, or NULL if there is nothing to say. */
#pragma once

#include "core/tree.h"

#include <glib.h>

/* "alice (uid 1000) as root (uid 0), pid 812". It reads /etc/passwd itself, because a name service
 * can hang, or depend on the tree. */
char *audit_text_author(const struct op_caller *caller);

/* What follows is pure. The operation has changed something. */
char *audit_text_rule(const struct op *op);
char *audit_text_setting(const struct op *op, const struct settings *before,
                         const struct settings *after);
char *audit_text_node_setting(const char *name, const char *before, const char *after);

/* The nodes of a corosync.conf, each as "node 2 (two)". NULL: it is malformed, or has none. */
GPtrArray *audit_text_nodes(const struct blob *conf);
char *audit_text_members(const GPtrArray *before,
                         const GPtrArray *after); /* `before` may be NULL */

/* audit_text.c: see audit_text.h. */
#include "audit_text.h"

#include "config/corosync_conf.h"
#include "config/options.h"
#include "core/feature.h"
#include "core/hand_over.h"
#include "core/history_settings.h"
#include "core/rule.h"

#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>

#define PASSWD_LINE_MAX 4096u

static void append_user(GString *text, uint32_t uid) {
        FILE *accounts = fopen("/etc/passwd", "re");
        char line[PASSWD_LINE_MAX];
        struct passwd entry;
        struct passwd *found = nullptr;
        bool has_name = false;

        while (accounts && !has_name &&
               fgetpwent_r(accounts, &entry, line, sizeof(line), &found) == 0)
                has_name = entry.pw_uid == uid;
        if (accounts)
                (void)fclose(accounts); /* only read */
        if (has_name)
                g_string_append_printf(text, "%.64s (uid %" PRIu32 ")", entry.pw_name, uid);
        else
                g_string_append_printf(text, "uid %" PRIu32, uid);
}

char *audit_text_author(const struct op_caller *caller) {
        GString *text = g_string_new(nullptr);

        if (login_differs(caller->facts.login, caller->uid)) {
                append_user(text, caller->facts.login.uid);
                g_string_append(text, " as ");
        }
        append_user(text, caller->uid);
        if (caller->pid > 0)
                g_string_append_printf(text, ", pid %" PRId32, caller->pid);
        return g_string_free(text, false);
}

/* --- rules and settings */

char *audit_text_rule(const struct op *op) {
        if (op->kind != OP_SETXATTR ||
            !xattr_is_reserved(op->setxattr.name.text, op->setxattr.name.len))
                return nullptr;
        g_autofree char *xattr = g_strndup(op->setxattr.name.text, op->setxattr.name.len);
        if (!g_str_has_prefix(xattr, RULE_XATTR))
                return nullptr;
        const char *name = xattr + strlen(RULE_XATTR);
        if (hand_over_is_marker_name(name))
                return nullptr;
        if (op->setxattr.len == 0)
                return g_strdup_printf("removed the rule %s", name);
        if (op->setxattr.flags & RULE_REPLACE)
                return g_strdup_printf("added or replaced the rule %s", name);
        return g_strdup_printf("added the rule %s", name);
}

char *audit_text_setting(const struct op *op, const struct settings *before,
                         const struct settings *after) {
        const struct setting_info *info =
                settings_find(op->setting.name.text, op->setting.name.len);

        if (!info || strcmp(info->name, FEATURE_LEVEL_NAME) == 0) /* that rises by itself */
                return nullptr;
        if (strcmp(info->name, HISTORY_FORGET_NAME) == 0) {
                /* The requests for a file's earlier names precede the one for its present name. */
                if (history_forget_until(after->history_forget) != 0)
                        return nullptr;
                return g_strdup("made the history forget a path");
        }
        if (info->fault) /* its value is a list of patterns */
                return g_strdup_printf("changed the setting %s", info->name);
        return g_strdup_printf("changed the setting %s from %" PRIu64 " to %" PRIu64, info->name,
                               settings_get(before, info), settings_get(after, info));
}

char *audit_text_node_setting(const char *name, const char *before, const char *after) {
        if (strcmp(before, after) == 0)
                return nullptr;
        if (options_find(name)->type == OPTION_TEXT)
                return g_strdup_printf("changed this node's setting %s", name);
        return g_strdup_printf("changed this node's setting %s from %s to %s", name, before, after);
}

/* --- members */

GPtrArray *audit_text_nodes(const struct blob *conf) {
        const size_t size = (size_t)blob_size(conf);
        char reason[160];

        if (size > CONF_TEXT_MAX)
                return nullptr;
        cleanup_free char *text = xcalloc(size + 1, 1);
        cleanup_free struct conf *parsed = NEW(struct conf);
        (void)blob_read(conf, 0, text, size); /* all of it */
        if (conf_parse(text, size, parsed, reason, sizeof(reason)) < 0 || parsed->n == 0)
                return nullptr;
        GPtrArray *nodes = g_ptr_array_new_with_free_func(g_free);
        for (size_t i = 0; i < parsed->n; i++) {
                const struct conf_node *node = &parsed->nodes[i];
                g_autofree char *name = conf_span_text(parsed, node->name);
                if (name[0])
                        g_ptr_array_add(nodes, g_strdup_printf("node %u (%s)", node->id, name));
                else
                        g_ptr_array_add(nodes, g_strdup_printf("node %u", node->id));
        }
        return nodes;
}

/* Appends those of `nodes` that `others` lacks. That may be NULL. */
static void append_nodes(GString *text, const char *verb, const GPtrArray *nodes,
                         const GPtrArray *others) {
        bool is_first = true;

        for (guint i = 0; i < nodes->len; i++) {
                if (others && g_ptr_array_find_with_equal_func((GPtrArray *)others, nodes->pdata[i],
                                                               g_str_equal, nullptr))
                        continue;
                if (is_first)
                        g_string_append_printf(text, "%s%s", text->len > 0 ? "; " : "", verb);
                g_string_append_printf(text, "%s %s", is_first ? "" : ",",
                                       (const char *)nodes->pdata[i]);
                is_first = false;
        }
}

char *audit_text_members(const GPtrArray *before, const GPtrArray *after) {
        g_autoptr(GString) text = g_string_new(nullptr);

        if (before) {
                append_nodes(text, "removed", before, after);
                append_nodes(text, "added", after, before);
        } else {
                append_nodes(text, "they are now", after, nullptr);
        }
        if (text->len == 0)
                return nullptr;
        return g_strconcat("changed the members in corosync.conf: ", text->str, nullptr);
}

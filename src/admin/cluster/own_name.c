/* own_name.c: see own_name.h. */
#include "own_name.h"

#include "base/io.h"
#include "base/text.h"
#include "config/conf_rollout.h"
#include "config/corosync_conf.h"
#include "store/files.h"

#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <string.h>

#define GROUP    "node"
#define VERSION  1
#define TEXT_MAX 512u

void member_set_name(struct fs_member *m, const char *name) {
        size_t len = strlen(name);

        if (len >= sizeof(m->name) || !op_name_valid(name, len) || !text_is_printable(name, len) ||
            strcmp(name, "-") == 0 || strcmp(name, "self") == 0)
                (void)snprintf(m->name, sizeof(m->name), "%u", m->node);
        else
                memcpy(m->name, name, len + 1);
}

struct fs_member own_name_load(const char *db) {
        g_autofree char *path = g_strconcat(db, NODE_SUFFIX, NULL);
        g_autoptr(GKeyFile) file = g_key_file_new();
        struct fs_member self = {.self = true};
        char text[TEXT_MAX];

        if (io_read_text(AT_FDCWD, path, text, sizeof(text)) < 0 ||
            !g_key_file_load_from_data(file, text, strlen(text), G_KEY_FILE_NONE, NULL) ||
            g_key_file_get_integer(file, GROUP, "version", NULL) != VERSION)
                return self;
        uint64_t id = g_key_file_get_uint64(file, GROUP, "id", NULL);
        g_autofree char *name = g_key_file_get_string(file, GROUP, "name", NULL);
        if (name && id <= UINT32_MAX) {
                self.node = (uint32_t)id;
                member_set_name(&self, name);
        }
        return self;
}

errint_t own_name_save(const char *db, const struct fs_member *self) {
        g_autofree char *path = g_strconcat(db, NODE_SUFFIX, NULL);
        g_autoptr(GKeyFile) file = g_key_file_new();

        g_key_file_set_integer(file, GROUP, "version", VERSION);
        g_key_file_set_uint64(file, GROUP, "id", self->node);
        g_key_file_set_string(file, GROUP, "name", self->name);
        g_autofree char *text = g_key_file_to_data(file, NULL, NULL);
        return io_replace(AT_FDCWD, path, text, strlen(text), (struct io_options){0});
}

struct fs_member own_name_predict(const char *corosync_conf, struct fs_member last) {
        g_autofree char *text = NULL;
        g_autofree char *id = g_strdup_printf("%u", last.node);
        g_autofree struct conf *c = NEW(struct conf);
        char reason[160];
        gsize len = 0;

        if (!g_file_get_contents(corosync_conf, &text, &len, NULL) ||
            conf_parse(text, len, c, reason, sizeof(reason)) < 0)
                return last;
        const struct conf_node *node =
                rollout_node_of_host(c, g_get_host_name()) ?: conf_node_by(c, id);
        if (!node)
                return last;
        g_autofree char *name = conf_span_text(c, node->name);
        struct fs_member self = {.node = node->id, .self = true};
        member_set_name(&self, name);
        return self;
}

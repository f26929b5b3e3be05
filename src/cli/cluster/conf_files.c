/* conf_files.c: see conf_files.h. */
#include "conf_files.h"

#include "config/corosync_check.h"
#include "config/options.h"
#include "config/program.h"

#include <glib.h>
#include <string.h>

int where_find(const struct cli *cli, struct where *ret) {
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &ret->status);

        if (exit != 0)
                return exit;
        if (!where_cluster(ret, "node"))
                return cli_fail(cli, CTL_FAILED,
                                "this node is standalone; `coterie cluster create NAME` makes a "
                                "cluster of it");
        ret->node = (uint32_t)json_integer_value(where_cluster(ret, "node"));
        (void)snprintf(ret->tree, sizeof(ret->tree), "%s/corosync.conf",
                       cli_text(ret->status, "mountpoint"));
        return 0;
}

void where_done(struct where *w) {
        json_decref(w->status);
}

const json_t *where_cluster(const struct where *w, const char *key) {
        return json_object_get(json_object_get(w->status, "cluster"), key);
}

const json_t *where_member(const struct where *w, uint32_t node) {
        const json_t *members = json_object_get(w->status, "members");

        for (size_t i = 0; i < json_array_size(members); i++)
                if (cli_number(json_array_get(members, i), "node") == node)
                        return json_array_get(members, i);
        return NULL;
}

void conf_file_free(struct conf_file *f) {
        if (!f)
                return;
        free(f->text);
        free(f);
}

struct conf_file *conf_file_of(char *text) {
        struct conf_file *f = NEW(struct conf_file);
        char reason[160];

        f->text = text;
        errint_t error = conf_parse(text, strlen(text), &f->conf, reason, sizeof(reason));
        POST(error == 0);
        return f;
}

struct conf_file *conf_file_read(const char *path, char *reason, size_t size) {
        CLEANUP(conf_file_freep) struct conf_file *f = NEW(struct conf_file);
        size_t len = 0;
        errint_t error = 0;

        f->text = cli_read_all(path, CONF_TEXT_MAX, &len, &error);
        if (!f->text) {
                (void)snprintf(reason, size, "%s", strerror(-error));
                return NULL;
        }
        return conf_parse(f->text, len, &f->conf, reason, size) < 0 ? NULL : steal_pointer(&f);
}

int conf_file_load(const struct cli *cli, const char *path, struct conf_file **ret) {
        char reason[200];

        *ret = conf_file_read(path, reason, sizeof(reason));
        if (*ret)
                return 0;
        (void)cli_fail(cli, CTL_FAILED, "%s cannot be used: %s", path, reason);
        return CTL_FAILED;
}

bool conf_is_example_installed(void) {
        char reason[200];
        CLEANUP(conf_file_freep)
        struct conf_file *installed = conf_file_read(COROSYNC_CONF, reason, sizeof(reason));

        return installed && conf_is_debian_example(&installed->conf);
}

void conf_copies_read(const struct where *w, struct conf_copies *ret) {
        struct conf_copies c = {0};

        c.shared = conf_file_read(w->tree, c.reason, sizeof(c.reason));
        c.installed = conf_file_read(COROSYNC_CONF, c.reason, sizeof(c.reason));
        bool newer =
                c.shared && (!c.installed || c.shared->conf.version > c.installed->conf.version);
        c.newest = newer ? c.shared : c.installed;
        *ret = c;
}

void conf_copies_done(struct conf_copies *c) {
        conf_file_free(c->installed);
        conf_file_free(c->shared);
}

int conf_copies_need_one(const struct cli *cli, const struct conf_copies *c) {
        if (c->newest)
                return 0;
        (void)cli_fail(cli, CTL_FAILED, "%s cannot be used: %s", COROSYNC_CONF, c->reason);
        return CTL_FAILED;
}

int conf_file_next(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
                   const struct conf_file *draft, struct conf_file **ret) {
        const char *name = json_string_value(where_cluster(w, "name"));
        g_autofree char *complaint = NULL;

        if (name && name[0] && !conf_span_is(&draft->conf, draft->conf.cluster_name, name))
                (void)cli_fail(cli, CTL_FAILED,
                               "this cluster is named \"%s\", and the file names another: "
                               "cluster_name cannot be changed while it runs",
                               name);
        else if ((complaint = corosync_check(draft->text, NULL)))
                (void)cli_fail(cli, CTL_FAILED,
                               "`corosync -t` refuses the new file: %s; nothing was changed",
                               complaint);
        else {
                const struct conf_file *newest = copies->newest;
                uint64_t version =
                        MAX_OF(draft->conf.version, newest ? newest->conf.version + 1 : 1);
                *ret = conf_file_of(conf_with_version(&draft->conf, version));
                return 0;
        }
        return CTL_FAILED;
}

void conf_warn_of_absent(const struct cli *cli, const struct where *w, const struct conf *c) {
        for (size_t i = 0; i < c->n; i++) {
                g_autofree char *name = conf_span_text(c, c->nodes[i].name);
                if (!where_member(w, c->nodes[i].id))
                        (void)cli_fail(cli, 0,
                                       "node %u (%s) is offline and misses this change; copy %s to "
                                       "it before it starts corosync",
                                       c->nodes[i].id, name[0] ? name : "-", COROSYNC_CONF);
        }
}

int conf_reload_all(const struct cli *cli) {
        g_autofree char *output =
                program_run((const char *const[]){"corosync-cfgtool", "-R", NULL}, NULL);

        if (!output)
                return 0;
        return cli_fail(cli, CTL_FAILED, "corosync did not reload the file: %s; its log says why",
                        program_one_line(output));
}

/* rrd_schema.c: see rrd_schema.h. */
#include "rrd_schema.h"

#include "core/op.h"

static const char *const node_columns[] = {"loadavg",
                                           "maxcpu",
                                           "cpu",
                                           "iowait",
                                           "memtotal",
                                           "memused",
                                           "swaptotal",
                                           "swapused",
                                           "roottotal",
                                           "rootused",
                                           "netin",
                                           "netout",
                                           "memavailable",
                                           "arcsize",
                                           "pressurecpusome",
                                           "pressureiosome",
                                           "pressureiofull",
                                           "pressurememorysome",
                                           "pressurememoryfull",
                                           NULL};
static const char *const guest_columns[] = {"maxcpu",
                                            "cpu",
                                            "maxmem",
                                            "mem",
                                            "maxdisk",
                                            "disk",
                                            "netin",
                                            "netout",
                                            "diskread",
                                            "diskwrite",
                                            "memhost",
                                            "pressurecpusome",
                                            "pressurecpufull",
                                            "pressureiosome",
                                            "pressureiofull",
                                            "pressurememorysome",
                                            "pressurememoryfull",
                                            NULL};
static const char *const storage_columns[] = {"total", "used", NULL};
static const char *const counters[] = {"netin", "netout", "diskread", "diskwrite", NULL};

#define VERSION "9.0"

static const struct kind {
        const char *prefix; /* a version follows */
        const char *old_name;
        unsigned names;    /* components of the key after the first */
        unsigned unstored; /* fields of the value before the time */
        const char *const *columns;
} kinds[] = {
        {"pve-node-", "pve2-node", 1, 2, node_columns},
        {"pve-vm-", "pve2.3-vm", 1, 4, guest_columns},
        {"pve-storage-", "pve2-storage", 2, 0, storage_columns},
};

static const struct kind *kind_of(char **key) {
        for (size_t i = 1; key[0] && key[i]; i++)
                if (!op_name_valid(key[i], strlen(key[i])))
                        return NULL;
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
                if (g_strv_length(key) == kinds[i].names + 1 &&
                    (g_str_has_prefix(key[0], kinds[i].prefix) ||
                     strcmp(key[0], kinds[i].old_name) == 0))
                        return &kinds[i];
        return NULL;
}

static bool consists_of(const char *text, const char *characters) {
        return text[0] && !text[strspn(text, characters)];
}

bool rrd_sample_parse(const char *key, const char *value, struct rrd_sample *ret) {
        g_auto(GStrv) names = g_strsplit(key, "/", 0);
        g_auto(GStrv) fields = g_strsplit(value, ":", 0);
        const struct kind *kind = kind_of(names);

        if (!kind || g_strv_length(fields) <= kind->unstored)
                return false;
        char **field = fields + kind->unstored;
        if (!consists_of(*field, G_CSET_DIGITS))
                return false;
        GString *update = g_string_new(*field++);
        for (const char *const *column = kind->columns; *column; column++) {
                /* Anything but a number could break the line to rrdcached. */
                bool known = *field && consists_of(*field, G_CSET_DIGITS "+-.eE");
                g_string_append_printf(update, ":%s", known ? *field : "U");
                field += *field != NULL;
        }
        *ret = (struct rrd_sample){
                .file = g_strconcat(kind->prefix, VERSION, strchr(key, '/'), NULL),
                .update = g_string_free(update, FALSE),
                .columns = kind->columns};
        return true;
}

void rrd_sample_done(struct rrd_sample *s) {
        g_free(s->file);
        g_free(s->update);
}

char **rrd_sample_definitions(const struct rrd_sample *s) {
        static const char *const functions[] = {"AVERAGE", "MAX"};
        static const char *const spans[] = {"1:1440", "30:1440", "360:1440", "10080:570"};
        GPtrArray *list = g_ptr_array_new();

        for (const char *const *column = s->columns; *column; column++) {
                const char *type = g_strv_contains(counters, *column) ? "DERIVE" : "GAUGE";
                g_ptr_array_add(list, g_strdup_printf("DS:%s:%s:120:0:U", *column, type));
        }
        for (size_t f = 0; f < ARRAY_LEN(functions); f++)
                for (size_t i = 0; i < ARRAY_LEN(spans); i++)
                        g_ptr_array_add(list,
                                        g_strdup_printf("RRA:%s:0.5:%s", functions[f], spans[i]));
        g_ptr_array_add(list, NULL);
        return (char **)g_ptr_array_free(list, FALSE);
}

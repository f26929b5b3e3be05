/* running_conf.c: see running_conf.h. libcmap waits without a limit for a corosync that is stopped,
 * so a child process asks. */
#include "running_conf.h"

#include "base/child.h"

#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <glib.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <unistd.h>

#define ANSWER_MS 5000
#define OWN_NODE  "runtime.votequorum.this_node_id"

/* NULL for the types that no compared key has. */
static json_t *value_of(cmap_handle_t map, const char *key, cmap_value_types_t type) {
        cleanup_free char *text = NULL;
        uint8_t u8 = 0;
        uint16_t u16 = 0;
        uint32_t u32 = 0;
        uint64_t u64 = 0;

        if (type == CMAP_VALUETYPE_STRING && cmap_get_string(map, key, &text) == CS_OK)
                return json_string(text);
        if ((type == CMAP_VALUETYPE_UINT8 && cmap_get_uint8(map, key, &u8) == CS_OK) ||
            (type == CMAP_VALUETYPE_UINT16 && cmap_get_uint16(map, key, &u16) == CS_OK) ||
            (type == CMAP_VALUETYPE_UINT32 && cmap_get_uint32(map, key, &u32) == CS_OK) ||
            (type == CMAP_VALUETYPE_UINT64 && cmap_get_uint64(map, key, &u64) == CS_OK))
                return json_sprintf("%" PRIu64, u64 + u32 + u16 + u8);
        return NULL;
}

/* The connection ends with the child process. */
static int dump(void *fd) {
        json_auto_t *keys = json_object();
        char key[CMAP_KEYNAME_MAXLEN + 1];
        cmap_value_types_t type = CMAP_VALUETYPE_BINARY;
        cmap_iter_handle_t iter = 0;
        cmap_handle_t map = 0;

        if (cmap_initialize(&map) != CS_OK)
                return 1;
        cs_error_t code = cmap_iter_init(map, NULL, &iter);
        while (code == CS_OK && (code = cmap_iter_next(map, iter, key, NULL, &type)) == CS_OK)
                if (!g_str_has_prefix(key, "runtime.") ||
                    g_str_has_prefix(key, "runtime.members.") || g_str_equal(key, OWN_NODE))
                        (void)json_object_set_new(keys, key, /* fails unless it is UTF-8 */
                                                  value_of(map, key, type) ?: json_null());
        return code == CS_ERR_NO_SECTIONS && json_dumpfd(keys, *(int *)fd, 0) == 0 ? 0 : 1;
}

static int dump_groups(void *fd) {
        json_auto_t *groups = json_object();
        struct cpg_iteration_description_t entry;
        cpg_iteration_handle_t iter = 0;
        cpg_handle_t cpg = 0;

        if (cpg_initialize(&cpg, NULL) != CS_OK)
                return 1;
        cs_error_t code = cpg_iteration_initialize(cpg, CPG_ITERATION_ALL, NULL, &iter);
        while (code == CS_OK && (code = cpg_iteration_next(iter, &entry)) == CS_OK) {
                /* Some programs count a final NUL as part of the name. */
                g_autofree char *raw = g_strndup(
                        entry.group.value, MIN_OF(entry.group.length, sizeof(entry.group.value)));
                g_autofree char *name = g_utf8_make_valid(raw, -1);
                if (!json_object_get(groups, name))
                        (void)json_object_set_new(groups, name, json_array());
                (void)json_array_append_new(json_object_get(groups, name),
                                            json_pack("{sIsI}", "node", (json_int_t)entry.nodeid,
                                                      "pid", (json_int_t)entry.pid));
        }
        return code == CS_ERR_NO_SECTIONS && json_dumpfd(groups, *(int *)fd, 0) == 0 ? 0 : 1;
}

static json_t *read_in_child(int (*run)(void *fd)) {
        cleanup_fd int fd = memfd_create("cmap", MFD_CLOEXEC);
        const struct child c = {
                .run = run, .ctx = &fd, .death_signal = SIGKILL, .timeout_ms = ANSWER_MS};
        int status = -1;

        if (fd < 0 || child_run(&c, &status) < 0 || status != 0 || lseek(fd, 0, SEEK_SET) < 0)
                return NULL;
        return json_loadfd(fd, 0, NULL);
}

json_t *running_conf_read(void) {
        return read_in_child(dump);
}

json_t *running_groups_read(void) {
        return read_in_child(dump_groups);
}

static bool number_of(const json_t *running, const char *key, uint64_t *ret) {
        const char *text = json_string_value(json_object_get(running, key));

        if (text)
                *ret = g_ascii_strtoull(text, NULL, 10);
        return text != NULL;
}

uint64_t running_conf_version(const json_t *running) {
        uint64_t version = 0;

        return number_of(running, "totem.config_version", &version) ? version : 0;
}

bool running_conf_version_of(const json_t *running, uint64_t node, uint64_t *ret) {
        g_autofree char *key = g_strdup_printf("runtime.members.%" PRIu64 ".config_version", node);

        return number_of(running, key, ret);
}

const char *running_conf_address(const json_t *running, uint32_t node, unsigned link) {
        for (unsigned i = 0;; i++) {
                g_autofree char *id_key = g_strdup_printf("nodelist.node.%u.nodeid", i);
                g_autofree char *key = g_strdup_printf("nodelist.node.%u.ring%u_addr", i, link);
                uint64_t id = 0;
                if (!number_of(running, id_key, &id))
                        return NULL;
                if (id == node || node == RUNNING_ANY_NODE)
                        return json_string_value(json_object_get(running, key));
        }
}

uint32_t running_own_node(const json_t *running) {
        uint64_t node = 0;

        return number_of(running, OWN_NODE, &node) ? (uint32_t)node : 0;
}

bool running_has_joined(const json_t *running, uint32_t node) {
        g_autofree char *key = g_strdup_printf("runtime.members.%u.status", node);

        return g_strcmp0(json_string_value(json_object_get(running, key)), "joined") == 0;
}

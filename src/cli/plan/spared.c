/* spared.c: see spared.h. */
#include "spared.h"

#include "base/resolve.h"
#include "common/profile_host.h"
#include "config/corosync_conf.h"
#include "config/options.h"
#include "mounted/mounted.h"
#include "pmxcfs_rules.h"

#include <string.h>

bool spared_is_in_lock(const struct rule_shaper *rules, const char *top, const char *path,
                       bool is_directory) {
        if (!rule_shaper_has_locks(rules))
                return false;
        g_autofree char *at = g_strdup(path);
        if (!is_directory)
                *strrchr(at, '/') = '\0';
        for (; path_is_below(at, top); *strrchr(at, '/') = '\0')
                if (rule_shaper_is_lock(rules, at))
                        return true;
        return false;
}

bool spared_is_id(const struct rule_shaper *rules, const char *path) {
        return (strcmp(path, PMXCFS_ID_PATH) == 0 || path_is_below(path, PMXCFS_ID_PATH)) &&
               rule_shaper_concerns(rules, PMXCFS_RULE_NAME, "/");
}

struct blob *spared_ring_conf(const char *mountpoint) {
        g_autofree char *path = g_strconcat(mountpoint, RING_CONF_PATH, nullptr);
        cleanup_free char *shared = nullptr, *installed = nullptr;
        size_t shared_len = 0, installed_len = 0;
        struct blob *content = nullptr;
        char why[RESOLVE_WHY];

        if (resolve_read(COROSYNC_CONF, CONF_TEXT_MAX, &installed, &installed_len, why) < 0 ||
            resolve_read(path, CONF_TEXT_MAX, &shared, &shared_len, why) < 0 ||
            shared_len != installed_len || memcmp(shared, installed, shared_len) != 0)
                return nullptr;
        const errint_t r = blob_from_bytes(shared, shared_len, &content);
        POST(r == 0);
        return content;
}

const char *spared_ring_conf_way(const struct cli *cli) {
        if (profile_host_is_addressed(cli))
                return "copy it there with a config_version above the present one";
        return "give it to `coterie cluster conf apply FILE --force`";
}

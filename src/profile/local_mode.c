/* local_mode.c: see local_mode.h. */
#include "local_mode.h"

#include "base/io.h"
#include "core/cluster_id.h"
#include "site.h"

#include <glib.h>
#include <inttypes.h>
#include <unistd.h>

#define RECORD SITE_DATABASE "-local"

struct membership {
        uint64_t id[2]; /* the halves, read as big-endian */
        uint64_t adopted;
};

static struct membership membership_of(const struct store_loaded *loaded) {
        uint64_t id[2];

        memcpy(id, loaded->cluster_id, sizeof(id));
        return (struct membership){{GUINT64_FROM_BE(id[0]), GUINT64_FROM_BE(id[1])},
                                   loaded->adopted};
}

/* -ENOENT: there is none, or it is another database's. */
static errint_t read_record(const struct store_loaded *loaded, struct membership *ret) {
        g_autofree char *text = NULL;
        struct membership m;

        if (access(RECORD, F_OK) < 0)
                return -errno;
        if (!g_file_get_contents(RECORD, &text, NULL, NULL))
                return -EIO;
        g_auto(GStrv) words = g_strsplit(g_strchomp(text), " ", 0);
        if (g_strv_length(words) != 4 || strcmp(words[0], "1") != 0 ||
            !g_ascii_string_to_unsigned(words[1], 16, 0, UINT64_MAX, &m.id[0], NULL) ||
            !g_ascii_string_to_unsigned(words[2], 16, 0, UINT64_MAX, &m.id[1], NULL) ||
            !g_ascii_string_to_unsigned(words[3], 10, 0, UINT64_MAX, &m.adopted, NULL))
                return -EBADMSG;
        /* Each standalone start adds one to the first half of the id, and at least one epoch. */
        if (cluster_id_is_none(loaded->cluster_id) || m.adopted > loaded->adopted ||
            membership_of(loaded).id[0] - m.id[0] > UINT32_MAX)
                return -ENOENT;
        *ret = m;
        return 0;
}

errint_t local_mode_enter(const struct store_loaded *loaded) {
        struct membership now = membership_of(loaded), before = {0};
        errint_t r = read_record(loaded, &before);

        if (r < 0 && r != -ENOENT)
                return r;
        if (cluster_id_is_none(loaded->cluster_id) || (r == 0 && before.id[0] != now.id[0]))
                return 0;
        g_autofree char *text = g_strdup_printf("1 %016" PRIx64 " %016" PRIx64 " %" PRIu64 "\n",
                                                now.id[0], now.id[1], now.adopted);
        return io_replace(AT_FDCWD, RECORD, text, strlen(text), (struct io_options){.mode = 0600});
}

/* The id comes last: after an interruption, the next start does all of it again. */
static errint_t restore(const struct membership *m) {
        const uint64_t id[2] = {GUINT64_TO_BE(m->id[0]), GUINT64_TO_BE(m->id[1])};
        g_autofree char *boot_id = NULL;
        CLEANUP(state_done) struct state state;
        struct store_loaded loaded = {0};
        struct store *s = NULL;

        (void)g_file_get_contents("/proc/sys/kernel/random/boot_id", &boot_id, NULL, NULL);
        struct store_config config = {.path = SITE_DATABASE,
                                      .level = LEVEL_FILESYSTEM,
                                      .history = true,
                                      .boot_id = boot_id ? g_strchomp(boot_id) : "",
                                      .disk = disk_system()};
        state_init(&state);
        errint_t r = store_open_sqlite(&config, &state, &loaded, &s);
        free(loaded.damaged);
        if (r < 0)
                return r;
        r = loaded.read_only ? -EBADMSG : s->ops->replace(s, &state, m->adopted, NULL, NULL);
        if (r == 0)
                r = s->ops->set_cluster_id(s, (const uint8_t *)id);
        if (r == 0)
                r = s->ops->checkpoint_prepare(s, &state, CHECKPOINT_CLEAN_STOP);
        if (r == 0)
                r = s->ops->checkpoint_run(s);
        s->ops->close(s);
        return r;
}

errint_t local_mode_return(const struct store_loaded *loaded) {
        struct membership before = {0};

        if (loaded->reason[0]) /* damaged: the record stays until it can be used */
                return 0;
        errint_t r = read_record(loaded, &before);
        if (r == 0 && before.id[0] != membership_of(loaded).id[0])
                r = restore(&before);
        return r < 0 && r != -ENOENT ? r : local_mode_forget();
}

errint_t local_mode_forget(void) {
        return unlink(RECORD) < 0 && errno != ENOENT ? -errno : 0;
}

/* doctor_wear.c: paths that are rewritten all day, according to the change feed, and that
 * lazy_paths does not cover. The advice names each path exactly, because a wildcard or a directory
 * with entries could also cover ordinary configuration. On a host with the pmxcfs profile, the
 * paths of Proxmox VE's daemons are known in advance. */
#include "doctor.h"

#include "common/command_line.h"
#include "common/profile_host.h"
#include "core/feed.h"
#include "measure/wear_remedies.h"
#include "pmxcfs_rules.h"
#include "store/history.h"

#define STREAK_MIN_S 1800
#define PAUSE_MAX_S  45
#define EVENTS_MAX   20000u /* about what one reply holds */

struct streak { /* of changes without a longer pause */
        int64_t first_s, last_s;
};

static void note_event(GHashTable *streaks, const json_t *event) {
        g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(cli_text(event, "time"), NULL);
        const char *path = cli_text(event, "path");
        /* A lock directory comes and goes, but a removed file is likely to be a temporary one. */
        const bool ends =
                strcmp(cli_text(event, "kind"), "delete") == 0 && !cli_flag(event, "directory");

        (void)g_hash_table_remove(streaks, cli_text(event, "from"));
        if (!time || !path[0] || ends) {
                (void)g_hash_table_remove(streaks, path);
                return;
        }
        struct streak *s = g_hash_table_lookup(streaks, path);
        if (!s || g_date_time_to_unix(time) - s->last_s > PAUSE_MAX_S) {
                s = NEW(struct streak);
                s->first_s = g_date_time_to_unix(time);
                (void)g_hash_table_replace(streaks, g_strdup(path), s);
        }
        s->last_s = g_date_time_to_unix(time);
}

static GHashTable *read_streaks(const struct doctor *d) {
        GHashTable *streaks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free);
        const uint64_t seq = (uint64_t)cli_number(d->status, "sequence");
        CLEANUP(ctl_result_done) struct ctl_result reply = {0};
        char since[POSITION_TEXT];

        position_text((struct position){(uint64_t)cli_number(d->status, "epoch"),
                                        seq - MIN_OF(seq, (uint64_t)EVENTS_MAX)},
                      since);
        if (cli_drop(cli_try(d->cli, 2, (const char *const[]){"events", since}, &reply)) != 0 ||
            !reply.body)
                return streaks; /* only root may read the feed */
        const char *line = (const char *)reply.body, *end = line + reply.len;
        for (const char *stop; (stop = memchr(line, '\n', (size_t)(end - line))); line = stop + 1) {
                json_auto_t *event = json_loadb(line, (size_t)(stop - line), 0, NULL);
                note_event(streaks, event);
        }
        return streaks;
}

/* Returns the value of lazy_paths once the advice is followed. */
static char *check_proxmox_paths(struct doctor *d, const char *lazy) {
        g_auto(GStrv) patterns = g_strsplit(PMXCFS_LAZY_PATHS, ",", -1);
        g_autoptr(GString) missing = g_string_new("");

        for (char **p = patterns; *p; p++)
                if (!history_excludes(lazy, *p))
                        g_string_append_printf(missing, ",%s", *p);
        if (missing->len == 0)
                return g_strdup(lazy);
        char *value = g_strconcat(lazy, missing->str + !lazy[0], NULL);
        g_autofree char *step = remedy_patterns_are_valid(value)
                                        ? g_strdup_printf("put `lazy_paths = %s` into", value)
                                        : g_strdup("add patterns for them to lazy_paths in");
        g_autofree char *remedy =
                g_strdup_printf("if a power cut may lose their last minute of changes, %s "
                                "%s on each node, and run `coterie restart`",
                                step, PROFILE_CONFIG);
        found(d, LEVEL_ADVICE, "lazy paths", remedy,
              "Proxmox VE changes these paths even when idle, and each change is flushed: %s",
              missing->str + 1);
        return value;
}

static void check_heartbeats(struct doctor *d, const char *lazy) {
        g_autoptr(GHashTable) streaks = read_streaks(d);
        g_autoptr(GList) paths = g_list_sort(g_hash_table_get_keys(streaks), (GCompareFunc)strcmp);
        g_autoptr(GString) busy = g_string_new("");

        for (const GList *l = paths; l; l = l->next) {
                const struct streak *s = g_hash_table_lookup(streaks, l->data);
                if (s->last_s - s->first_s >= STREAK_MIN_S &&
                    time(NULL) - s->last_s <= PAUSE_MAX_S && !history_excludes(lazy, l->data) &&
                    remedy_names_one_path(d->mountpoint, l->data))
                        g_string_append_printf(busy, ",%s", (const char *)l->data);
        }
        if (busy->len == 0)
                return;
        g_autofree char *value = g_strconcat(lazy, busy->str + !lazy[0], NULL);
        json_auto_t *option = doctor_ask(d, "get", "lazy_interval");
        uint64_t interval_ms = 0;
        if (parse_duration(cli_text(json_array_get(option, 0), "value"), &interval_ms) < 0)
                return; /* the daemon has gone */
        g_autofree char *remedy = remedy_lazy_paths(d->cli, value, interval_ms);
        found(d, LEVEL_ADVICE, "heartbeats", remedy,
              "rewritten constantly for at least %d minutes: %s", STREAK_MIN_S / 60, busy->str + 1);
}

void check_wear(struct doctor *d) {
        json_auto_t *option = d->status ? doctor_ask(d, "get", "lazy_paths") : NULL;
        if (!option || strcmp(cli_text(d->status, "sync_level"), "file") == 0)
                return;
        const char *lazy = cli_text(json_array_get(option, 0), "value");
        g_autofree char *advised = NULL;

        if (profile_host_is_addressed(d->cli))
                advised = check_proxmox_paths(d, lazy);
        check_heartbeats(d, advised ?: lazy);
}

/* retention.c: see retention.h. */
#include "retention.h"
#include "listing.h"

#include "base/units.h"
#include "common/consent.h"
#include "config/settings_units.h"
#include "txn/submit.h"

#include <glib.h>

#define AGE_PREFIX "history_age_max="
#define DAY_S      86400u

static char *value_text(const struct setting_info *info, uint64_t value) {
        static const struct {
                uint64_t seconds;
                const char *name;
        } units[] = {{DAY_S, "day"}, {3600, "hour"}, {60, "minute"}, {1, "second"}};
        char bytes[32];

        for (size_t i = 0; i < ARRAY_LEN(units) && strcmp(info->unit, "seconds") == 0; i++)
                if (value % units[i].seconds == 0)
                        return g_strdup_printf("%ju %s%s", (uintmax_t)(value / units[i].seconds),
                                               units[i].name, value == units[i].seconds ? "" : "s");
        if (info->max == 1)
                return g_strdup(value ? "on" : "off");
        cli_bytes(value, bytes, sizeof(bytes));
        return info->unit[0] ? g_strdup(bytes) : g_strdup_printf("%ju", (uintmax_t)value);
}

int retention_check_unit(const struct cli *cli, const char *assignment) {
        if (!g_str_has_prefix(assignment, AGE_PREFIX))
                return 0;
        const char *age = assignment + strlen(AGE_PREFIX);
        uint64_t ms = 0;

        if (g_regex_match_simple("[0-9] *[mM](?![A-Za-z])", age, G_REGEX_RAW, 0))
                return cli_fail(cli, CTL_USAGE,
                                "in history_age_max, m could mean minutes or months; write the "
                                "unit as in 6min or 6months");
        /* `get` prints seconds. No other unit fits a number as large as a day's. */
        if (!strpbrk(age, G_CSET_a_2_z G_CSET_A_2_Z) && parse_age(age, &ms) == 0 &&
            ms / 1000 < DAY_S)
                return cli_fail(cli, CTL_USAGE,
                                "history_age_max needs a unit, as in 90d, 12h or 30s");
        return 0;
}

static bool has_older_version(const GArray *versions, uint64_t age_s) {
        const int64_t limit = g_get_real_time() / G_USEC_PER_SEC - (int64_t)age_s;

        for (guint i = 0; i < versions->len; i++)
                if (g_array_index(versions, struct row, i).version.at.time.sec <= limit)
                        return true;
        return false;
}

static bool has_path_with_more(const GArray *versions, uint64_t most) {
        g_autoptr(GHashTable) counts = g_hash_table_new(g_str_hash, g_str_equal);

        for (guint i = 0; i < versions->len; i++) {
                char *path = (char *)g_array_index(versions, struct row, i).path;
                const guint count = GPOINTER_TO_UINT(g_hash_table_lookup(counts, path)) + 1;
                if (count > most)
                        return true;
                g_hash_table_insert(counts, path, GUINT_TO_POINTER(count));
        }
        return false;
}

/* The daemon's figure lacks the versions since the last checkpoint, and the sum of the contents
 * lacks the records. An eighth is the margin that pruning leaves. */
static bool may_exceed(const struct cli *cli, const GArray *versions, uint64_t bytes_max) {
        json_auto_t *size =
                cli_ask_quietly(cli, cli->timeout_ms, 2, (const char *const[]){"history", "size"});
        uint64_t contents = 0;

        for (guint i = 0; i < versions->len; i++) {
                const struct history_version *v = &g_array_index(versions, struct row, i).version;
                if (v->what & (VERSION_CONTENT | VERSION_REPLACED | VERSION_DELETED))
                        contents += v->was.size;
        }
        return !size || MAX_OF(contents, cli_number(size, "bytes")) > bytes_max - bytes_max / 8;
}

/* Each node records its own history, so the others may have what this one has missed. */
static bool may_lack_versions(const struct session *s) {
        json_auto_t *status =
                cli_ask_quietly(s->cli, s->cli->timeout_ms, 1, (const char *const[]){"status"});
        bool has_missed = s->span.begin.pos.seq > 0;

        for (size_t i = 0; i < s->span.n_gaps; i++)
                has_missed = has_missed || !s->span.gaps[i].patterns[0];
        return has_missed && (!status || json_is_object(json_object_get(status, "cluster")));
}

/* True also if that cannot be told. */
static bool may_drop_versions(const struct cli *cli, const char *name, uint64_t value) {
        SESSION(s, cli);
        CLEANUP(listing_done) struct history_listing all = listing_of(&s);

        s.quiet = true;
        if (session_open_as(&s, NULL, true) != 0 || listing_fetch(&all, "") != 0 ||
            may_lack_versions(&s))
                return true;
        if (strcmp(name, "history_age_max") == 0)
                return has_older_version(all.versions, value);
        if (strcmp(name, "history_versions_max") == 0)
                return has_path_with_more(all.versions, value);
        if (strcmp(name, "history_bytes_max") == 0)
                return may_exceed(cli, all.versions, value);
        return all.versions->len > 0;
}

int retention_check_loss(const struct cli *cli, const char *assignment) {
        const size_t len = strcspn(assignment, "=");
        const struct setting_info *info = settings_find(assignment, len);
        json_auto_t *list = NULL;
        struct settings next = {0};
        char number[SETTING_TEXT_MAX];

        if (!info || info->fault || !g_str_has_prefix(info->name, "history") ||
            arg_given(&cli->args, "--yes"))
                return 0;
        const char *plain = settings_without_unit(info, assignment + len + 1, number);
        int exit = submit_catch_up(cli); /* a colleague may just have raised the limit */
        if (exit == 0)
                exit = cli_ask_json(cli, 2, (const char *const[]){"get", info->name}, &list);
        if (exit != 0 || settings_set(&next, assignment, len, plain, strlen(plain)) < 0)
                return exit;
        const uint64_t present = cli_number(json_array_get(list, 0), "value");
        const uint64_t wanted = settings_get(&next, info);
        if (wanted >= present || !may_drop_versions(cli, info->name, wanted))
                return 0;
        g_autofree char *from = value_text(info, present), *to = value_text(info, wanted);
        return consent_ask(cli, (struct consent){.option = "--yes"},
                           "this changes %s from %s to %s; all nodes permanently drop %s",
                           info->name, from, to,
                           info->max == 1 ? "all old versions" : "the versions beyond that limit");
}

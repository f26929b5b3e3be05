/* rule_users.c: see rule_users.h. */
#include "rule_users.h"

#include "base/log.h"
#include "common/report_text.h"
#include "common/scope.h"

#include <inttypes.h>

#define OUTSIDERS "outsiders="

struct rule_users rule_users_of(struct mount_settings *settings) {
        char group[OPTION_TEXT_MAX];

        mount_setting_text(settings, "control_group", group, sizeof(group));
        return (struct rule_users){.has_group = group[0] != '\0', .outsiders = ""};
}

bool rule_users_take_word(struct rule_users *users, const char *word) {
        if (g_str_has_prefix(word, OUTSIDERS))
                users->outsiders = word + strlen(OUTSIDERS);
        else if (strcmp(word, "take-back") == 0)
                users->takes_from_all = true;
        else
                return false;
        return true;
}

static void keep_members(struct rule_users users, GPtrArray *hand_overs) {
        g_auto(GStrv) outsiders = g_strsplit(users.outsiders, ",", -1);

        for (guint i = hand_overs->len; i-- > 0;) {
                const struct hand_over *h = hand_overs->pdata[i];
                g_autofree char *uid = g_strdup_printf("%" PRIu32, h->uid);
                if (!users.has_group || g_strv_contains((const char *const *)outsiders, uid))
                        (void)g_ptr_array_remove_index(hand_overs, i);
        }
}

char *rule_users_describe(const struct hand_over *h) {
        char quoted[1024];
        const char *top = log_quote(h->top, strlen(h->top), quoted, sizeof(quoted));

        if (h->uid == 0)
                return g_strdup_printf("the directory %s", top);
        return g_strdup_printf("the directory %s of user %" PRIu32, top, h->uid);
}

static char *describe_division(const struct hand_over *h) {
        g_autofree char *directory = rule_users_describe(h);

        return g_strdup_printf("rule %s hands over %s, and rule %s gives paths in it another owner "
                               "or restricts their owner's permissions",
                               h->rule, directory, h->other_rule);
}

char *rule_users_refusal(struct rule_users users, const struct tree *t, const struct op *change) {
        g_autoptr(GPtrArray) divided = hand_overs_divided(t, change);

        keep_members(users, divided);
        if (divided->len == 0)
                return nullptr;
        g_autofree char *division = describe_division(divided->pdata[0]);
        return g_strdup_printf("refused, because a directory that is handed over must be wholly "
                               "its user's: %s; keep such files outside the directory, and make "
                               "that rule match only there",
                               division);
}

static gboolean is_same_directory(const void *one, const void *other) {
        const struct hand_over *a = one, *b = other;

        return a->uid == b->uid && strcmp(a->top, b->top) == 0;
}

GPtrArray *rule_users_taken(struct rule_users users, const struct tree *t, const struct op *change,
                            const char *rule, guint *ret_marked) {
        GPtrArray *all = hand_overs_marked(t, change), *ending = hand_overs_ending(t, change);

        if (!users.takes_from_all)
                keep_members(users, ending);
        if (users.takes_from_all && ending->len == 0)
                g_ptr_array_extend_and_steal(ending, hand_overs_named(t, change, rule));
        for (guint i = all->len, same = 0; i-- > 0;) {
                if (!g_ptr_array_find_with_equal_func(ending, all->pdata[i], is_same_directory,
                                                      &same))
                        continue;
                ((struct hand_over *)ending->pdata[same])->keeps_links = false; /* it is resumed */
                (void)g_ptr_array_remove_index(all, i);
        }
        *ret_marked = all->len;
        g_ptr_array_extend_and_steal(all, ending);
        return all;
}

static void add_fault(json_t *faults, const char *finding, const char *remedy) {
        (void)json_array_append_new(faults, json_pack("{s:o, s:o}", "finding", report_text(finding),
                                                      "remedy", report_text(remedy)));
}

json_t *rule_users_faults(struct rule_users users, const struct tree *t) {
        g_autoptr(GPtrArray) divided = hand_overs_divided(t, nullptr);
        g_autoptr(GPtrArray) marked = hand_overs_marked(t, nullptr);
        json_t *faults = json_array();

        keep_members(users, divided);
        for (guint i = 0; i < divided->len; i++) {
                g_autofree char *division = describe_division(divided->pdata[i]);
                g_autofree char *finding =
                        g_strdup_printf("%s, so the user's commands are refused", division);
                add_fault(faults, finding, SCOPE_DIVIDED_REMEDY);
        }
        for (guint i = 0; i < marked->len; i++) {
                const struct hand_over *h = marked->pdata[i];
                g_autofree char *directory = rule_users_describe(h);
                g_autofree char *finding =
                        g_strdup_printf("taking back %s has not finished", directory);
                add_fault(faults, finding, "run that `coterie rule` command again");
        }
        return faults;
}

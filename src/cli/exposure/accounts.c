/* accounts.c: see accounts.h. */
#include "accounts.h"

#include <glib.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct accounts {
        GHashTable *groups;     /* uid -> GArray of its groups */
        GHashTable *is_private; /* gid -> whether it is */
};

static void array_free(void *array) {
        g_array_unref(array);
}

struct accounts *accounts_new(void) {
        struct accounts *a = NEW(struct accounts);

        a->groups = g_hash_table_new_full(nullptr, nullptr, nullptr, array_free);
        a->is_private = g_hash_table_new(nullptr, nullptr);
        return a;
}

void accounts_free(struct accounts *a) {
        g_hash_table_unref(a->groups);
        g_hash_table_unref(a->is_private);
        free(a);
}

size_t accounts_groups_of(void *accounts, uint32_t uid, uint32_t ret[GAIN_GROUPS_MAX]) {
        struct accounts *a = accounts;
        GArray *groups = g_hash_table_lookup(a->groups, GUINT_TO_POINTER(uid));

        if (!groups) {
                const struct passwd *user = getpwuid(uid);
                int n = 0;
                if (user) {
                        n = GAIN_GROUPS_MAX;
                        (void)getgrouplist(user->pw_name, user->pw_gid, ret, &n); /* what fits */
                }
                groups = g_array_new(FALSE, FALSE, sizeof(uint32_t));
                g_array_append_vals(groups, ret, MIN_OF((guint)n, GAIN_GROUPS_MAX));
                g_hash_table_insert(a->groups, GUINT_TO_POINTER(uid), groups);
        }
        for (guint i = 0; i < groups->len; i++)
                ret[i] = g_array_index(groups, uint32_t, i);
        return groups->len;
}

static bool is_trusted(const struct passwd *user) {
        return user && (user->pw_uid == 0 || user->pw_uid == geteuid());
}

static bool is_local_group(uint32_t gid) {
        FILE *file = fopen("/etc/group", "re");
        bool found = false;

        if (!file)
                return false;
        for (const struct group *group; !found && (group = fgetgrent(file));)
                found = group->gr_gid == gid;
        (void)fclose(file); /* it was only read */
        return found;
}

static bool is_primary_group_of_stranger(uint32_t gid) {
        FILE *file = fopen("/etc/passwd", "re");
        bool found = false;

        if (!file)
                return true;
        for (const struct passwd *user; !found && (user = fgetpwent(file));)
                found = user->pw_gid == gid && !is_trusted(user);
        (void)fclose(file); /* it was only read */
        return found;
}

static bool is_primary_group_of(uint32_t gid, uint32_t uid) {
        const struct passwd *user = getpwuid(uid);

        return user && user->pw_gid == gid;
}

static bool has_name_of_caller(const char *name) {
        const struct passwd *user = getpwuid(geteuid());

        return user && strcmp(user->pw_name, name) == 0;
}

/* A directory service does not tell who has a group as the primary one. So of its groups, only
 * that with the user's own name counts. */
static bool find_out_if_private(uint32_t gid) {
        const struct group *group = getgrgid(gid);

        if (!group)
                return false;
        g_auto(GStrv) members = g_strdupv(group->gr_mem);
        g_autofree char *name = g_strdup(group->gr_name);
        for (char **member = members; *member; member++)
                if (!is_trusted(getpwnam(*member)))
                        return false;
        if (!members[0] && !is_primary_group_of(gid, 0) && !is_primary_group_of(gid, geteuid()))
                return false;
        if (!is_local_group(gid) && !has_name_of_caller(name))
                return false;
        return !is_primary_group_of_stranger(gid);
}

bool accounts_is_private_group(void *accounts, uint32_t gid) {
        struct accounts *a = accounts;
        void *known = nullptr;

        if (g_hash_table_lookup_extended(a->is_private, GUINT_TO_POINTER(gid), nullptr, &known))
                return GPOINTER_TO_INT(known) != 0;
        const bool is_private = find_out_if_private(gid);
        g_hash_table_insert(a->is_private, GUINT_TO_POINTER(gid), GINT_TO_POINTER(is_private));
        return is_private;
}

/* accounts.c: see ctl/accounts.h. */
#include "ctl/accounts.h"

#include "base/base.h"

#include <glib.h>
#include <grp.h>
#include <pwd.h>

#define ENTRY_MAX (4u << 20) /* a group's entry lists its members */

static json_t *name_of(const char *word) {
        cleanup_free char *memory = xmalloc(ENTRY_MAX);
        struct passwd *user = NULL;
        struct group *group = NULL;
        uint64_t id = 0;

        if ((word[0] != 'u' && word[0] != 'g') ||
            !g_ascii_string_to_unsigned(word + 1, 10, 0, UINT32_MAX, &id, NULL))
                return json_null();
        int error = word[0] == 'u'
                            ? getpwuid_r((uid_t)id, &(struct passwd){0}, memory, ENTRY_MAX, &user)
                            : getgrgid_r((gid_t)id, &(struct group){0}, memory, ENTRY_MAX, &group);
        if (error != 0 && error != ENOENT)
                return json_null();
        return json_string(user ? user->pw_name : group ? group->gr_name : "") ?: json_null();
}

json_t *accounts_look_up(const char *words, size_t size_max) {
        g_auto(GStrv) list = g_strsplit(words, " ", -1);
        json_t *names = json_object();

        for (char **word = list; *word; word++) {
                json_auto_t *entry = json_pack("{so}", *word, name_of(*word)); /* NULL: no UTF-8 */
                size_t size = json_dumpb(entry, NULL, 0, JSON_COMPACT);
                if (size <= size_max && json_object_update(names, entry) == 0)
                        size_max -= size;
        }
        return names;
}

/* author.c: see author.h. */
#include "author.h"

#include "cli.h"
#include "pager.h"

#include <glib.h>
#include <pwd.h>
#include <stdio.h>
#include <unistd.h>

const char *user_text(uint32_t uid, char buf[USER_TEXT]) {
        static struct known_user {
                uint32_t uid;
                char name[USER_TEXT];
        } users[61];
        struct known_user *u = &users[uid % ARRAY_LEN(users)];

        if (!u->name[0] || u->uid != uid) {
                const struct passwd *p = getpwuid(uid);
                u->uid = uid;
                if (!p || g_strlcpy(u->name, p->pw_name, USER_TEXT) >= USER_TEXT)
                        (void)snprintf(u->name, USER_TEXT, "%u", uid);
        }
        return memcpy(buf, u->name, USER_TEXT);
}

const char *author_text(uint32_t uid, struct login login, char buf[AUTHOR_TEXT]) {
        char person[USER_TEXT], role[USER_TEXT];

        if (!login_differs(login, uid))
                return user_text(uid, buf);
        (void)snprintf(buf, AUTHOR_TEXT, isatty(pager_destination()) ? "%s (as %s)" : "%s(%s)",
                       user_text(login.uid, person), user_text(uid, role));
        return buf;
}

void author_facts_to_json(const struct author_facts *f, json_t *o) {
        char buf[USER_TEXT];

        if (f->login.known) {
                g_autofree char *name = g_utf8_make_valid(user_text(f->login.uid, buf), -1);
                (void)json_object_set_new(o, "login_uid", json_integer(f->login.uid));
                (void)json_object_set_new(o, "login_user", json_string(name));
        }
        if (f->group != 0) {
                (void)json_object_set_new(o, "process_group", json_integer(f->group));
                (void)json_object_set_new(o, "job", json_integer(f->job));
        }
}

struct login login_from_json(const json_t *o) {
        const json_t *uid = json_object_get(o, "login_uid");

        return (struct login){json_is_integer(uid), (uint32_t)json_integer_value(uid)};
}

char *author_uid_shown(const json_t *o) {
        const uint32_t uid = (uint32_t)cli_number(o, "uid");
        const struct login login = login_from_json(o);
        char buf[AUTHOR_TEXT];

        (void)snprintf(buf, sizeof(buf), "%u", uid);
        return cli_shown(login_differs(login, uid) ? author_text(uid, login, buf) : buf);
}

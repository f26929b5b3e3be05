/* gain_text.c: see gain_text.h. */
#include "gain_text.h"

#include "cli.h"
#include "rollout/differences.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>

char *gain_text_path(const char *top, const char *path) {
        if (!path[1])
                return g_strdup(top);
        return g_build_filename(top, path, NULL);
}

static char *shown_below(const char *top, const char *path) {
        g_autofree char *whole = gain_text_path(top, path);

        return cli_shown(whole);
}

static char *who_text(const struct gain *g) {
        if (g->uid != ACL_NO_ID) {
                const struct passwd *user = getpwuid(g->uid);
                if (user)
                        return g_strconcat("user ", user->pw_name, NULL);
                return g_strdup_printf("user %u", g->uid);
        }
        if (g->n_groups == 0)
                return g_strdup("other users");
        const struct group *group = getgrgid(g->gid);
        const char *members = g->n_groups > 1 ? "some members" : "members";
        if (group)
                return g_strdup_printf("%s of group %s", members, group->gr_name);
        return g_strdup_printf("%s of group %u", members, g->gid);
}

static const char *verb_of(const struct gain_report *r) {
        static const char *const verbs[] = {[GAIN_READ] = "read",
                                            [GAIN_WRITE] = "write to",
                                            [GAIN_ENTER] = "enter",
                                            [GAIN_DELETE] = "delete any file in",
                                            [GAIN_SET_ID] = "take on another id by running"};

        if (r->gain.kind == GAIN_READ && S_ISDIR(r->after.mode))
                return "list";
        return verbs[r->gain.kind];
}

static char *cause_of(const struct acl_file *was, const struct acl_file *is) {
        if (gain_same_rights(was, is))
                return g_strdup("only a directory protects it now");
        if (was->uid != is->uid || was->gid != is->gid) {
                g_autofree char *old = owner_text(was->uid, was->gid);
                g_autofree char *new = owner_text(is->uid, is->gid);
                return g_strdup_printf("it would change from %s %04o to %s %04o", old,
                                       was->mode & ALLPERMS, new, is->mode & ALLPERMS);
        }
        if (was->mode == is->mode)
                return g_strdup("its ACL would change");
        return g_strdup_printf("its mode would change from %04o to %04o", was->mode & ALLPERMS,
                               is->mode & ALLPERMS);
}

char *gain_text(const struct gain_report *r, const char *top, const char *origin) {
        cleanup_free char *path = shown_below(top, r->path);
        g_autofree char *who = who_text(&r->gain), *cause = cause_of(&r->before, &r->after);

        if (r->gain.kind == GAIN_OWNER)
                return g_strdup_printf("%s would own %s: %s", who, path, cause);
        if (!r->gain.by_origin)
                return g_strdup_printf("%s could %s %s: %s", who, verb_of(r), path, cause);
        if (!origin)
                return g_strdup_printf("%s could %s %s", who, verb_of(r), path);
        if (r->barrier) {
                cleanup_free char *directory = cli_shown(r->barrier);
                return g_strdup_printf("%s was more private %s, so %s could %s %s", directory,
                                       origin, who, verb_of(r), path);
        }
        g_autofree char *difference = cause_of(&r->origin, &r->after);
        return g_strdup_printf("%s could %s %s, but not %s: %s", who, verb_of(r), path, origin,
                               difference);
}

char *gain_text_of_loss(const struct gain_report *r, const char *top) {
        cleanup_free char *path = shown_below(top, r->path);
        g_autofree char *who = who_text(&r->gain), *cause = cause_of(&r->before, &r->after);

        return g_strdup_printf("%s could no longer %s %s: %s", who, verb_of(r), path, cause);
}

char *gain_text_of_way_in(uint32_t uid, const char *top, const char *path, const char *way_in) {
        g_autofree char *who = who_text(&(struct gain){.uid = uid});
        cleanup_free char *shown = shown_below(top, path);

        return g_strdup_printf("a rule takes %s from %s, but %s", shown, who, way_in);
}

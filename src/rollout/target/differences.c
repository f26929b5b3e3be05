/* differences.c: see differences.h. */
#include "rollout/differences.h"

#include "rollout/target_disk.h"
#include "target_acl.h"
#include "target_local.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

static void difference_done(void *difference) {
        g_free(((struct difference *)difference)->path);
        g_free(((struct difference *)difference)->detail);
}

static GArray *list_new(void) {
        GArray *list = g_array_new(false, false, sizeof(struct difference));

        g_array_set_clear_func(list, difference_done);
        return list;
}

static struct difference *add(GArray *list, enum difference_kind kind, const char *path,
                              const char *detail) {
        const struct difference x = {
                .kind = kind, .path = g_strdup(path), .detail = g_strdup(detail)};

        g_array_append_val(list, x);
        return &g_array_index(list, struct difference, list->len - 1);
}

uint32_t difference_mark(struct target_digest digest) {
        return (uint32_t)digest.bytes[0] << 16 | (uint32_t)digest.bytes[1] << 8 | digest.bytes[2];
}

/* --- changed, removed, new and excluded */

static uint32_t source_of(const struct target_changes *changes, const struct target_change *c) {
        g_autofree char *above = g_strdup(c->path);
        const struct target_file *f = NULL;

        while (!(f = g_tree_lookup(changes->installed, above)))
                *strrchr(above, '/') = '\0';
        g_autofree char *source = g_build_filename(f->source, c->path + strlen(above), NULL);
        return c->installed && !f->merges ? 0 : g_str_hash(source);
}

static void add_changes(GArray *list, const struct target_changes *changes) {
        static const enum difference_kind kinds[] = {[TARGET_CHANGED] = DIFFERENCE_CHANGED,
                                                     [TARGET_REMOVED] = DIFFERENCE_REMOVED,
                                                     [TARGET_NEW] = DIFFERENCE_NEW};

        FOR_CHANGES (c, changes) {
                if (c->kind == TARGET_NEW && c + 1 != c_end && path_is_below(c[1].path, c->path))
                        continue;
                struct difference *x =
                        add(list, c->excluded ? DIFFERENCE_EXCLUDED : kinds[c->kind], c->path, "");
                x->source = source_of(changes, c);
                x->content = c->local ? difference_mark(c->local->digest) : 0;
        }
}

/* --- access */

char *owner_text(uint32_t uid, uint32_t gid) {
        const struct passwd *user = getpwuid(uid);
        const struct group *group = getgrgid(gid);
        g_autofree char *name = user ? g_strdup(user->pw_name) : g_strdup_printf("%u", uid);

        return group ? g_strconcat(name, ":", group->gr_name, NULL)
                     : g_strdup_printf("%s:%u", name, gid);
}

/* Without `owner`, a package's account that the installation has kept stands for the tree's. */
static bool id_differs(const struct target_file *f, uint32_t local, uint32_t installed,
                       uint32_t source) {
        const bool of_packages = !f->named_owner && target_ids_may_be_one(local, source);

        return local != source && (local != installed || (!of_packages && source != TARGET_NO_ID));
}

/* The records lack most of the tree's ACLs. Without the tree, no entry is known to come from there.
 */
static char *acl_difference(const struct definition *d, const struct target_file *local) {
        for (const struct definition_target *t = d->targets; t < d->targets + d->n_targets; t++) {
                cleanup_free char *root = realpath(t->local, NULL);
                if (!root || !resolve_below(root, local->path))
                        continue;
                g_autofree char *path = g_strconcat(t->path, local->path + strlen(root), NULL);
                cleanup_free char *source = realpath(path, NULL);
                DISK_STATE(shared);
                (void)disk_describe(source ?: path, &shared, NULL);
                if (acl_grants_more(&local->node, &shared.node))
                        return g_strdup("an ACL that grants more");
                /* A file that 0.5.0 has installed has none. Behind a link, none may be due. */
                if (g_strcmp0(source, path) == 0 && acl_decides_reading(&shared.node) &&
                    acl_grants_more(&shared.node, &local->node))
                        return g_strdup("without the tree's ACL");
        }
        return NULL;
}

/* A file's other mode is a local change, which can be published. */
static char *access_difference(const struct definition *d, const struct target_file *f,
                               const struct target_file *local) {
        const struct txn_node *n = &local->node;
        const bool has_acl = acl_is_present(n, NULL);

        if (id_differs(f, n->uid, f->node.uid, f->source_uid) ||
            id_differs(f, n->gid, f->node.gid, f->source_gid)) {
                g_autofree char *is = owner_text(n->uid, n->gid);
                g_autofree char *wanted = f->source_uid == TARGET_NO_ID
                                                  ? owner_text(f->node.uid, f->node.gid)
                                                  : owner_text(f->source_uid, f->source_gid);
                return g_strdup_printf("owner %s instead of %s", is, wanted);
        }
        if (S_ISDIR(n->mode) && (n->mode ^ f->source_mode) & (has_acl ? 01707U : 01777U))
                return g_strdup_printf("mode %04o instead of %04o", n->mode & ALLPERMS,
                                       f->source_mode & ALLPERMS);
        if (acl_is_present(&f->node, NULL) && !acl_equal(&f->node, n))
                return g_strdup("another ACL than in the tree");
        return has_acl || !(n->mode & S_IROTH) ? acl_difference(d, local) : NULL;
}

static void add_access(GArray *list, const struct definition *d,
                       const struct target_changes *changes) {
        FOR_FILES (f, changes->installed) {
                const struct target_file *local = g_tree_lookup(changes->local, f->path);
                if (!local || S_ISLNK(f->node.mode) || (f->node.mode ^ local->node.mode) & S_IFMT)
                        continue;
                g_autofree char *detail = access_difference(d, f, local);
                if (detail)
                        (void)add(list, DIFFERENCE_ACCESS, f->path, detail);
        }
}

/* --- replaced and saved */

static bool is_regained(const char *state, const char *copy, const char *path, bool remembers) {
        g_autofree char *name =
                g_compute_checksum_for_string(G_CHECKSUM_SHA256, copy + strlen(state), -1);
        g_autofree char *marker = g_build_filename(state, "regained", name, NULL);
        const struct statx saved = disk_stat(copy), local = disk_stat(path);
        const struct txn_node empty = {.mode = S_IFREG | 0600, .uid = geteuid(), .gid = getegid()};
        struct target_digest a, b;

        if (disk_stat(marker).stx_mode)
                return true;
        if ((saved.stx_mode ^ local.stx_mode) & S_IFMT || saved.stx_size != local.stx_size ||
            disk_digest(copy, &a) < 0 || disk_digest(path, &b) < 0 || !target_digest_equal(&a, &b))
                return false;
        if (remembers && disk_create_parents(marker, 0700) == 0)
                (void)disk_write(marker, &empty); /* else at the next survey */
        return true;
}

static void add_replaced(GArray *list, const char *service, bool remembers) {
        g_autofree char *state = target_state_directory(service);
        g_autofree char *saved = g_build_filename(state, "saved", NULL);
        g_autoptr(GTree) scan = NULL;

        (void)disk_scan(saved, &scan); /* it need not exist */
        for (GTreeNode *at = g_tree_node_last(scan); at; at = g_tree_node_previous(at)) {
                const char *below = g_tree_node_key(at),
                           *path = below[0] ? strchr(below + 1, '/') : NULL;
                g_autofree char *copy = g_strconcat(saved, below, NULL);
                if (path && path[-1] == 'Z' &&
                    *(uint64_t *)g_tree_node_value(at) != DISK_DIRECTORY &&
                    !is_regained(state, copy, path, remembers))
                        (void)add(list, DIFFERENCE_REPLACED, path, copy);
        }
}

GArray *differences_find(const struct definition *d, const struct target_changes *changes,
                         bool remembers) {
        GArray *list = list_new();

        add_changes(list, changes);
        add_access(list, d, changes);
        add_replaced(list, d->name, remembers);
        return list;
}

/* --- in a report */

/* The first of each kind comes before all others, and excluded files come last. */
static void name_some(const GArray *list, struct findings *f) {
        json_auto_t *names = json_array();
        size_t size = sizeof("[]");

        for (unsigned round = 0; round < 3; round++) {
                uint64_t seen[DIFFERENCE_FILE_KINDS] = {0};
                FOR_DIFFERENCES (x, list) {
                        const unsigned due =
                                x->kind == DIFFERENCE_EXCLUDED ? 2 : seen[x->kind]++ > 0;
                        if (due != round || size + strlen(x->path) > sizeof(f->names))
                                continue;
                        g_autofree char *path = g_utf8_make_valid(x->path, -1);
                        g_autofree char *detail = g_utf8_make_valid(x->detail, -1);
                        json_auto_t *name =
                                json_pack("[issII]", (int)x->kind, path, detail,
                                          (json_int_t)x->source, (json_int_t)x->content);
                        const size_t n = json_dumpb(name, NULL, 0, JSON_COMPACT) + 1;
                        if (size + n <= sizeof(f->names) && json_array_append(names, name) == 0)
                                size += n;
                }
        }
        cleanup_free char *text = list->len > 0 ? json_dumps(names, JSON_COMPACT) : NULL;
        REPORT_SET(f->names, text);
}

GArray *differences_named(const struct findings *f) {
        json_auto_t *names = json_loads(f->names, 0, NULL);
        GArray *list = list_new();

        for (size_t i = 0; i < json_array_size(names); i++) {
                const char *path = NULL, *detail = NULL;
                json_int_t kind = 0, source = 0, content = 0;
                if (json_unpack(json_array_get(names, i), "[IssII]", &kind, &path, &detail, &source,
                                &content) < 0 ||
                    (uint64_t)kind >= DIFFERENCE_FILE_KINDS)
                        continue;
                struct difference *x = add(list, (enum difference_kind)kind, path, detail);
                x->source = (uint32_t)source;
                x->content = (uint32_t)content;
        }
        return list;
}

GArray *differences_survey(const struct definition *d, bool remembers, struct findings *f) {
        TARGET_CHANGES(changes);
        g_autofree char *problem = target_changes_read(d, true, &changes);
        GArray *list = differences_find(d, &changes, remembers);

        f->survey = problem ? SURVEY_FAILED : SURVEY_COMPLETE;
        REPORT_SET(f->problem, problem);
        f->changed = f->added = (struct file_count){0};
        memset(f->counts, 0, sizeof(f->counts));
        FOR_DIFFERENCES (x, list) {
                struct file_count *files = x->kind == DIFFERENCE_NEW ? &f->added : &f->changed;
                f->counts[x->kind]++;
                if (x->kind <= DIFFERENCE_NEW && files->count++ == 0)
                        REPORT_SET(files->path, x->path);
        }
        name_some(list, f);
        if (g_str_has_suffix(f->saved, "Z") && f->counts[DIFFERENCE_REPLACED] == 0)
                f->conflicts.count = 0;
        return list;
}

/* print.c: see print.h. */
#include "print.h"

#include "base/utc.h"
#include "common/author.h"
#include "common/nodes.h"
#include "common/times.h"
#include "common/unified.h"
#include "core/xattr_list.h"
#include "folding.h"
#include "repo/inode_writer.h"
#include <inttypes.h>
#include <sys/stat.h>

static char *quoted_bytes(const void *p, size_t n) {
        char *buf = xmalloc(4 * n + LOG_QUOTE_MIN);

        (void)log_quote(p, n, buf, 4 * n + LOG_QUOTE_MIN); /* returns buf */
        return buf;
}

char *quoted(const char *text) {
        return quoted_bytes(text, strlen(text));
}

const char *error_text(errint_t error) {
        switch ((int)error) {
        case -ENOTEMPTY:
                return "the directory is not empty; move its files away, or drop the record";
        case -ENOTDIR:
                return "a parent is now a file or a symlink; move that away, or drop the record";
        case INODE_REPLACED:
        case -EEXIST:
                return "another process changed it in the meantime; try again";
        case -EBADMSG:
                return "the record is damaged; drop it";
        case -ENOKEY:
                return "the daemon does not report such a setting; see `coterie get`";
        case -EFBIG:
                return "the file is too large; raise file_size_max with `coterie set`";
        case -EXDEV:
                return "another filesystem is mounted there; unmount it";
        default:
                return strerror(-error);
        }
}

int print_failure(const struct cli *cli, const struct conflict_record *r, const char *why) {
        cleanup_free char *path = quoted(r->item.path);
        char id[CONFLICT_ID_SIZE];

        return cli_fail(cli, CTL_FAILED, "%s: %s: %s", conflict_id(r, id), path, why);
}

int print_held_back(const struct cli *cli, const struct conflict_record *r, enum later_change why) {
        return print_failure(cli, r, why == LATER_CHANGED ? CHANGED_TEXT : MAYBE_CHANGED_TEXT);
}

void print_unreadable(const struct cli *cli, const struct conflict_dir *dir, const char *name,
                      errint_t error) {
        cleanup_free char *shown = cli_shown(name);
        const char *why = strerror(-error);

        if (error == -EBADMSG)
                why = "damaged; apply or drop the listed records, then move the file away";
        else if (error == -ENOTSUP)
                why = "unknown format version; use the version of Coterie that wrote it";
        (void)cli_fail(cli, CTL_FAILED, "%s/%s: %s", dir->path, shown,
                       why); /* the rest is usable */
}

static const char *type_text(const struct discarded_item *x) {
        static const struct {
                uint32_t type;
                const char *text;
        } types[] = {{S_IFREG, "file"},        {S_IFDIR, "directory"},
                     {S_IFLNK, "symlink"},     {S_IFIFO, "fifo"},
                     {S_IFSOCK, "socket"},     {S_IFCHR, "character device"},
                     {S_IFBLK, "block device"}};

        if (x->kind != DISCARDED_ENTRY)
                return x->kind == DISCARDED_REMOVAL ? "removed" : "setting";
        for (size_t i = 0; i < ARRAY_LEN(types); i++)
                if ((x->attr.mode & S_IFMT) == types[i].type)
                        return types[i].text;
        return "unknown";
}

static char *state_text(const struct discarded_item *x) {
        GString *s = g_string_new(type_text(x));

        if (x->kind == DISCARDED_SETTING) {
                char value[SETTING_TEXT_MAX];
                discarded_value_text(x, value);
                g_string_append_printf(s, ", value %s", value[0] ? value : "(empty)");
        }
        if (x->kind == DISCARDED_ENTRY)
                g_string_append_printf(s, ", mode %04o, owner %u:%u", x->attr.mode & 07777,
                                       x->attr.uid, x->attr.gid);
        if (x->kind == DISCARDED_ENTRY && S_ISREG(x->attr.mode))
                g_string_append_printf(s, ", %" PRIu64 " byte%s", x->attr.size,
                                       x->attr.size == 1 ? "" : "s");
        return g_string_free(s, false);
}

static char *what_text(const struct conflict_row *row) {
        const struct conflict_record *r = row->record;
        if (r->incomplete && !r->sources)
                return g_strdup("unreadable changes (incomplete)");
        bool known = !row->folded || r->item.kind != DISCARDED_ENTRY;
        g_autofree char *state = state_text(&r->item);
        GString *s = g_string_new(known ? state : op_kind_text(r->item.operation));

        if (row->folded && row->folded->ops->len > 1)
                g_string_append_printf(s, " (%u operations)", row->folded->ops->len);
        if (r->incomplete)
                g_string_append(s, " (incomplete)");
        if (r->status != CONFLICT_OPEN)
                g_string_append_printf(s, " (%s)", conflict_status_text(r->status));
        else if (r->item.certainty == CERTAINTY_ESTIMATED)
                g_string_append(s, " (estimate)");
        else if (r->item.contested)
                g_string_append(s, " (changed on both sides)");
        return g_string_free(s, false);
}

static char *marked_text(const struct conflict_row *row) {
        static const char *const marks[] = {[LATER_UNKNOWN] = " (may have changed since)",
                                            [LATER_CHANGED] = " (changed since)"};
        g_autofree char *what = what_text(row);

        return g_strconcat(what, marks[row->later], NULL);
}

static const char *later_text(enum later_change later) {
        if (later == LATER_CHANGED)
                return "changed";
        return later == LATER_UNKNOWN ? "unknown" : "";
}

static const char *old_name(const struct conflict_row *row) {
        return row->folded ? row->folded->renamed_from : NULL;
}

static char *paths_text(const struct conflict_row *row) {
        if (!row->record->item.path[0])
                return g_strdup("(without a name)");
        cleanup_free char *path = quoted(row->record->item.path);
        cleanup_free char *old = old_name(row) ? quoted(old_name(row)) : NULL;
        return old ? g_strconcat(old, " -> ", path, NULL) : g_strdup(path);
}

/* Quoted if it is not UTF-8. */
static json_t *json_text(const char *text) {
        json_t *j = json_string(text);
        cleanup_free char *q = j ? NULL : quoted(text);

        return j ? j : json_string(q);
}

static json_t *row_json(const struct conflict_row *row) {
        const struct discarded_item *x = &row->record->item;
        g_autofree char *what = what_text(row);
        char saved[UTC_TEXT];
        const struct {
                const char *key;
                json_t *value;
        } fields[] = {
                {"id", json_text(row->id)},
                {"epoch", json_integer((json_int_t)x->pos.epoch)},
                {"sequence", json_integer((json_int_t)x->pos.seq)},
                {"kept", json_string(utc_text(row->record->saved.sec, saved))},
                {"operation", json_string(op_kind_text(x->operation))},
                {"path", json_text(old_name(row) ? old_name(row) : x->path)},
                {"new_path", json_text(old_name(row) ? x->path : "")},
                {"what", json_text(what)},
                {"node", json_integer(x->node)},
                {"uid", json_integer(x->has_caller ? x->caller.uid : x->attr.uid)},
                {"pid", json_integer(x->caller.pid)},
                {"bytes", json_integer((json_int_t)x->attr.size)},
                {"type", json_string(type_text(x))},
                {"status", json_string(conflict_status_text(row->record->status))},
                {"contested", json_boolean(x->contested)},
                {"estimate", json_boolean(x->certainty == CERTAINTY_ESTIMATED)},
                {"later_change", json_string(later_text(row->later))},
        };
        json_t *o = json_object();

        for (size_t i = 0; i < ARRAY_LEN(fields); i++)
                (void)json_object_set_new(o, fields[i].key, fields[i].value); /* valid keys */
        author_facts_to_json(&x->caller.facts, o);
        return o;
}

void print_list(const struct cli *cli, const GPtrArray *rows) {
        if (cli->json) {
                json_auto_t *all = json_array();
                for (size_t i = 0; i < rows->len; i++)
                        (void)json_array_append_new(all, row_json(rows->pdata[i])); /* both new */
                cli_print_json(all);
                return;
        }
        struct table *t = table_new(5);
        table_row(t, (const char *const[]){"ID", "KEPT", "NODE", "PATH", "STATE"});
        for (size_t i = 0; i < rows->len; i++) {
                const struct conflict_row *row = rows->pdata[i];
                g_autofree char *paths = paths_text(row), *what = marked_text(row);
                const uint32_t id = row->record->item.node;
                const char *node = id != 0 ? node_listed(cli, id) : "-";
                char saved[TIME_TEXT];
                table_row(t,
                          (const char *const[]){row->id, listed_time(row->record->saved.sec, saved),
                                                node, paths, what});
        }
        table_print(t, stdout);
        table_free(t);
}

static void print_xattrs(const char *label, const struct discarded_item *x) {
        struct dec d;
        struct xattr xattr;

        for (dec_init(&d, x->xattrs, x->xattrs_len); xattr_next(&d, &xattr);) {
                cleanup_free char *a = quoted_bytes((const uint8_t *)xattr.name, xattr.len);
                cleanup_free char *b = quoted_bytes(xattr.value, xattr.value_len);
                (void)printf("%s %s = %s\n", label, a, b);
        }
}

void print_row(const struct cli *cli, const struct conflict_row *row) {
        const struct discarded_item *x = &row->record->item;
        g_autofree char *paths = paths_text(row), *what = marked_text(row);
        cleanup_free char *link =
                x->kind == DISCARDED_ENTRY && x->hard_link ? quoted(x->hard_link) : NULL;
        char saved[UTC_TEXT];

        if (cli->json) {
                json_auto_t *o = row_json(row);
                cli_print_json(o);
                return;
        }
        char position[LISTED_POSITION_TEXT];
        (void)printf("id         %s\nposition   %s\n", row->id,
                     listed_position(x->pos, POSITION_IN_WORDS, position));
        (void)printf("kept       %s\npath       %s\noperation  %s\nstate      %s\n",
                     listed_time(row->record->saved.sec, saved), paths, op_kind_text(x->operation),
                     what);
        if (link)
                (void)printf("hard link  %s\n", link);
        print_xattrs("xattr     ", x);
        if (x->has_caller)
                (void)printf("by         uid %u, gid %u, pid %d on node %s\n", x->caller.uid,
                             x->caller.gid, x->caller.pid, node_listed(cli, x->node));
        if (login_differs(x->caller.facts.login, x->caller.uid)) {
                char buf[AUTHOR_TEXT];
                cleanup_free char *author =
                        cli_shown(author_text(x->caller.uid, x->caller.facts.login, buf));
                (void)printf("author     %s\n", author);
        }
}

void print_content(const struct discarded_item *item) {
        const uint8_t *p;

        for (size_t at = 0, n; (n = blob_span(item->content, at, &p)) > 0; at += n)
                (void)fwrite(p, 1, n, stdout); /* main checks the stream */
}

int print_diff(const struct cli *cli, const struct discarded_item *now,
               const struct conflict_record *r) {
        const struct discarded_item *then = &r->item;
        g_autofree char *before = state_text(now), *after = state_text(then);
        cleanup_free char *path = quoted(then->path);
        char id[CONFLICT_ID_SIZE];

        (void)printf("%s %s: ", conflict_id(r, id), path);
        if (r->incomplete)
                (void)puts("incomplete, cannot be applied");
        else if (conflict_item_same(now, then))
                (void)puts("no change");
        else if (now->kind == DISCARDED_REMOVAL)
                (void)printf("create %s\n", after);
        else if (then->kind == DISCARDED_REMOVAL)
                (void)printf("remove %s\n", before);
        else
                (void)printf("%s -> %s\n", before, after);
        if (now->xattrs_len != then->xattrs_len ||
            (now->xattrs_len > 0 && memcmp(now->xattrs, then->xattrs, now->xattrs_len) != 0)) {
                print_xattrs("old xattr", now);
                print_xattrs("new xattr", then);
        }
        return blob_equal(now->content, then->content)
                       ? 0
                       : cli_unified_diff(cli, path, now->content, "as it would be", then->content);
}

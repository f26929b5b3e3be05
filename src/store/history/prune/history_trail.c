/* history_trail.c: see history_trail.h. */
#include "history_trail.h"

#include "core/xattr_list.h"

#include <sys/stat.h>

/* ACLs and labels stay, so that no revert can widen the rights. */
static void enc_rights(const struct path_state *was, struct enc *e) {
        struct dec d;
        struct xattr x;

        for (dec_init(&d, was->xattrs, was->xattrs_len); xattr_next(&d, &x);) {
                g_autofree char *name = g_strndup(x.name, x.len);
                if (g_str_has_prefix(name, "user.") || g_str_has_prefix(name, "trusted."))
                        continue;
                enc_bytes(e, x.name, x.len);
                enc_bytes(e, x.value, x.value_len);
        }
}

static errint_t strip_xattrs(struct pruning *p, const struct history_row *row) {
        struct history_row next = {
                .version = row->version, .place = row->place, .inlined = row->inlined};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, HISTORY_VALUE_MAX);
        enc_rights(&row->version.was, &e);
        if (e.err < 0 || e.len == row->version.was.xattrs_len)
                return e.err;
        next.version.was.xattrs = e.data;
        next.version.was.xattrs_len = e.len;
        return history_rows_replace(&p->rows, row, &next, p->freed);
}

struct departure {
        char *path;
        uint64_t seq;
};

static void departure_clear(void *departure) {
        g_free(((struct departure *)departure)->path);
}

/* Another link of a file is no earlier name of this one. */
static bool has_left_name(const char *request, const struct history_row *row) {
        const struct history_version *v = &row->version;

        return row->label.path[0] && history_hands_on_name(v, row->label.path) &&
               (S_ISDIR(v->was.mode) || v->was.nlink == 1) &&
               !prune_forgets(request, row->label.path);
}

/* A directory stands for all that has moved with it. */
static void add_departure(GArray *all, const struct history_row *row) {
        const uint64_t seq = row->version.at.pos.seq;

        for (guint i = all->len; i-- > 0;) {
                if (g_array_index(all, struct departure, i).seq != seq)
                        break;
                const char *other = g_array_index(all, struct departure, i).path;
                if (history_path_within(row->label.path, other))
                        return;
                if (history_path_within(other, row->label.path))
                        g_array_remove_index(all, i);
        }
        if (all->len == HISTORY_EARLIER_NAMES_MAX)
                g_array_remove_index(all, 0);
        const struct departure departure = {g_strdup(row->label.path), seq};
        g_array_append_val(all, departure);
}

static void add_requests(const GArray *departures, GArray *requests) {
        for (guint i = 0; i < departures->len; i++) {
                const struct departure *d = &g_array_index(departures, struct departure, i);
                struct forget_request request = {};
                history_forget_text_until(d->seq, d->path, request.text);
                g_array_append_val(requests, request);
        }
}

errint_t trail_forget(struct pruning *p, const char *request, trail_test is_forgotten, void *ctx,
                      GArray *earlier) {
        g_autoptr(GArray) departures = g_array_new(FALSE, FALSE, sizeof(struct departure));
        errint_t r = 0;

        g_array_set_clear_func(departures, departure_clear);
        for (uint64_t id = 0; r == 0;) {
                CLEANUP(history_row_done) struct history_row row = {};
                r = history_rows_next(&p->rows, id, &row);
                id = row.id;
                if (r < 0 || !is_forgotten(ctx, &row))
                        continue;
                if (earlier && has_left_name(request, &row))
                        add_departure(departures, &row);
                r = strip_xattrs(p, &row);
        }
        if (earlier)
                add_requests(departures, earlier);
        return r == -ENOENT ? history_rows_flush(&p->rows) : r;
}

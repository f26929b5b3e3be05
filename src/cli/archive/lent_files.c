/* lent_files.c: see lent_files.h. */
#include "lent_files.h"

#include "base/codec.h"
#include "core/sparse.h"

#include <assert.h>
#include <glib.h>
#include <inttypes.h>

#define FILES_PER_REQUEST 512u
static_assert(FILES_PER_REQUEST * 17 + CTL_MESSAGE_MAX < CTL_REQUEST_MAX, "a request fits");

struct lent_files {
        const struct cli *cli;
        char *token;
        GArray *plan; /* uint64_t */
        guint next;
        struct ctl_result answer;
        struct dec pieces; /* what is left of it */
        int exit;
};

struct lent_files *lent_files_new(const struct cli *cli, const char *token) {
        struct lent_files *f = NEW(struct lent_files);
        f->cli = cli;
        f->token = xstrdup(token);
        f->plan = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        dec_init(&f->pieces, "", 0);
        return f;
}

void lent_files_free(struct lent_files *f) {
        if (!f)
                return;
        /* If this fails, the daemon drops the image when the process ends. */
        json_decref(cli_ask_quietly(f->cli, f->cli->timeout_ms, 3,
                                    (const char *const[]){"image", "end", f->token}));
        ctl_result_done(&f->answer);
        g_array_unref(f->plan);
        free(f->token);
        free(f);
}

void lent_files_plan(struct lent_files *f, uint64_t ino) {
        (void)g_array_append_vals(f->plan, &ino, 1);
}

static int ask(struct lent_files *f, uint64_t offset) {
        g_autofree char *from = g_strdup_printf("%" PRIx64, offset);
        g_autoptr(GString) inodes = g_string_new(NULL);
        for (guint i = f->next; i < MIN_OF(f->plan->len, f->next + FILES_PER_REQUEST); i++)
                g_string_append_printf(inodes, "%s%" PRIx64, i > f->next ? "," : "",
                                       g_array_index(f->plan, uint64_t, i));
        ctl_result_done(&f->answer);
        const char *const words[] = {"image", "files", f->token, from, inodes->str};
        const struct cli_problem p = cli_try(f->cli, ARRAY_LEN(words), words, &f->answer);
        g_autofree char *error = p.text;
        f->exit = p.exit;
        dec_init(&f->pieces, f->answer.body, f->answer.len);
        return error ? cli_fail(f->cli, f->exit, "the archive is incomplete: %s", error) : f->exit;
}

static errint_t receive(struct lent_files *f, uint64_t ino, uint64_t size, struct sparse *content) {
        for (uint64_t at = 0; at < size;) {
                size_t n = 0;
                if (dec_left(&f->pieces) == 0 && ask(f, at) != 0)
                        return -ECANCELED;
                uint64_t of = dec_varint(&f->pieces);
                uint64_t offset = dec_varint(&f->pieces);
                const uint8_t *p = dec_bytes(&f->pieces, size, &n);
                if (f->pieces.err < 0 || of != ino || offset < at || offset > size - n ||
                    offset + n == at)
                        return -EBADMSG;
                errint_t r = sparse_append(content, offset, p, n);
                if (r < 0)
                        return r;
                at = offset + n;
        }
        return 0;
}

errint_t lent_files_read(struct lent_files *f, uint64_t ino, const struct blob *stand_in,
                         struct blob **ret) {
        CLEANUP(sparse_done) struct sparse content = {0};
        CLEANUP(blob_unrefp) struct blob *blob = NULL;

        PRE(f->next < f->plan->len && g_array_index(f->plan, uint64_t, f->next) == ino);
        errint_t r = receive(f, ino, blob_size(stand_in), &content);
        f->next++;
        if (r == 0)
                r = sparse_to_blob(&content, blob_size(stand_in), &blob);
        if (r == 0 && !hash128_equal(blob_digest(blob), blob_digest(stand_in)))
                r = -EBADMSG;
        if (r == 0)
                *ret = steal_pointer(&blob);
        else if (r != -ECANCELED)
                f->exit = cli_fail(f->cli, CTL_FAILED, "%s",
                                   r == -ENOMEM ? "not enough memory"
                                                : "the data from the daemon is damaged");
        return r < 0 ? -ECANCELED : 0;
}

int lent_files_exit(const struct lent_files *f) {
        return f->exit;
}

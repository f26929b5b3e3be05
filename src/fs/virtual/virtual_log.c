/* virtual_log.c: .coterie/log: the cluster log as `coterie log` prints it, and each line written is a message in it, as with /dev/kmsg:
 * "<N>" before it is its severity (0 emerg to 7 debug; without: 6, info), the tag is the writer's program. write(2) returns when all
 * members have it. */
#include "internal.h"

#include "core/clusterlog.h"

#define SEVERITY_INFO 6u
#define LINES_MAX     64u /* of one write(2): more are refused as a whole */

static errint_t generate(struct fs *fs, struct enc *e) {
        return backend_of(fs)->virtual_text(backend_of(fs)->ctx, "log", e);
}

/* A write under way: its lines, and whoever splits it. */
struct lines {
        _Atomic unsigned waiting;
        _Atomic int error;
        struct fs_reply *reply;
        size_t n;
};

static void one_less(struct lines *l, errint_t error) {
        int none = 0;
        if (error < 0)
                (void)atomic_compare_exchange_strong(&l->error, &none, error); /* the first one counts */
        if (atomic_fetch_sub(&l->waiting, 1) > 1)
                return;
        int first = atomic_load(&l->error);
        if (first < 0)
                l->reply->ops->err(l->reply, first);
        else
                l->reply->ops->write(l->reply, l->n);
        free(l);
}

static void said(void *ctx, const struct op_result *result) {
        one_less(ctx, result->error);
}

/* The next line of [*p, end); *ret_len without its severity. False: none is left. */
static bool next_line(const char **p, const char *end, const char **ret, size_t *ret_len, uint8_t *ret_severity) {
        while (*p < end) {
                const char *line = *p, *stop = memchr(line, '\n', (size_t)(end - line));
                stop = stop ? stop : end;
                *p = stop < end ? stop + 1 : end;
                *ret_severity = SEVERITY_INFO;
                if (stop - line >= 3 && line[0] == '<' && line[1] >= '0' && line[1] <= '7' && line[2] == '>') {
                        *ret_severity = (uint8_t)(line[1] - '0');
                        line += 3;
                }
                char text[LIMIT_LOG_TEXT];
                if (clusterlog_make_text(line, (size_t)(stop - line), text, ret_len) == -EINVAL)
                        continue; /* empty */
                *ret = line;
                *ret_len = (size_t)(stop - line);
                return true;
        }
        return false;
}

static errint_t check(const char *p, size_t n) {
        const char *at = p, *line;
        size_t len, lines = 0, made;
        uint8_t severity;
        char text[LIMIT_LOG_TEXT];
        while (next_line(&at, p + n, &line, &len, &severity))
                if (clusterlog_make_text(line, len, text, &made) < 0 || ++lines > LINES_MAX)
                        return -EINVAL; /* too long, or too many: nothing is said then */
        return 0;
}

static void write_lines(struct fs *fs, const struct fs_caller *c, struct handle *h, const void *p, size_t n, struct fs_reply *r) {
        const char *at = p, *end = at + n, *line;
        size_t len;
        uint8_t severity;
        errint_t error = check(p, n);
        if (error < 0) {
                r->ops->err(r, error);
                return;
        }
        struct op_caller caller = handle_caller(h, c);
        struct lines *l = NEW(struct lines);
        *l = (struct lines){.waiting = 1, .reply = r, .n = n};
        while (next_line(&at, end, &line, &len, &severity)) {
                atomic_fetch_add(&l->waiting, 1);
                error = backend_of(fs)->say(backend_of(fs)->ctx, &caller, severity, line, len, said, l);
                if (error < 0)
                        one_less(l, error);
        }
        one_less(l, 0);
}

const struct virtual_file virtual_log = {.name = "log", .mode = 0644, .generate = generate, .write = write_lines};

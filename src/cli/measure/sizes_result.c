/* sizes_result.c: see sizes_result.h. */
#include "sizes_result.h"

#include <inttypes.h>
#include <string.h>

#define KIND "sizes"
#define BOM  "\xef\xbb\xbf"
constexpr int VERSION = 1;
constexpr double BYTES_MAX = 1e15;

/* The second part is for timers that fire during a measurement. One more transaction of the
 * database costs that much, whatever the number of replaces. */
constexpr double TOLERANCE = 0.10;
/* For a whole cell. A timer can split a burst, but adds only a commit to isolated edits. */
static const double tolerance_bytes[SIZES_PATTERNS] = {[SIZES_ISOLATED] = 64 * 1024,
                                                       [SIZES_BURST] = 256 * 1024};

const char *const sizes_pattern_names[] = {"isolated", "burst"};
const char *const sizes_content_names[] = {"random", "text"};

char *sizes_size_text(uint64_t size) {
        if (size % (1024 * 1024) == 0)
                return g_strdup_printf("%" PRIu64 " MiB", size / (1024 * 1024));
        if (size % 1024 == 0)
                return g_strdup_printf("%" PRIu64 " KiB", size / 1024);
        return g_strdup_printf("%" PRIu64 " B", size);
}

char *sizes_cell_text(const struct sizes_cell *c) {
        g_autofree char *size = sizes_size_text(c->size);

        return g_strdup_printf("%s, %s, %s", sizes_pattern_names[c->pattern],
                               sizes_content_names[c->content], size);
}

static json_t *if_known(double figure) {
        return figure < 0 ? nullptr : json_real(figure);
}

json_t *sizes_result_to_json(const struct sizes_result *r) {
        json_t *cells = json_array();

        for (const struct sizes_cell *c = r->cells; c < r->cells + r->n; c++)
                (void)json_array_append_new(
                        cells, json_pack("{ss ss sI sI sf so* so*}", "pattern",
                                         sizes_pattern_names[c->pattern], "content",
                                         sizes_content_names[c->content], "size",
                                         (json_int_t)c->size, "replaces", (json_int_t)c->replaces,
                                         "disk_bytes", c->bytes, "flushes", if_known(c->flushes),
                                         "write_calls", if_known(c->write_calls)));
        return json_pack("{ss si ss ss ss ss sI sb sb so}", "kind", KIND, "version", VERSION,
                         "server", r->server, "filesystem", r->filesystem, "disk_source", r->source,
                         "timers", r->timers, "edits", (json_int_t)r->edits, "versions",
                         r->versions, "disturbed", r->disturbed, "results", cells);
}

/* The index in a list of two names, or -1. */
static int index_of(const char *const names[static 2], const char *name) {
        for (int i = 0; i < 2; i++)
                if (strcmp(names[i], name) == 0)
                        return i;
        return -1;
}

static bool parse_cell(json_t *o, struct sizes_cell *ret) {
        struct sizes_cell c = {.flushes = -1, .write_calls = -1};
        const char *pattern, *content;
        json_int_t size, replaces;

        if (json_unpack(o, "{ss ss sI sI sF s?F s?F}", "pattern", &pattern, "content", &content,
                        "size", &size, "replaces", &replaces, "disk_bytes", &c.bytes, "flushes",
                        &c.flushes, "write_calls", &c.write_calls) != 0)
                return false;
        const int p = index_of(sizes_pattern_names, pattern);
        const int k = index_of(sizes_content_names, content);
        if (p < 0 || k < 0 || size < 1 || size > (json_int_t)SIZES_SIZE_MAX || replaces < 1 ||
            c.bytes < 0 || c.bytes > BYTES_MAX)
                return false;
        c.pattern = (enum sizes_pattern)p;
        c.content = (enum sizes_content)k;
        c.size = (uint64_t)size;
        c.replaces = (uint64_t)replaces;
        *ret = c;
        return true;
}

static int by_place(const void *left, const void *right) {
        const struct sizes_cell *a = left, *b = right;

        if (a->pattern != b->pattern)
                return (int)a->pattern - (int)b->pattern;
        if (a->content != b->content)
                return (int)a->content - (int)b->content;
        return (int)a->size - (int)b->size;
}

static char *parse_cells(const json_t *list, struct sizes_result *r) {
        if (json_array_size(list) == 0 || json_array_size(list) > ARRAY_LEN(r->cells))
                return g_strdup_printf("\"results\" must have 1 to %zu entries",
                                       ARRAY_LEN(r->cells));
        for (; r->n < json_array_size(list); r->n++)
                if (!parse_cell(json_array_get(list, r->n), &r->cells[r->n]) ||
                    sizes_result_find(r, &r->cells[r->n]))
                        return g_strdup_printf("entry %zu of \"results\" is wrong or repeated",
                                               r->n + 1);
        qsort(r->cells, r->n, sizeof(r->cells[0]), by_place);
        return nullptr;
}

char *sizes_result_parse(const char *text, size_t len, struct sizes_result *ret) {
        const size_t skip = len >= strlen(BOM) && memcmp(text, BOM, strlen(BOM)) == 0 ? 3 : 0;
        json_error_t error;
        json_auto_t *root = json_loadb(text + skip, len - skip, JSON_REJECT_DUPLICATES, &error);
        const char *server, *filesystem, *source, *timers;
        int versions, disturbed;
        json_int_t edits;
        json_t *cells;

        if (!root && json_error_code(&error) == json_error_premature_end_of_input)
                return g_strdup("it is empty or truncated");
        if (!root)
                return g_strdup_printf("it is not one JSON object in UTF-8 (line %d)", error.line);
        if (g_strcmp0(json_string_value(json_object_get(root, "kind")), KIND) != 0)
                return g_strdup("it is no result of `coterie bench sizes`");
        if (json_integer_value(json_object_get(root, "version")) != VERSION)
                return g_strdup_printf("this release reads only \"version\" %d", VERSION);
        if (json_unpack(root, "{ss ss ss ss sI sb sb so}", "server", &server, "filesystem",
                        &filesystem, "disk_source", &source, "timers", &timers, "edits", &edits,
                        "versions", &versions, "disturbed", &disturbed, "results", &cells) != 0)
                return g_strdup("a key is missing, or its value has the wrong type");
        *ret = (struct sizes_result){
                .edits = (uint64_t)edits, .versions = versions, .disturbed = disturbed};
        (void)g_strlcpy(ret->server, server, sizeof(ret->server)); /* all four are cut, if ever */
        (void)g_strlcpy(ret->filesystem, filesystem, sizeof(ret->filesystem));
        (void)g_strlcpy(ret->source, source, sizeof(ret->source));
        (void)g_strlcpy(ret->timers, timers, sizeof(ret->timers));
        return parse_cells(cells, ret);
}

const struct sizes_cell *sizes_result_find(const struct sizes_result *r,
                                           const struct sizes_cell *like) {
        for (const struct sizes_cell *c = r->cells; c < r->cells + r->n; c++)
                if (by_place(c, like) == 0)
                        return c;
        return nullptr;
}

char *sizes_result_mismatch(const struct sizes_result *r, const struct sizes_result *baseline) {
        const struct {
                const char *key, *ours, *theirs;
        } facts[] = {{"server", r->server, baseline->server},
                     {"filesystem", r->filesystem, baseline->filesystem},
                     {"disk_source", r->source, baseline->source},
                     {"timers", r->timers, baseline->timers}};

        for (size_t i = 0; i < ARRAY_LEN(facts); i++)
                if (strcmp(facts[i].ours, facts[i].theirs) != 0)
                        return g_strdup_printf("its \"%s\" is %s, not %s", facts[i].key,
                                               facts[i].theirs, facts[i].ours);
        if (r->edits != baseline->edits)
                return g_strdup_printf("it was measured with --edits %" PRIu64, baseline->edits);
        if (r->versions != baseline->versions)
                return g_strdup_printf("it was measured %s --versions",
                                       baseline->versions ? "with" : "without");
        for (const struct sizes_cell *c = r->cells; c < r->cells + r->n; c++) {
                if (sizes_result_find(baseline, c))
                        continue;
                g_autofree char *missing = sizes_cell_text(c);
                return g_strdup_printf("it has no figure for \"%s\"", missing);
        }
        return nullptr;
}

double sizes_cell_limit(const struct sizes_cell *baseline) {
        return (baseline->bytes * (1 + TOLERANCE)) +
               (tolerance_bytes[baseline->pattern] / (double)baseline->replaces);
}

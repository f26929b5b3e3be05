/* sizes_chart.c: see sizes_chart.h. */
#include "sizes_chart.h"

#include "cli.h"

#include <math.h>
#include <string.h>

static const char *const headings[] = {"One edit at a time", "Many files in a burst"};
static const char *const content_titles[] = {"random bytes", "text"};

constexpr double RATIO_MIN = 0.01; /* a logarithmic scale has no 0 */

static double ratio_of(const struct sizes_cell *c) {
        return fmax(c->bytes / (double)c->size, RATIO_MIN);
}

/* Decimal logarithms of the ratios at the ends of the scale. */
struct scale {
        double low, high;
};

static struct scale scale_of(const struct sizes_shown *shown, size_t n) {
        struct scale s = {.low = log10(0.2), .high = log10(500)};

        for (size_t i = 0; i < n; i++) {
                for (size_t k = 0; k < shown[i].result->n; k++) {
                        const double at = log10(ratio_of(&shown[i].result->cells[k]));
                        s = (struct scale){fmin(s.low, at), fmax(s.high, at)};
                }
        }
        return s;
}

/* From 0 to 1. */
static double height_on(struct scale s, double ratio) {
        return (log10(ratio) - s.low) / (s.high - s.low);
}

static bool is_coterie(const struct sizes_result *r) {
        return strcmp(r->server, "coterie") == 0 || strcmp(r->server, "profile") == 0;
}

/* Safe for a terminal, and valid UTF-8. The origin tells two results of one server apart. */
static char *name_of(const struct sizes_shown *shown, size_t n, size_t i) {
        const char *names[SIZES_SHOWN_MAX] = {};

        for (size_t k = 0; k < n; k++) {
                const struct sizes_result *r = shown[k].result;
                names[k] = r->server;
                if (is_coterie(r))
                        names[k] = "Coterie";
                else if (strcmp(r->server, "filesystem") == 0)
                        names[k] = r->filesystem;
        }
        g_autofree char *origin = g_path_get_basename(shown[i].origin);
        g_autofree char *name = g_strcmp0(names[0], names[1]) == 0
                                        ? g_strdup_printf("%s (%s)", names[i], origin)
                                        : g_strdup(names[i]);
        cleanup_free char *safe = cli_shown(name);
        return g_utf8_make_valid(safe, -1);
}

/* --- the terminal */

constexpr int BAR_WIDTH = 30;

static void print_figure(double figure, int width) {
        if (figure < 0)
                (void)printf(" %*s", width, "unknown");
        else
                (void)printf(" %*.2f", width, figure);
}

static void print_row(const struct sizes_cell *c, struct scale scale, bool has_calls) {
        g_autofree char *size = sizes_size_text(c->size);
        const long length = 1 + lround(height_on(scale, ratio_of(c)) * (BAR_WIDTH - 1));
        g_autofree char *bar = g_strnfill((size_t)length, '#');

        (void)printf("%9s %10.1f", size, c->bytes / 1024);
        print_figure(c->flushes, 8);
        if (has_calls)
                print_figure(c->write_calls, 7);
        (void)printf(" %8.2f  %s\n", c->bytes / (double)c->size, bar);
}

void sizes_print(const struct sizes_shown *shown, size_t n) {
        const struct scale scale = scale_of(shown, n);

        for (size_t i = 0; i < n; i++) {
                const struct sizes_result *r = shown[i].result;
                g_autofree char *name = name_of(shown, n, i);
                const bool has_calls = r->cells[0].write_calls >= 0;

                for (const struct sizes_cell *c = r->cells; c < r->cells + r->n; c++) {
                        if (c == r->cells || c->pattern != c[-1].pattern ||
                            c->content != c[-1].content)
                                (void)printf("%s, %s: %s\n%9s %10s %8s%s %8s\n", name,
                                             content_titles[c->content], headings[c->pattern],
                                             "size",
                                             strcmp(r->source, "device") == 0 ? "KiB" : "KiB*",
                                             "flushes", has_calls ? "  writes" : "", "ratio");
                        print_row(c, scale, has_calls);
                        if (c + 1 == r->cells + r->n || c->pattern != c[1].pattern ||
                            c->content != c[1].content)
                                (void)putchar('\n');
                }
                if (strcmp(r->source, "device") != 0)
                        (void)puts("* The daemon's own count, without what the filesystem adds.");
                if (is_coterie(r) && !r->versions)
                        (void)puts("These files kept no old versions. Other files do, which adds "
                                   "about 1 KiB,\nand at most one compressed copy of the content.");
        }
        (void)puts("Figures are per replace. The ratio is bytes to disk per byte of content;\n"
                   "its bar is logarithmic.");
}

/* --- SVG */

constexpr int PANEL_WIDTH = 410;
constexpr int PANEL_HEIGHT = 400;
constexpr int PLOT_LEFT = 66;
constexpr int PLOT_RIGHT = 392;
constexpr int PLOT_TOP = 44;
constexpr int PLOT_BOTTOM = 344;

/* The colors differ also for color-blind readers, and the marks in grey print. */
static const struct {
        const char *color, *mark;
} styles[SIZES_SHOWN_MAX][SIZES_CONTENTS] = {
        {{"#0072b2", "m-4,0 a4,4 0 1 0 8,0 a4,4 0 1 0 -8,0"}, {"#009e73", "m0,-5 l5,9 h-10 z"}},
        {{"#000000", "m0,-5 l5,5 l-5,5 l-5,-5 z"}, {"#d55e00", "m-4,-4 h8 v8 h-8 z"}},
};

struct plot {
        GString *svg;
        struct scale scale;
        double smallest; /* the size at the left edge */
};

static long x_of(const struct plot *p, uint64_t size) {
        const double part =
                log((double)size / p->smallest) / log(1.3 * SIZES_SIZE_MAX / p->smallest);

        return PLOT_LEFT + lround(part * (PLOT_RIGHT - PLOT_LEFT));
}

static long y_of(const struct plot *p, double ratio) {
        return PLOT_BOTTOM - lround(height_on(p->scale, ratio) * (PLOT_BOTTOM - PLOT_TOP));
}

static void add_text(GString *svg, long x, long y, const char *anchor, const char *text) {
        g_autofree char *element = g_markup_printf_escaped(
                "<text x=\"%ld\" y=\"%ld\" text-anchor=\"%s\">%s</text>\n", x, y, anchor, text);

        g_string_append(svg, element);
}

static void add_axes(const struct plot *p, const char *heading) {
        static const uint64_t sizes[] = {128, 1 << 10, 8 << 10, 128 << 10, 1 << 20};
        const int middle = (PLOT_LEFT + PLOT_RIGHT) / 2;

        for (int step = -4; step <= 2 * p->scale.high + 1; step++) {
                const double ratio = pow(10, floor(step / 2.0)) * (step % 2 == 0 ? 1 : 3);
                char label[G_ASCII_DTOSTR_BUF_SIZE];
                if (log10(ratio) < p->scale.low || log10(ratio) > p->scale.high)
                        continue;
                g_string_append_printf(p->svg, "<path d=\"M%d,%ld H%d\" stroke=\"#dddddd\"/>\n",
                                       PLOT_LEFT, y_of(p, ratio), PLOT_RIGHT);
                add_text(p->svg, PLOT_LEFT - 6, y_of(p, ratio) + 4, "end",
                         g_ascii_formatd(label, sizeof(label), "%g", ratio));
        }
        for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
                g_autofree char *label = sizes_size_text(sizes[i]);
                g_string_append_printf(p->svg, "<path d=\"M%ld,%d v5\" stroke=\"black\"/>\n",
                                       x_of(p, sizes[i]), PLOT_BOTTOM);
                add_text(p->svg, x_of(p, sizes[i]), PLOT_BOTTOM + 20, "middle", label);
        }
        g_string_append_printf(p->svg,
                               "<path d=\"M%d,%d V%d H%d\" stroke=\"black\" fill=\"none\"/>\n",
                               PLOT_LEFT, PLOT_TOP, PLOT_BOTTOM, PLOT_RIGHT);
        add_text(p->svg, middle, PLOT_TOP - 20, "middle", heading);
        add_text(p->svg, middle, PLOT_BOTTOM + 42, "middle", "file size");
        g_string_append(p->svg, "<g transform=\"rotate(-90)\">\n");
        add_text(p->svg, -(PLOT_TOP + PLOT_BOTTOM) / 2, 22, "middle",
                 "bytes to disk per byte of content");
        g_string_append(p->svg, "</g>\n");
}

/* With its entry in the legend, at `legend_y`. Returns false if the result has no such curve. */
static bool add_curve(const struct plot *p, const struct sizes_result *r, size_t style,
                      struct sizes_cell curve, long legend_y) {
        const char *color = styles[style][curve.content].color;
        const char *mark = styles[style][curve.content].mark;
        g_autoptr(GString) line = g_string_new("");
        g_autoptr(GString) marks = g_string_new("");

        for (const struct sizes_cell *c = r->cells; c < r->cells + r->n; c++) {
                if (c->pattern != curve.pattern || c->content != curve.content)
                        continue;
                const long x = x_of(p, c->size), y = y_of(p, ratio_of(c));
                g_string_append_printf(line, "%c%ld,%ld ", line->len == 0 ? 'M' : 'L', x, y);
                g_string_append_printf(marks, "M%ld,%ld %s ", x, y, mark);
        }
        if (line->len == 0)
                return false;
        g_string_append_printf(p->svg,
                               "<path d=\"%sM%d,%ld h-30\" stroke=\"%s\" stroke-width=\"2\" "
                               "fill=\"none\"/>\n<path d=\"%sM%d,%ld %s\" fill=\"%s\"/>\n",
                               line->str, PLOT_RIGHT, legend_y, color, marks->str, PLOT_RIGHT - 15,
                               legend_y, mark, color);
        return true;
}

static void add_panel(const struct plot *p, const struct sizes_shown *shown, size_t n,
                      enum sizes_pattern pattern) {
        long legend_y = PLOT_TOP + 4;

        add_axes(p, headings[pattern]);
        for (size_t i = 0; i < n; i++) {
                g_autofree char *name = name_of(shown, n, i);
                for (enum sizes_content content = 0; content < SIZES_CONTENTS; content++) {
                        const struct sizes_cell curve = {.pattern = pattern, .content = content};
                        if (!add_curve(p, shown[i].result, i, curve, legend_y))
                                continue;
                        g_autofree char *title = g_strdup_printf(
                                "%s, %s%s", name, content_titles[content],
                                strcmp(shown[i].result->source, "device") == 0 ? ""
                                                                               : " (own count)");
                        add_text(p->svg, PLOT_RIGHT - 36, legend_y + 4, "end", title);
                        legend_y += 18;
                }
        }
}

char *sizes_svg(const struct sizes_shown *shown, size_t n) {
        struct plot p = {.svg = g_string_new(""), .scale = scale_of(shown, n), .smallest = 100};

        for (size_t i = 0; i < n; i++)
                for (size_t k = 0; k < shown[i].result->n; k++)
                        p.smallest = fmin(p.smallest, (double)shown[i].result->cells[k].size);
        g_string_append_printf(p.svg,
                               "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" "
                               "height=\"%d\" viewBox=\"0 0 %d %d\" font-family=\"sans-serif\" "
                               "font-size=\"13\">\n"
                               "<title>Bytes to disk per byte of content, by file size</title>\n"
                               "<rect width=\"100%%\" height=\"100%%\" fill=\"white\"/>\n",
                               2 * PANEL_WIDTH, PANEL_HEIGHT, 2 * PANEL_WIDTH, PANEL_HEIGHT);
        for (enum sizes_pattern pattern = 0; pattern < SIZES_PATTERNS; pattern++) {
                g_string_append_printf(p.svg, "<g transform=\"translate(%d)\">\n",
                                       (int)pattern * PANEL_WIDTH);
                add_panel(&p, shown, n, pattern);
                g_string_append(p.svg, "</g>\n");
        }
        g_string_append(p.svg, "</svg>\n");
        return g_string_free(p.svg, false);
}

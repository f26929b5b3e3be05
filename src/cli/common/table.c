/* table.c: columns that align. */
#include "cli.h"
#include "pager.h"

#include "base/text.h"
#include "base/wrap.h"
#include <string.h>
#include <unistd.h>

#define COLUMN_WIDTH_MAX 60u /* a wider cell shifts the rest of its own row only */
#define WRAPPED_WIDTH_MIN 36u
#define BELOW_INDENT 4

struct table {
        size_t columns, rows;
        char **cells;
        enum color *colors; /* of the cells */
};

struct table *table_new(size_t columns) {
        struct table *t = NEW(struct table);
        t->columns = columns;
        return t;
}

void table_row(struct table *t, const char *const *cells) {
        t->cells = xrealloc(t->cells, (t->rows + 1) * t->columns * sizeof(*t->cells));
        t->colors = xrealloc(t->colors, (t->rows + 1) * t->columns * sizeof(*t->colors));
        for (size_t i = 0; i < t->columns; i++) {
                t->cells[t->rows * t->columns + i] = cli_shown(cells[i]);
                t->colors[t->rows * t->columns + i] = COLOR_NONE;
        }
        t->rows++;
}

void table_color(struct table *t, size_t column, enum color color) {
        PRE(t->rows > 0 && column < t->columns);
        t->colors[(t->rows - 1) * t->columns + column] = color;
}

static size_t width(const char *s) {
        return wrap_columns(s, strlen(s));
}

static void print_cell(FILE *f, const char *text, enum color color) {
        (void)fprintf(f, "%s%s%s", color_on(color), text, color_off(color));
}

static size_t *column_widths(const struct table *t) {
        size_t *widths = xcalloc(t->columns, sizeof(*widths));

        for (size_t i = 0; i < t->rows * t->columns; i++)
                if (width(t->cells[i]) <= COLUMN_WIDTH_MAX)
                        widths[i % t->columns] = MAX_OF(widths[i % t->columns], width(t->cells[i]));
        return widths;
}

/* Cells 0 to n - 1 of a row, without blanks after the last. */
static void print_cells(const struct table *t, FILE *f, size_t row, const size_t *widths, size_t n) {
        for (size_t i = 0, at = row * t->columns; i < n; i++, at++) {
                print_cell(f, t->cells[at], t->colors[at]);
                if (i + 1 < n)
                        (void)fprintf(f, "%*s", (int)(widths[i] - MIN_OF(widths[i], width(t->cells[at])) + 2), "");
        }
}

/* The column at which cell n of a row begins. */
static size_t cell_begin(char *const *cells, const size_t *widths, size_t n) {
        size_t column = 0;

        for (size_t i = 0; i < n; i++)
                column += MAX_OF(widths[i], width(cells[i])) + 2;
        return column;
}

/* limit: SIZE_MAX keeps each row on one line. */
static void print_within(struct table *t, FILE *f, size_t limit) {
        cleanup_free size_t *widths = column_widths(t);

        for (size_t r = 0; r < t->rows; r++) {
                char *const *cells = t->cells + r * t->columns;
                size_t last = t->columns - 1; /* no blanks at the end of a line */
                while (last > 0 && !cells[last][0])
                        last--;
                const size_t column = cell_begin(cells, widths, last);
                bool below = last > 0 && last == t->columns - 1 && column + WRAPPED_WIDTH_MIN > limit;
                print_cells(t, f, r, widths, last);
                if (below)
                        (void)fprintf(f, "\n%*s", BELOW_INDENT, "");
                else if (last > 0)
                        (void)fprintf(f, "%*s", (int)(column - cell_begin(cells, widths, last - 1) - width(cells[last - 1])), "");
                cleanup_free char *wrapped = wrap_text(cells[last], below ? BELOW_INDENT : column, limit);
                print_cell(f, wrapped, t->colors[r * t->columns + last]);
                (void)fputc('\n', f);
        }
}

void table_print(struct table *t, FILE *f) {
        print_within(t, f, SIZE_MAX);
}

size_t cli_terminal_width(void) {
        return wrap_terminal_width(pager_destination());
}

void table_print_wrapped(struct table *t) {
        size_t columns = cli_terminal_width();
        print_within(t, stdout, columns > 0 ? columns : SIZE_MAX);
}

void table_print_folded(struct table *t, size_t fold) {
        cleanup_free size_t *widths = column_widths(t);
        const size_t limit = cli_terminal_width();
        bool fits = true;

        for (size_t r = 0; limit > 0 && fits && r < t->rows; r++) {
                char *const *cells = t->cells + r * t->columns;
                fits = cell_begin(cells, widths, t->columns - 1) + width(cells[t->columns - 1]) <= limit;
        }
        if (fits) {
                table_print(t, stdout);
                return;
        }
        for (size_t r = 0; r < t->rows; r++) {
                char *const *cells = t->cells + r * t->columns;
                size_t n = t->columns;
                while (n > 1 && !cells[n - 1][0])
                        n--;
                print_cells(t, stdout, r, widths, MIN_OF(n, fold));
                size_t column = cell_begin(cells, widths, fold - 1) + width(cells[fold - 1]);
                for (size_t i = fold; i < n; i++) {
                        const char *cell = cells[i];
                        const size_t gap = i == fold ? cell_begin(cells, widths, fold) - column : 2;
                        if (column + gap + width(cell) > limit) {
                                column = i == fold ? BELOW_INDENT : 2 * BELOW_INDENT;
                                (void)printf("\n%*s", (int)column, "");
                        } else {
                                column += (size_t)printf("%*s", (int)gap, "");
                        }
                        print_cell(stdout, cell, t->colors[r * t->columns + i]);
                        column += width(cell);
                }
                (void)putchar('\n');
        }
}

void table_free(struct table *t) {
        for (size_t i = 0; i < t->rows * t->columns; i++)
                free(t->cells[i]);
        free(t->cells);
        free(t->colors);
        free(t);
}

/* table.c: columns that align. */
#include "cli.h"

#include "base/text.h"
#include "base/wrap.h"
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define COLUMN_WIDTH_MAX 60u /* a wider cell shifts the rest of its own row only */
#define WRAPPED_WIDTH_MIN 36u
#define BELOW_INDENT 4

struct table {
        size_t columns, rows;
        char **cells;
};

struct table *table_new(size_t columns) {
        struct table *t = NEW(struct table);
        t->columns = columns;
        return t;
}

void table_row(struct table *t, const char *const *cells) {
        t->cells = xrealloc(t->cells, (t->rows + 1) * t->columns * sizeof(*t->cells));
        for (size_t i = 0; i < t->columns; i++)
                t->cells[t->rows * t->columns + i] = cli_shown(cells[i]);
        t->rows++;
}

static size_t width(const char *s) {
        return wrap_columns(s, strlen(s));
}

static void print_last_cell(FILE *f, const char *cell, size_t column, size_t limit) {
        cleanup_free char *wrapped = wrap_text(cell, column, limit);
        (void)fprintf(f, "%s\n", wrapped);
}

/* limit: SIZE_MAX keeps each row on one line. */
static void print_within(struct table *t, FILE *f, size_t limit) {
        cleanup_free size_t *widths = xcalloc(t->columns, sizeof(*widths));

        for (size_t i = 0; i < t->rows * t->columns; i++)
                if (width(t->cells[i]) <= COLUMN_WIDTH_MAX)
                        widths[i % t->columns] = MAX_OF(widths[i % t->columns], width(t->cells[i]));
        for (size_t r = 0; r < t->rows; r++) {
                char *const *cells = t->cells + r * t->columns;
                size_t last = t->columns - 1, column = 0; /* no blanks at the end of a line */
                while (last > 0 && !cells[last][0])
                        last--;
                for (size_t i = 0; i < last; i++)
                        column += MAX_OF(widths[i], width(cells[i])) + 2;
                bool below = last > 0 && last == t->columns - 1 && column + WRAPPED_WIDTH_MIN > limit;
                for (size_t i = 0; i < last; i++) {
                        size_t pad = below && i + 1 == last ? 0 : widths[i] - MIN_OF(widths[i], width(cells[i])) + 2;
                        (void)fprintf(f, "%s%*s", cells[i], (int)pad, "");
                }
                if (below)
                        (void)fprintf(f, "\n%*s", BELOW_INDENT, "");
                print_last_cell(f, cells[last], below ? BELOW_INDENT : column, limit);
        }
}

void table_print(struct table *t, FILE *f) {
        print_within(t, f, SIZE_MAX);
}

size_t cli_terminal_width(void) {
        struct winsize w;

        if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) < 0)
                return 0;
        return w.ws_col > 0 ? w.ws_col : 80;
}

void table_print_wrapped(struct table *t) {
        size_t columns = cli_terminal_width();
        print_within(t, stdout, columns > 0 ? columns : SIZE_MAX);
}

void table_free(struct table *t) {
        for (size_t i = 0; i < t->rows * t->columns; i++)
                free(t->cells[i]);
        free(t->cells);
        free(t);
}

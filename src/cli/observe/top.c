/* top.c: `coterie top`: what the daemon does now: rates between two looks at its counters. On a terminal it draws over what it drew, line
 * by line, so that nothing flickers; else it prints one line per look. */
#include "commands.h"

#include "base/env.h"
#include "base/metrics.h"
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#define ROWS_DEFAULT    24
#define COLUMNS_DEFAULT 80

struct rate {
        const char *name, *counter;
        bool bytes;
};
static const struct rate rates[] = {
        {"operations", "operations", false},
        {"refused", "operations_refused", false},
        {"requests", "fuse_requests", false},
        {"lookups", "lookups", false},
        {"reads", "reads", false},
        {"read", "read_bytes", true},
        {"writes", "fuse_write_calls", false},
        {"written", "fuse_write_bytes", true},
        {"to log", "log_bytes", true},
        {"to content", "content_bytes", true},
        {"to database", "home_bytes", true},
        {"log flushes", "log_flushes", false},
        {"barriers", "barriers", false},
        {"checkpoints", "checkpoints", false},
        {"messages sent", "messages_sent", false},
        {"delivered", "messages_delivered", false},
        {"view changes", "view_changes", false},
        {"notifications", "invalidations", false},
};

struct top {
        struct cli *cli;
        double interval_s;
        uint64_t count; /* looks; 0: for ever */
        bool terminal;
        bool shown; /* the other screen */
        struct termios before;
};

static double rate_of(const json_t *now, const json_t *before, const char *counter, double seconds) {
        uint64_t a = cli_number(json_object_get(before, "counters"), counter), b = cli_number(json_object_get(now, "counters"), counter);
        return seconds > 0 && b > a ? (double)(b - a) / seconds : 0;
}

static void rate_text(const struct rate *r, double value, char *buf, size_t size) {
        char bytes[32];

        if (r->bytes) {
                cli_bytes((uint64_t)value, bytes, sizeof(bytes));
                (void)snprintf(buf, size, "%s/s", bytes);
        } else {
                (void)snprintf(buf, size, value < 100 ? "%.1f/s" : "%.0f/s", value);
        }
}

/* --- the screen */
struct screen {
        unsigned rows, columns, row;
};

/* One line, cut to the width; characters, not bytes, count. */
static void line(struct screen *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void line(struct screen *s, const char *fmt, ...) {
        char buf[1024];
        unsigned width = 0;
        size_t n = 0;
        va_list ap;

        if (s->row >= s->rows)
                return;
        va_start(ap, fmt);
        (void)vsnprintf(buf, sizeof(buf), fmt, ap);
        va_end(ap);
        for (; buf[n]; n++) {
                if (((unsigned char)buf[n] & 0xc0) == 0x80)
                        continue;
                if (width == s->columns)
                        break;
                width++;
        }
        (void)printf("%s%.*s\033[K", s->row++ ? "\r\n" : "", (int)n, buf);
}

static void draw_rates(struct screen *s, const json_t *now, const json_t *before, double seconds) {
        char value[48];
        const char *gap = "";
        char buf[256] = "";
        unsigned per_line = s->columns >= 78 ? 3 : s->columns >= 52 ? 2 : 1;

        for (size_t i = 0; i < ARRAY_LEN(rates); i++) {
                size_t n = strlen(buf);
                rate_text(&rates[i], rate_of(now, before, rates[i].counter, seconds), value, sizeof(value));
                (void)snprintf(buf + n, sizeof(buf) - n, "%s%-13s %11s", gap, rates[i].name, value);
                gap = " ";
                if ((i + 1) % per_line == 0 || i + 1 == ARRAY_LEN(rates)) {
                        line(s, "%s", buf);
                        buf[0] = '\0';
                        gap = "";
                }
        }
}

/* --- how long things took, between two looks */

/* Of one histogram of the status. */
static uint64_t difference(const json_t *now, const json_t *before, uint64_t counts[HISTOGRAM_BUCKETS]) {
        const json_t *a = json_object_get(before, "buckets"), *b = json_object_get(now, "buckets");
        uint64_t all = 0;

        for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
                uint64_t was = (uint64_t)json_integer_value(json_array_get(a, i)), is = (uint64_t)json_integer_value(json_array_get(b, i));
                counts[i] = is > was ? is - was : 0;
                all += counts[i];
        }
        return all;
}

static void time_text(uint64_t us, char *buf, size_t size) {
        if (us < 1000)
                (void)snprintf(buf, size, "%" PRIu64 " us", us);
        else if (us < 1000000)
                (void)snprintf(buf, size, "%.1f ms", (double)us / 1e3);
        else
                (void)snprintf(buf, size, "%.1f s", (double)us / 1e6);
}

/* The kinds that there were between the looks. */
static void draw_latency(struct screen *s, const json_t *now, const json_t *before, double seconds) {
        static const struct {
                const char *family, *title;
        } families[] = {{"request", "REQUEST"}, {"replication", "REPLICATION"}, {"flush", "FLUSH"}};

        for (size_t f = 0; f < ARRAY_LEN(families); f++) {
                const json_t *is = json_object_get(json_object_get(now, "latency"), families[f].family), *h;
                const json_t *was = json_object_get(json_object_get(before, "latency"), families[f].family);
                bool any = false;
                const char *kind;
                json_object_foreach((json_t *)(uintptr_t)is, kind, h) {
                        uint64_t counts[HISTOGRAM_BUCKETS], all = difference(h, json_object_get(was, kind), counts);
                        char half[32], most[32];
                        if (all == 0 || seconds <= 0)
                                continue;
                        if (!any)
                                line(s, "%-14s %11s %10s %10s", families[f].title, "RATE", "50 %", "99 %");
                        any = true;
                        time_text(histogram_quantile_us(counts, 0.5), half, sizeof(half));
                        time_text(histogram_quantile_us(counts, 0.99), most, sizeof(most));
                        line(s, "%-14s %9.1f/s %10s %10s", kind, (double)all / seconds, half, most);
                }
        }
}

static void draw(const json_t *now, const json_t *before, double seconds) {
        struct winsize w = {0};
        struct screen s = {.rows = ROWS_DEFAULT, .columns = COLUMNS_DEFAULT};
        const json_t *usage = json_object_get(now, "usage"), *members = json_object_get(now, "members"), *m;
        char used[32], max[32];
        size_t i;

        if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) == 0 && w.ws_row > 0 && w.ws_col > 0) {
                s.rows = w.ws_row;
                s.columns = w.ws_col;
        }
        cli_bytes(cli_number(usage, "bytes"), used, sizeof(used));
        cli_bytes(cli_number(usage, "bytes_max"), max, sizeof(max));
        (void)printf("\033[H");
        line(&s, "%s: %s%s%s", cli_text(now, "mountpoint"),
             cli_flag(now, "writable") ? "writable" : "read-only", cli_reason(now)[0] ? ": " : "",
             cli_reason(now));
        line(&s, "position %" PRIu64 ".%" PRIu64 ", committed %" PRIu64 ", on disk %" PRIu64 ", pending %" PRIu64,
             cli_number(now, "epoch"), cli_number(now, "sequence"), cli_number(now, "stable_sequence"),
             cli_number(json_object_get(now, "store"), "flushed_sequence"), cli_number(now, "requests"));
        line(&s, "%s of %s, %" PRIu64 " of %" PRIu64 " inodes", used, max, cli_number(usage, "inodes"), cli_number(usage, "inodes_max"));
        line(&s, "%s", "");
        draw_rates(&s, now, before, seconds);
        line(&s, "%s", "");
        line(&s, "%-6s %-20s %-9s %14s %14s", "NODE", "NAME", "STATE", "CONFIRMED", "ON DISK");
        json_array_foreach((json_t *)(uintptr_t)members, i, m) {
                line(&s, "%-6" PRIu64 " %-20.20s %-9s %14" PRIu64 " %14" PRIu64, cli_number(m, "node"), cli_text(m, "name"),
                     cli_flag(m, "expelled") ? "expelled"
                     : cli_flag(m, "damaged") ? "damaged"
                     : cli_flag(m, "synced") ? "synced"
                                                                  : "joining",
                     cli_number(m, "acked_sequence"), cli_number(m, "flushed_sequence"));
        }
        line(&s, "%s", "");
        draw_latency(&s, now, before, seconds);
        (void)printf("\033[J");
}

static void print_line(const struct top *t, const json_t *now, const json_t *before, double seconds) {
        char value[48];

        if (t->cli->json) {
                json_auto_t *o = json_object();
                (void)json_object_set_new(o, "sequence", json_integer(json_integer_value(json_object_get(now, "sequence"))));
                (void)json_object_set_new(o, "seconds", json_real(seconds)); /* a new object, our own keys */
                for (size_t i = 0; i < ARRAY_LEN(rates); i++)
                        (void)json_object_set_new(o, rates[i].counter, json_real(rate_of(now, before, rates[i].counter, seconds)));
                cli_dump_json(o, stdout, JSON_COMPACT | JSON_REAL_PRECISION(6));
                return;
        }
        (void)printf("sequence %" PRIu64, cli_number(now, "sequence"));
        for (size_t i = 0; i < ARRAY_LEN(rates); i++) {
                double rate = rate_of(now, before, rates[i].counter, seconds);
                if (rate <= 0)
                        continue;
                rate_text(&rates[i], rate, value, sizeof(value));
                (void)printf(", %s %s", rates[i].name, value);
        }
        (void)fputc('\n', stdout);
}

/* --- life */
static volatile sig_atomic_t ended, suspended;
static void on_signal(int number_) {
        if (number_ == SIGTSTP)
                suspended = 1;
        else if (number_ != SIGWINCH)
                ended = 1;
}

static struct top *on_terminal; /* of screen_leave and drops_all */

static void screen_enter(struct top *t) {
        struct termios raw = t->before;

        raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw);
        (void)printf("\033[?1049h\033[?25l\033[2J"); /* the other screen, no cursor */
        t->shown = true;
}

static void screen_leave(void) {
        struct top *t = on_terminal;

        if (!t->shown)
                return;
        (void)printf("\033[?25h\033[?1049l");
        (void)fflush(stdout);
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &t->before);
        t->shown = false;
}

/* ^Z: the shell gets its screen back until we go on. */
static void suspend(struct top *t) {
        suspended = 0;
        screen_leave();
        (void)raise(SIGSTOP);
        screen_enter(t);
}

/* A signal came while the daemon owes an answer. */
static bool drops_all(void) {
        int saved = errno;

        if (suspended)
                suspend(on_terminal);
        errno = saved;
        return ended;
}

static void terminal_begin(struct top *t) {
        static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGWINCH, SIGTSTP};
        struct sigaction action = {.sa_handler = on_signal};

        ctl_gives_up = drops_all;
        t->terminal = isatty(STDOUT_FILENO) == 1 && !t->cli->json && tcgetattr(STDIN_FILENO, &t->before) == 0;
        for (size_t i = 0; i < ARRAY_LEN(signals); i++)
                if (t->terminal || (signals[i] != SIGTSTP && signals[i] != SIGHUP))
                        (void)sigaction(signals[i], &action, NULL);
        if (!t->terminal)
                return;
        on_terminal = t;
        t->cli->before_message = screen_leave;
        screen_enter(t);
}

/* Until `until`, a new size of the window (true: draw again now), or the end. */
static bool wait_for(struct top *t, double until) {
        struct pollfd fd = {.fd = t->terminal ? STDIN_FILENO : -1, .events = POLLIN};
        char key;

        while (!ended) {
                double left = until - env_seconds();
                if (left <= 0)
                        return false;
                int n = poll(&fd, 1, (int)(left * 1000) + 1);
                bool signalled = n < 0 && errno == EINTR;
                if (suspended)
                        suspend(t);
                if (signalled)
                        return !ended;
                if (n > 0 && (read(STDIN_FILENO, &key, 1) <= 0 || key == 'q'))
                        ended = 1;
        }
        return false;
}

static int look(const struct top *t, json_t **now) {
        return cli_ask_json(t->cli, 1, (const char *const[]){"status"}, now);
}

static int run(struct top *t) {
        json_t *before = NULL, *now = NULL;
        double then = env_seconds();
        int exit = look(t, &before);

        for (uint64_t i = 0; exit == 0 && !ended && (t->count == 0 || i < t->count); i++) {
                if (t->terminal && i == 0)
                        draw(before, before, 0);
                (void)fflush(stdout);
                while (wait_for(t, then + t->interval_s) && t->terminal) {
                        draw(now ? now : before, before, now ? t->interval_s : 0);
                        (void)fflush(stdout);
                }
                if (ended)
                        break;
                json_t *next = NULL;
                if ((exit = look(t, &next)) != 0)
                        break;
                if (now) {
                        json_decref(before);
                        before = now;
                }
                now = next;
                double at = env_seconds();
                if (t->terminal)
                        draw(now, before, at - then);
                else
                        print_line(t, now, before, at - then);
                (void)fflush(stdout);
                then = at;
        }
        json_decref(before);
        json_decref(now);
        return ended ? 0 : exit;
}

/* As strtod(3) reads it, so that 1e3 is a count. */
static errint_t parse_number(const char *s, uint64_t *ret) {
        char *end;
        double v = strtod(s, &end);
        if (end == s || *end || !(v >= 1) || !(v <= 1e9))
                return -EINVAL;
        *ret = (uint64_t)v;
        return 0;
}

static int cli_top(struct cli *cli) {
        struct top t = {.cli = cli, .interval_s = (double)arg_number(&cli->args, "--interval") / 1000, .count = arg_number(&cli->args, "--count")};

        terminal_begin(&t);
        int exit = run(&t);
        if (t.terminal)
                screen_leave();
        return exit;
}

const struct cli_command command_top = COMMAND(
        "top", NULL, cli_top, "show live activity",
        .help = "Shows rates, members, and the latency of requests, flushes and replication. Press q to quit. If standard output is "
                "not a terminal, prints one line per interval.",
        .examples = "coterie top\n"
                    "coterie top --count 3 --interval 0.5",
        .options = OPTIONS(OPTION("--interval SECONDS", "time between updates", .fallback = "1", DURATION(100, 3600000, "100ms to 1h")),
                           OPTION("--count N", "exit after N updates", .parse = parse_number, .valid = "1 or more"),
                           OPTION_JSON_LINES));

/* feed_time.c: see feed_time.h. The daemon knows only positions, so this reads its feed from the
 * beginning, which works without a history and for members of control_group. */
#include "feed_time.h"

#include "base/when.h"

struct feed_time_search {
        struct timestamp time;
        char position[POSITION_TEXT];
        bool found;
};

static void take_event(struct feed_time_search *s, const json_t *event) {
        struct when w;

        if (strcmp(cli_text(event, "kind"), "gap") == 0 ||
            when_parse(cli_text(event, "time"), 0, 0, &w) != NULL)
                return;
        s->found = w.sec > s->time.sec || (w.sec == s->time.sec && w.nsec > s->time.nsec);
        if (!s->found)
                (void)g_strlcpy(s->position, cli_text(event, "position"), sizeof(s->position));
}

static void take_lines(struct feed_time_search *s, const struct ctl_result *r) {
        for (const char *p = r->body, *end = p + r->len; p < end && !s->found;) {
                const char *newline = memchr(p, '\n', (size_t)(end - p)) ?: end;
                json_auto_t *event = json_loadb(p, (size_t)(newline - p), 0, NULL);
                take_event(s, event);
                p = newline + 1;
        }
}

int feed_position_at(const struct cli *cli, struct timestamp time, char ret[POSITION_TEXT]) {
        struct feed_time_search s = {.time = time, .position = "0.0"};
        json_auto_t *status = NULL;
        cleanup_fd int fd = -1;
        struct position told = {0};
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);

        if (exit != 0)
                return exit;
        errint_t error = ctl_connect(cli->run_dir, cli->timeout_ms, &fd);
        for (bool first = true; error == 0 && !s.found; first = false) {
                CLEANUP(ctl_result_done) struct ctl_result r = {0};
                error = first ? ctl_ask(fd, 2, (const char *const[]){"watch", "0.0"}, &r)
                              : ctl_next(fd, &r);
                if (error == 0 && r.status != CTL_OK)
                        return cli_fail(cli, (int)r.status, "%s", r.message);
                if (error < 0 || (error = position_parse(r.message, &told)) < 0)
                        break;
                take_lines(&s, &r);
                if (told.seq >= cli_number(status, "stable_sequence"))
                        break;
        }
        if (error < 0)
                return cli_fail_asking(cli, error);
        (void)g_strlcpy(ret, s.position, POSITION_TEXT);
        return 0;
}

/* messages.c: the cluster log at this node: what is said here, and how often anybody may; what the daemon says by itself; reading.
 *
 * A node says RATE_BURST messages at once and RATE_PER_S in the long run: what comes beyond is refused, and one message tells how many
 * were. */
#include "admin/messages.h"

#include "admin/audit.h"
#include "admin/caller.h"
#include "base/env.h"
#include "base/log.h"
#include "base/text.h"
#include "base/utc.h"
#include <glib.h>
#include <inttypes.h>
#include <jansson.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define RATE_BURST    100u
#define RATE_PER_S    10u
#define RATE_UNIT     1000u /* tokens are counted in thousandths */
#define ANSWER_MAX    (4 * MIB)
#define AWAY_MIN_MS   2000u /* not primary for less is not worth a line */
#define SEVERITY_NOTE 5u
#define SEVERITY_WARN 4u

struct messages {
        const struct cluster *cluster;
        struct shared_state *state;
        pthread_mutex_t lock;
        /* protected by lock: */
        uint64_t tokens, filled_ms, refused;
        /* The runner's own (hook_role): */
        bool was_primary;
        uint64_t away_since_ms;               /* 0: primary, or never was */
        uint64_t reason_since_ms, longest_ms; /* of the reasons since then: when the last one came, how long the longest one was it */
        char reason[256], longest[256];
        uint32_t members[REPL_MEMBERS_MAX]; /* of the last primary view */
        size_t n_members;
};

struct messages *messages_new(const struct cluster *cluster, struct shared_state *state) {
        struct messages *m = NEW(struct messages);
        m->cluster = cluster;
        m->state = state;
        (void)pthread_mutex_init(&m->lock, NULL);
        m->tokens = RATE_BURST * RATE_UNIT;
        m->filled_ms = env_monotonic_ms(env_system());
        return m;
}

void messages_free(struct messages *m) {
        if (!m)
                return;
        (void)pthread_mutex_destroy(&m->lock);
        free(m);
}

/* --- saying something */

/* *ret_refused: how many were refused before this one, if it is time to tell. */
static bool take_token(struct messages *m, uint64_t *ret_refused) {
        (void)pthread_mutex_lock(&m->lock);
        uint64_t now = env_monotonic_ms(env_system());
        m->tokens = MIN_OF(m->tokens + (now - m->filled_ms) * RATE_PER_S * RATE_UNIT / 1000u, (uint64_t)RATE_BURST * RATE_UNIT);
        m->filled_ms = now;
        bool may = m->tokens >= RATE_UNIT;
        *ret_refused = 0;
        if (may)
                m->tokens -= RATE_UNIT;
        else
                m->refused++;
        if (may && m->tokens >= RATE_UNIT && m->refused > 0) {
                m->tokens -= RATE_UNIT;
                *ret_refused = m->refused;
                m->refused = 0;
        }
        (void)pthread_mutex_unlock(&m->lock);
        return may;
}

static void submit(struct messages *m, const struct op_caller *caller, uint8_t severity, const char *tag, size_t tag_len, const char *text,
                   size_t text_len, void (*done)(void *ctx, const struct op_result *result), void *ctx) {
        struct op op = {.kind = OP_LOG,
                        .caller = *caller,
                        .log = {.severity = severity, .tag = tag, .tag_len = tag_len, .text = text, .text_len = text_len}};
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        engine_submit(m->cluster->engine, &op, done, ctx, NULL);
}

static void said(void *ctx, const struct op_result *result) {
        (void)ctx;
        if (result->error < 0) /* the node's own log has the line as well */
                log_debug("cluster log: %s", strerror(-result->error));
}

/* The daemon itself: not bounded by the rate, it knows measure. Here and everywhere. */
static void say(struct messages *m, uint8_t severity, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void say(struct messages *m, uint8_t severity, const char *fmt, ...) {
        const struct op_caller self = {.pid = (int32_t)getpid(), .program = "coteried"};
        char line[LIMIT_LOG_TEXT], text[LIMIT_LOG_TEXT];
        size_t len = 0;
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(line, sizeof(line), fmt, ap); /* cut if need be */
        va_end(ap);
        if (clusterlog_make_text(line, strlen(line), text, &len) == -EINVAL)
                return; /* nothing to say; what is too long is cut */
        submit(m, &self, severity, "coteried", strlen("coteried"), text, len, said, NULL);
}

errint_t messages_say(struct messages *m, const struct op_caller *caller, uint8_t severity, const char *tag, const void *p, size_t n,
                      void (*done)(void *ctx, const struct op_result *result), void *ctx) {
        char text[LIMIT_LOG_TEXT], own_tag[LIMIT_LOG_TAG], program[LIMIT_PROGRAM + 1] = "";
        size_t len = 0, tag_len = 0;
        uint64_t refused = 0;

        errint_t r = clusterlog_make_text(p, n, text, &len);
        if (r < 0)
                return r;
        memcpy(program, caller->program, LIMIT_PROGRAM);
        if (tag && strlen(tag) > LIMIT_LOG_TAG)
                return -ENAMETOOLONG;
        clusterlog_make_tag(tag ? tag : program, own_tag, &tag_len);
        if (tag_len == strlen(AUDIT_TAG) && memcmp(own_tag, AUDIT_TAG, tag_len) == 0)
                return -EPERM;
        r = engine_writable(m->cluster->engine);
        if (r < 0)
                return r;
        if (!take_token(m, &refused))
                return -EAGAIN;
        if (refused > 0)
                say(m, SEVERITY_WARN, "messages from this node dropped: %" PRIu64 " (more than %u per second)", refused, RATE_PER_S);
        submit(m, caller, severity, own_tag, tag_len, text, len, done, ctx);
        return 0;
}

/* --- what the daemon says by itself. As the runner, in hook_role. */

static void name_of(struct messages *m, uint32_t node, char *buf, size_t size) {
        if (m->cluster->net->ops->node_name(m->cluster->net, node, buf, size) < 0)
                (void)snprintf(buf, size, "-");
}

static bool has(const uint32_t *list, size_t n, uint32_t node) {
        for (size_t i = 0; i < n; i++)
                if (list[i] == node)
                        return true;
        return false;
}

/* One node speaks for all: the first of those that were members before and are now. */
static void tell_members(struct messages *m, const struct repl_status *s) {
        uint32_t now[REPL_MEMBERS_MAX], self = m->cluster->net->ops->node_id(m->cluster->net), speaker = 0;
        size_t n = 0;
        char name[256];

        for (size_t i = 0; i < s->n_members; i++)
                if (!s->members[i].expelled)
                        now[n++] = s->members[i].node;
        for (size_t i = 0; i < n && speaker == 0; i++)
                if (has(m->members, m->n_members, now[i]))
                        speaker = now[i];
        if (speaker == self) {
                for (size_t i = 0; i < m->n_members; i++) {
                        bool expelled = false;
                        if (has(now, n, m->members[i]))
                                continue;
                        for (size_t j = 0; j < s->n_members; j++)
                                expelled = expelled || s->members[j].node == m->members[i];
                        name_of(m, m->members[i], name, sizeof(name));
                        say(m, SEVERITY_WARN, "node %u (%s) %s", m->members[i], name,
                            expelled ? "was expelled: it did not answer in time" : "left the cluster");
                }
                for (size_t i = 0; i < n; i++) {
                        if (has(m->members, m->n_members, now[i]))
                                continue;
                        name_of(m, now[i], name, sizeof(name));
                        say(m, SEVERITY_NOTE, "node %u (%s) joined the cluster", now[i], name);
                }
        }
        memcpy(m->members, now, n * sizeof(now[0]));
        m->n_members = n;
}

/* Of all reasons on the way back the one that lasted is the one to know. */
static void reason_ends(struct messages *m, uint64_t now) {
        if (now - m->reason_since_ms < m->longest_ms)
                return;
        m->longest_ms = now - m->reason_since_ms;
        memcpy(m->longest, m->reason, sizeof(m->longest));
}

static void not_primary(struct messages *m, const char *reason, uint64_t now) {
        if (m->was_primary && m->away_since_ms == 0) {
                m->away_since_ms = now;
                m->longest_ms = 0;
        } else {
                reason_ends(m, now);
        }
        m->reason_since_ms = now;
        (void)snprintf(m->reason, sizeof(m->reason), "%s", reason);
}

void messages_role(struct messages *m, bool primary, const char *reason) {
        struct engine_status s;
        uint64_t now = env_monotonic_ms(env_system());

        if (!primary) {
                not_primary(m, reason ? reason : "", now);
                return;
        }
        reason_ends(m, now);
        engine_status(m->cluster->engine, &s);
        tell_members(m, &s.repl);
        if (m->away_since_ms && now - m->away_since_ms >= AWAY_MIN_MS)
                say(m, SEVERITY_NOTE, "writable again after %" PRIu64 " s%s%s", (now - m->away_since_ms) / 1000u,
                    m->longest[0] ? "; the reason for being read-only was: " : "", m->longest);
        m->away_since_ms = 0;
        m->was_primary = true;
}

/* --- reading */

struct wanted {
        uint64_t after, most; /* most: the newest of them; 0: all */
        uint8_t severity;     /* and worse */
        int64_t since;
};

static bool wants(const struct wanted *w, const struct clusterlog_entry *e) {
        return e->severity <= w->severity && e->last.sec >= w->since;
}

/* Entries in the encoded form, copied while the state's lock is held: names and JSON are made afterwards. */
static void collect(struct messages *m, const struct wanted *w, struct enc *e, size_t *ret_n, uint64_t *ret_last) {
        const struct state *state = shared_state_read(m->state);
        const struct clusterlog *log = tree_log(state->tree);
        size_t end = clusterlog_count(log), from = clusterlog_after(log, w->after), at = end, n = 0;
        uint64_t bytes = 0;

        *ret_last = end > 0 ? MAX_OF(clusterlog_at(log, end - 1)->seq, w->after) : w->after;
        while (at > from && (w->most == 0 || n < w->most)) {
                const struct clusterlog_entry *x = clusterlog_at(log, at - 1);
                bytes += wants(w, x) ? x->text_len + 400 : 0;
                if (bytes > ANSWER_MAX)
                        break;
                n += wants(w, x);
                at--;
        }
        for (n = 0; at < end; at++) {
                if (!wants(w, clusterlog_at(log, at)))
                        continue;
                (void)clusterlog_entry_encode(clusterlog_at(log, at), e); /* fits */
                n++;
        }
        shared_state_done_read(m->state);
        *ret_n = n;
}

static json_t *entry_object(struct messages *m, const struct clusterlog_entry *e) {
        json_t *o = json_object();
        char name[256], when[UTC_TEXT];

        (void)json_object_set_new(o, "sequence", json_integer((json_int_t)e->seq));
        (void)json_object_set_new(o, "time", json_string(utc_text_ms(e->last.sec, e->last.nsec, when)));
        (void)json_object_set_new(o, "first", json_string(utc_text_ms(e->first.sec, e->first.nsec, when)));
        (void)json_object_set_new(o, "count", json_integer((json_int_t)e->count));
        (void)json_object_set_new(o, "node", json_integer(e->node));
        name_of(m, e->node, name, sizeof(name));
        (void)json_object_set_new(o, "name", json_string(name));
        (void)json_object_set_new(o, "uid", json_integer(e->uid));
        if (e->login.known)
                (void)json_object_set_new(o, "login_uid", json_integer(e->login.uid));
        (void)json_object_set_new(o, "pid", json_integer(e->pid));
        (void)json_object_set_new(o, "severity", json_string(clusterlog_severity_text(e->severity)));
        (void)json_object_set_new(o, "tag", json_stringn(e->tag, e->tag_len));
        (void)json_object_set_new(o, "text", json_stringn(e->text, e->text_len)); /* UTF-8, always */
        return o;
}

static bool number(const char *text, uint64_t *ret) {
        return g_ascii_string_to_unsigned(text, 10, 0, UINT64_MAX, ret, NULL);
}

static void read_command(struct messages *m, struct ctl_call *c) {
        struct wanted w = {0};
        uint64_t since = 0, last = 0;
        CLEANUP(enc_done) struct enc e = {0};
        struct clusterlog_entry x;
        struct dec dec;
        size_t n = 0;

        if (ctl_call_count(c) != 5 || !number(ctl_call_word(c, 1), &w.after) || !number(ctl_call_word(c, 2), &w.most) ||
            clusterlog_severity(ctl_call_word(c, 3), &w.severity) < 0 || !number(ctl_call_word(c, 4), &since) || since > INT64_MAX) {
                ctl_call_fail(c, CTL_USAGE, "usage: log read AFTER COUNT SEVERITY SINCE");
                return;
        }
        w.since = since > 0 ? (int64_t)since : INT64_MIN;
        enc_init(&e, CLUSTERLOG_ENCODED_MAX);
        collect(m, &w, &e, &n, &last);
        dec_init(&dec, e.data, e.len);
        json_t *root = json_object(), *list = json_array();
        for (size_t i = 0; i < n && clusterlog_entry_decode(&dec, &x) == 0; i++)
                (void)json_array_append_new(list, entry_object(m, &x));
        (void)json_object_set_new(root, "entries", list);
        (void)json_object_set_new(root, "last", json_integer((json_int_t)last));
        cleanup_free char *body = json_dumps(root, JSON_COMPACT);
        json_decref(root);
        ctl_call_reply(c, CTL_OK, "", body, strlen(body));
}

errint_t messages_text(struct messages *m, struct enc *out) {
        const struct wanted all = {.severity = 7, .since = INT64_MIN};
        CLEANUP(enc_done) struct enc e;
        struct clusterlog_entry x;
        uint64_t last;
        struct dec dec;
        size_t n = 0;

        enc_init(&e, CLUSTERLOG_ENCODED_MAX);
        collect(m, &all, &e, &n, &last);
        dec_init(&dec, e.data, e.len);
        for (size_t i = 0; i < n && clusterlog_entry_decode(&dec, &x) == 0; i++) {
                char when[UTC_TEXT], name[256], line[512];
                (void)utc_text_ms(x.last.sec, x.last.nsec, when);
                name_of(m, x.node, name, sizeof(name));
                int len = snprintf(line, sizeof(line), "%s %s %s %.*s: ", when, name, clusterlog_severity_text(x.severity), (int)x.tag_len,
                                   x.tag);
                enc_raw(out, line, (size_t)len);
                enc_raw(out, x.text, x.text_len);
                len = x.count > 1 ? snprintf(line, sizeof(line), " (%" PRIu64 " times)\n", x.count) : snprintf(line, sizeof(line), "\n");
                enc_raw(out, line, (size_t)len);
        }
        return out->err;
}

/* --- the command */

static void said_so(void *ctx, const struct op_result *result) {
        struct ctl_call *c = ctx;
        if (result->error < 0)
                ctl_call_fail(c, result->error == -EROFS ? CTL_NO_QUORUM : CTL_FAILED, "%s", strerror(-result->error));
        else
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

static void append_command(struct messages *m, struct ctl_call *c) {
        struct op_caller caller = caller_of(c);
        uint8_t severity;

        if (ctl_call_count(c) != 4 || clusterlog_severity(ctl_call_word(c, 1), &severity) < 0) {
                ctl_call_fail(c, CTL_USAGE,
                              "usage: log append SEVERITY TAG TEXT; severities: emerg, alert, crit, err, warning, notice, info, debug");
                return;
        }
        const char *tag = ctl_call_word(c, 2), *text = ctl_call_word(c, 3);
        errint_t r = messages_say(m, &caller, severity, tag[0] ? tag : NULL, text, strlen(text), said_so, c);
        if (r == -EINVAL)
                ctl_call_fail(c, CTL_USAGE, "the message is empty");
        else if (r == -E2BIG)
                ctl_call_fail(c, CTL_USAGE, "the message is longer than %u bytes", LIMIT_LOG_TEXT);
        else if (r == -ENAMETOOLONG)
                ctl_call_fail(c, CTL_USAGE, "the tag is longer than %u bytes", LIMIT_LOG_TAG);
        else if (r == -EPERM)
                ctl_call_fail(c, CTL_USAGE, "the tag " AUDIT_TAG " is reserved for the daemon; choose another");
        else if (r == -EAGAIN)
                ctl_call_fail(c, CTL_FAILED, "too many messages: the limit per node is a burst of %u, then %u per second", RATE_BURST,
                              RATE_PER_S);
        else if (r < 0)
                cluster_fail_call(m->cluster, c, r, "");
}

void messages_command(struct messages *m, struct ctl_call *c) {
        const char *what = ctl_call_word(c, 0);

        if (strcmp(what, "read") == 0)
                read_command(m, c);
        else if (strcmp(what, "append") == 0)
                append_command(m, c);
        else
                ctl_call_fail(c, CTL_USAGE, "usage: log append SEVERITY TAG TEXT | read AFTER COUNT SEVERITY SINCE");
}

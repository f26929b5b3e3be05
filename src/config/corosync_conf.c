/* corosync_conf.c: see corosync_conf.h. The format is corosync.conf(5)'s: sections `name {` ... `}`, lines `key: value`, comments with #.
 */
#include "config/corosync_conf.h"

#include "base/text.h"
#include <ctype.h>
#include <glib.h>
#include <stdio.h>
#include <string.h>

#define DEPTH_MAX 8u

struct scan {
        struct conf *conf;
        struct conf_span path[DEPTH_MAX]; /* names of the sections we are in */
        size_t depth;
        struct conf_node node;
        bool has_id;
        char *reason;
        size_t reason_size;
        void (*each)(void *ctx, const char *section, const char *key, const char *value); /* or NULL */
        void *each_ctx;
        bool tells_ends;
};

static struct conf_span trim(const char *text, struct conf_span s) {
        while (s.len > 0 && isspace((unsigned char)text[s.at]))
                s.at++, s.len--;
        while (s.len > 0 && isspace((unsigned char)text[s.at + s.len - 1]))
                s.len--;
        return s;
}

bool conf_span_is(const struct conf *c, struct conf_span s, const char *text) {
        return s.len == strlen(text) && memcmp(c->text + s.at, text, s.len) == 0;
}

char *conf_span_text(const struct conf *c, struct conf_span s) {
        return g_strndup(c->text + s.at, s.len);
}

bool conf_is_debian_example(const struct conf *c) {
        return conf_span_is(c, c->cluster_name, "debian") && c->n == 1 && conf_span_is(c, c->nodes[0].address[0], "127.0.0.1");
}

bool conf_name_is_plain(const char *name) {
        return name[0] && strlen(name) < 256 && !name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_")];
}

static bool is_in(const struct scan *s, size_t depth, const char *a, const char *b) {
        return s->depth == depth && conf_span_is(s->conf, s->path[0], a) && (depth < 2 || conf_span_is(s->conf, s->path[1], b));
}

static errint_t refuse(struct scan *s, const char *why, struct conf_span where) {
        const char *text = s->conf->text;
        char shown[81];
        size_t line = 1, len = 0;

        for (size_t i = 0; i < where.at; i++)
                line += text[i] == '\n';
        where = trim(text, where);
        (void)text_escape(text + where.at, where.len, shown, sizeof(shown) - 1, &len); /* what fits */
        (void)snprintf(s->reason, s->reason_size, "line %zu: %s%s%.*s", line, why, len > 0 ? ": " : "", (int)len, shown);
        return -EINVAL;
}

static errint_t number_of(struct scan *s, struct conf_span value, uint64_t *ret) {
        char text[24], *end;

        if (value.len == 0 || value.len >= sizeof(text))
                return refuse(s, "not a number", value);
        memcpy(text, s->conf->text + value.at, value.len);
        text[value.len] = '\0';
        *ret = strtoull(text, &end, 10);
        return *end ? refuse(s, "not a number", value) : 0;
}

static errint_t open_section(struct scan *s, struct conf_span name, struct conf_span line) {
        if (s->depth == DEPTH_MAX)
                return refuse(s, "sections are nested too deeply", line);
        s->path[s->depth++] = name;
        if (is_in(s, 1, "totem", NULL))
                s->conf->totem_line = line;
        if (is_in(s, 2, "nodelist", "node")) {
                s->node = (struct conf_node){.block = line, .votes = 1};
                s->has_id = false;
        }
        return 0;
}

static void tell(const struct scan *s, struct conf_span key, struct conf_span value);

static errint_t close_section(struct scan *s, struct conf_span line) {
        struct conf *c = s->conf;

        if (s->depth == 0)
                return refuse(s, "unmatched closing brace", line);
        if (!s->each && is_in(s, 2, "nodelist", "node")) {
                if (!s->has_id)
                        return refuse(s, "a node without nodeid", s->node.block);
                if (c->n == CONF_NODES_MAX)
                        return refuse(s, "too many nodes", line);
                for (size_t i = 0; i < c->n; i++)
                        if (c->nodes[i].id == s->node.id)
                                return refuse(s, "two nodes have the same id", s->node.id_line);
                s->node.block.len = line.at + line.len - s->node.block.at;
                c->nodes[c->n++] = s->node;
        }
        if (s->tells_ends)
                tell(s, (struct conf_span){0, 0}, (struct conf_span){0, 0});
        s->depth--;
        return 0;
}

static void tell(const struct scan *s, struct conf_span key, struct conf_span value) {
        const char *text = s->conf->text;
        char section[256] = "";

        for (size_t i = 0, n = 0; i < s->depth && n < sizeof(section); i++)
                n += (size_t)snprintf(section + n, sizeof(section) - n, "%s%.*s", i ? "." : "", (int)s->path[i].len, text + s->path[i].at);
        cleanup_free char *k = strndup(text + key.at, key.len), *v = strndup(text + value.at, value.len);
        POST(k != NULL && v != NULL);
        s->each(s->each_ctx, section, value.at > 0 ? k : NULL, v); /* a value follows a colon */
}

static errint_t key_value(struct scan *s, struct conf_span key, struct conf_span value, struct conf_span line) {
        struct conf *c = s->conf;
        uint64_t v = 0;

        if (s->each) {
                tell(s, key, value);
                return 0;
        }
        if (is_in(s, 1, "totem", NULL) && conf_span_is(c, key, "cluster_name"))
                c->cluster_name = value;
        if (is_in(s, 1, "totem", NULL) && conf_span_is(c, key, "config_version")) {
                c->version_value = value;
                return number_of(s, value, &c->version);
        }
        if (is_in(s, 2, "nodelist", "node") && conf_span_is(c, key, "name"))
                s->node.name = value;
        for (unsigned link = 0; link < CONF_LINKS_MAX && is_in(s, 2, "nodelist", "node"); link++) {
                char name[24];
                (void)snprintf(name, sizeof(name), "ring%u_addr", link);
                if (conf_span_is(c, key, name))
                        s->node.address[link] = value;
        }
        if (is_in(s, 2, "nodelist", "node") && conf_span_is(c, key, "quorum_votes")) {
                if (number_of(s, value, &v) < 0 || v > UINT32_MAX)
                        return refuse(s, "bad quorum_votes", line);
                s->node.votes = (uint32_t)v;
                s->node.votes_line = line;
        }
        if (is_in(s, 2, "nodelist", "node") && conf_span_is(c, key, "nodeid")) {
                errint_t e = number_of(s, value, &v);
                if (e < 0 || v == 0 || v > UINT32_MAX)
                        return refuse(s, "bad nodeid", line);
                s->node.id = (uint32_t)v;
                s->node.id_line = line;
                s->has_id = true;
        }
        return 0;
}

static errint_t scan_line(struct scan *s, struct conf_span line) {
        const char *text = s->conf->text;
        struct conf_span body = trim(text, line);

        if (body.len == 0 || text[body.at] == '#')
                return 0;
        if (text[body.at + body.len - 1] == '{')
                return open_section(s, trim(text, (struct conf_span){body.at, body.len - 1}), line);
        if (body.len == 1 && text[body.at] == '}')
                return close_section(s, line);
        const char *colon = memchr(text + body.at, ':', body.len);
        if (!colon)
                return refuse(s, "neither a section nor a key", body);
        size_t at = (size_t)(colon - text);
        return key_value(s, trim(text, (struct conf_span){body.at, at - body.at}),
                         trim(text, (struct conf_span){at + 1, body.at + body.len - at - 1}), line);
}

static errint_t scan_all(struct scan *s) {
        const char *text = s->conf->text;
        size_t len = s->conf->len;

        for (size_t at = 0; at < len;) {
                const char *end = memchr(text + at, '\n', len - at);
                struct conf_span line = {at, end ? (size_t)(end - text) + 1 - at : len - at};
                errint_t e = scan_line(s, line);
                if (e < 0)
                        return e;
                at += line.len;
        }
        return 0;
}

errint_t conf_parse(const char *text, size_t len, struct conf *ret, char *ret_reason, size_t reason_size) {
        struct conf c = {.text = text, .len = len};
        struct scan s = {.conf = &c, .reason = ret_reason, .reason_size = reason_size};

        if (len >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0)
                return refuse(&s, "corosync cannot read the byte order mark; save the file without it", (struct conf_span){0, 0});
        const char *zero = len > 0 ? memchr(text, '\0', len) : NULL;
        if (zero)
                return refuse(&s, "the file contains a NUL byte; save it as UTF-8", (struct conf_span){(size_t)(zero - text), 0});
        if (len > 0 && memchr(text, '\r', len) && !memchr(text, '\n', len))
                return refuse(&s, "the lines end with CR; save the file with Unix line endings", (struct conf_span){0, 0});
        errint_t e = scan_all(&s);
        if (e < 0)
                return e;
        if (s.depth > 0)
                return refuse(&s, "a section is not closed", s.path[s.depth - 1]);
        if (c.n == 0 || c.totem_line.len == 0) {
                (void)snprintf(ret_reason, reason_size, "%s", c.n == 0 ? "no nodes in a nodelist section" : "no totem section");
                return -EINVAL;
        }
        *ret = c;
        return 0;
}

void conf_each(const struct conf *c, void (*fn)(void *ctx, const char *section, const char *key, const char *value), void *ctx) {
        struct conf again = {.text = c->text, .len = c->len};
        struct scan s = {.conf = &again, .each = fn, .each_ctx = ctx};

        (void)scan_all(&s); /* it was sound before; the numbers of nodes are not looked at this time */
}

void conf_walk(const struct conf *c, void (*fn)(void *ctx, const char *section, const char *key, const char *value), void *ctx) {
        struct conf again = {.text = c->text, .len = c->len};
        struct scan s = {.conf = &again, .each = fn, .each_ctx = ctx, .tells_ends = true};

        (void)scan_all(&s); /* as above */
}

const struct conf_node *conf_node_by(const struct conf *c, const char *node) {
        char *end;
        unsigned long id = strtoul(node, &end, 10);

        for (size_t i = 0; i < c->n; i++)
                if ((*end == '\0' && c->nodes[i].id == id) || (c->nodes[i].name.len && conf_span_is(c, c->nodes[i].name, node)))
                        return &c->nodes[i];
        return NULL;
}

/* The text with `old` replaced. */
static char *spliced(const struct conf *c, struct conf_span old, const char *with) {
        size_t n = strlen(with);
        char *out = xmalloc(c->len - old.len + n + 1);

        memcpy(out, c->text, old.at);
        memcpy(out + old.at, with, n);
        memcpy(out + old.at + n, c->text + old.at + old.len, c->len - old.at - old.len);
        out[c->len - old.len + n] = '\0';
        return out;
}

char *conf_with_version(const struct conf *c, uint64_t version) {
        char line[64];

        if (c->version_value.len > 0) {
                (void)snprintf(line, sizeof(line), "%llu", (unsigned long long)version);
                return spliced(c, c->version_value, line);
        }
        (void)snprintf(line, sizeof(line), "    config_version: %llu\n", (unsigned long long)version);
        return spliced(c, (struct conf_span){c->totem_line.at + c->totem_line.len, 0}, line);
}

char *conf_without(const struct conf *c, const struct conf_node *node) {
        return spliced(c, node->block, "");
}

char *conf_renamed(const struct conf *c, const struct conf_node *node, const char *name) {
        char line[320];

        if (node->name.len > 0)
                return spliced(c, node->name, name);
        (void)snprintf(line, sizeof(line), "        name: %s\n", name);
        return spliced(c, (struct conf_span){node->id_line.at + node->id_line.len, 0}, line);
}

char *conf_with_node(const struct conf *c, uint32_t id, const char *name, const char *const addresses[CONF_LINKS_MAX]) {
        const struct conf_node *last = &c->nodes[c->n - 1];
        g_autoptr(GString) block = g_string_new(NULL);

        g_string_append_printf(block, "    node {\n        nodeid: %u\n        name: %s\n        quorum_votes: 0\n", id, name);
        for (unsigned link = 0; link < CONF_LINKS_MAX; link++)
                if (addresses[link])
                        g_string_append_printf(block, "        ring%u_addr: %s\n", link, addresses[link]);
        g_string_append(block, "    }\n");
        return spliced(c, (struct conf_span){last->block.at + last->block.len, 0}, block->str);
}

char *conf_with_vote(const struct conf *c, const struct conf_node *node) {
        return spliced(c, node->votes_line, "");
}

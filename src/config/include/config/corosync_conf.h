/* corosync_conf.h: reading and editing the text of a corosync.conf. Knows what Coterie's commands need and leaves every other line as it
 * is. Pure. */
#pragma once

#include "base/base.h"

#define CONF_TEXT_MAX  (1024u * 1024u)
#define CONF_NODES_MAX 128u
#define CONF_LINKS_MAX 8u

struct conf_span { /* bytes of the text */
        size_t at, len;
};
struct conf_node {
        uint32_t id;
        struct conf_span block; /* from `node {` to `}`, whole lines */
        struct conf_span name;  /* the value; len 0: has none */
        struct conf_span id_line;
        uint32_t votes;
        struct conf_span votes_line;              /* len 0: has none */
        struct conf_span address[CONF_LINKS_MAX]; /* by link; len 0: has none */
};
struct conf {
        const char *text; /* the caller's */
        size_t len;
        uint64_t version; /* totem.config_version; 0: none */
        struct conf_span version_value, totem_line, cluster_name;
        struct conf_node nodes[CONF_NODES_MAX];
        size_t n;
};

/* ret_reason: why it cannot be used, in words. */
errint_t conf_parse(const char *text, size_t len, struct conf *ret, char *ret_reason, size_t reason_size);
/* Every `key: value` of a file that conf_parse took, in order; section as in "quorum.device". */
void conf_each(const struct conf *c, void (*fn)(void *ctx, const char *section, const char *key, const char *value), void *ctx);
/* The same, and a call with key NULL at the end of each section. */
void conf_walk(const struct conf *c, void (*fn)(void *ctx, const char *section, const char *key, const char *value), void *ctx);
const struct conf_node *conf_node_by(const struct conf *c, const char *node); /* an id or a name; NULL: not there */
bool conf_span_is(const struct conf *c, struct conf_span s, const char *text);
char *conf_span_text(const struct conf *c, struct conf_span s); /* to be freed by the caller */
/* The example that Debian's package installs and starts: a cluster of one node, on the loopback address. */
bool conf_is_debian_example(const struct conf *c);

/* New texts, to be freed by the caller: with another version, without a node, with another name of a node. */
char *conf_with_version(const struct conf *c, uint64_t version);
char *conf_without(const struct conf *c, const struct conf_node *node);
char *conf_renamed(const struct conf *c, const struct conf_node *node, const char *name);
/* With one more node, which has no vote; addresses: by link, NULL where it has none. And with a node's default vote. */
char *conf_with_node(const struct conf *c, uint32_t id, const char *name, const char *const addresses[CONF_LINKS_MAX]);
char *conf_with_vote(const struct conf *c, const struct conf_node *node);

/* Letters, digits, dots, dashes and underscores: such a name of a node or cluster cannot break the file. */
bool conf_name_is_plain(const char *name);

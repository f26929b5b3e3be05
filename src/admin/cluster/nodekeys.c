/* nodekeys.c: what nodes say of themselves (core/nodestatus.h), at this node: its own set, which is kept here and told to the others, and
 * the others', as the machine has them. In memory only: nothing of it reaches the store. */
#include "admin/nodekeys.h"

#include "base/log.h"
#include "base/text.h"
#include "base/utc.h"
#include "core/nodestatus.h"
#include "own_name.h"
#include <glib.h>
#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

struct nodekeys {
        struct engine *engine;
        struct net *net;
        pthread_mutex_t lock; /* before the engine's */
        struct enc own;       /* protected by lock */
        const char *db;       /* NULL: nothing is remembered */
        struct fs_member recalled;     /* this node until corosync answers; node 0: unknown */
        struct fs_member shown, saved; /* the main thread's */
        bool save_failed;
};

struct nodekeys *nodekeys_new(struct engine *engine, struct net *net) {
        struct nodekeys *k = NEW(struct nodekeys);
        k->engine = engine;
        k->net = net;
        (void)pthread_mutex_init(&k->lock, NULL);
        enc_init(&k->own, NODESTATUS_MAX);
        return k;
}

void nodekeys_free(struct nodekeys *k) {
        if (!k)
                return;
        enc_done(&k->own);
        (void)pthread_mutex_destroy(&k->lock);
        free(k);
}

uint32_t nodekeys_self(struct nodekeys *k) {
        return k->net->ops->node_id(k->net);
}

errint_t nodekeys_set(struct nodekeys *k, const char *key, const void *value, size_t n) {
        struct enc next;
        struct timestamp now;

        env_system()->realtime(NULL, &now.sec, &now.nsec);
        enc_init(&next, 2 * NODESTATUS_MAX);
        (void)pthread_mutex_lock(&k->lock);
        errint_t r = nodestatus_set(k->own.data, k->own.len, key, value, n, now, &next);
        if (r == 0) {
                struct enc old = k->own;
                k->own = next;
                next = old;
                engine_set_node_status(k->engine, k->own.data, k->own.len); /* in the order of changes: under lock */
        }
        (void)pthread_mutex_unlock(&k->lock);
        enc_done(&next);
        return r;
}

char *nodekeys_value(struct nodekeys *k, uint32_t node, const char *key) {
        CLEANUP(enc_done) struct enc keys;
        struct nodestatus_item item;

        enc_init(&keys, NODESTATUS_MAX);
        if (nodekeys_get(k, node, &keys) < 0 ||
            !nodestatus_find(keys.data, keys.len, key, &item))
                return g_strdup("");
        return g_strndup((const char *)item.value, item.len);
}

errint_t nodekeys_get(struct nodekeys *k, uint32_t node, struct enc *e) {
        if (node != (nodekeys_self(k) ?: k->recalled.node))
                return engine_node_status(k->engine, node, e);
        (void)pthread_mutex_lock(&k->lock);
        enc_raw(e, k->own.data, k->own.len);
        (void)pthread_mutex_unlock(&k->lock);
        return e->err;
}

void nodekeys_save(struct nodekeys *k, struct enc *e) {
        (void)pthread_mutex_lock(&k->lock);
        enc_bytes(e, k->own.data, k->own.len);
        (void)pthread_mutex_unlock(&k->lock);
}

void nodekeys_load(struct nodekeys *k, struct dec *d) {
        uint64_t generation;
        size_t len = 0;
        const uint8_t *set = dec_bytes(d, NODESTATUS_MAX, &len);

        if (d->err || nodestatus_check(set, len, &generation) < 0)
                dec_fail(d);
        else
                enc_raw(&k->own, set, len); /* published with the next nodekeys_set */
}

static void member_name(struct nodekeys *k, struct fs_member *m) {
        char name[256] = "";

        (void)k->net->ops->node_name(k->net, m->node, name, sizeof(name)); /* unknown: the number */
        member_set_name(m, name);
}

/* Two nodes with one name go by their numbers. */
static void tell_apart(struct fs_member *list, size_t n) {
        for (size_t i = 0; i < n; i++) {
                bool twice = false;
                for (size_t j = 0; j < n; j++)
                        twice = twice || (j != i && strcmp(list[i].name, list[j].name) == 0);
                if (!twice)
                        continue;
                for (size_t j = n; j-- > i;)
                        if (j == i || strcmp(list[i].name, list[j].name) == 0)
                                (void)snprintf(list[j].name, sizeof(list[j].name), "%u", list[j].node);
        }
}

size_t nodekeys_members(struct nodekeys *k, struct fs_member list[FS_MEMBERS_MAX]) {
        struct engine_status s;
        uint32_t self = k->net->ops->node_id(k->net);
        size_t n = 0;

        if (self == 0) {
                list[0] = k->recalled;
                return k->recalled.node != 0;
        }
        engine_status(k->engine, &s);
        list[n++] = (struct fs_member){.node = self, .self = true};
        for (size_t i = 0; i < s.repl.n_members && n < FS_MEMBERS_MAX; i++)
                if (s.repl.members[i].node != self && !s.repl.members[i].expelled)
                        list[n++] = (struct fs_member){.node = s.repl.members[i].node};
        for (size_t i = 0; i < n; i++)
                member_name(k, &list[i]);
        tell_apart(list, n);
        return n;
}

void nodekeys_recall(struct nodekeys *k, const char *db, const char *corosync_conf) {
        k->db = db;
        k->saved = own_name_load(db);
        k->shown = k->recalled = own_name_predict(corosync_conf, k->saved);
}

bool nodekeys_follow_name(struct nodekeys *k) {
        struct fs_member list[FS_MEMBERS_MAX];

        if (!k->db || nodekeys_self(k) == 0 || nodekeys_members(k, list) == 0)
                return false;
        bool renamed = strcmp(list[0].name, k->shown.name) != 0;
        k->shown = list[0];
        if (list[0].node == k->saved.node && strcmp(list[0].name, k->saved.name) == 0)
                return renamed;
        errint_t error = own_name_save(k->db, &list[0]);
        if (error == 0)
                k->saved = list[0];
        else if (!k->save_failed)
                log_warning("cannot record this node's name beside the database: %s", strerror(-error));
        k->save_failed = error < 0;
        return renamed;
}

/* --- the command */

static void set_command(struct nodekeys *k, struct ctl_call *c, bool remove) {
        const char *key = ctl_call_word(c, 1), *value = remove ? NULL : ctl_call_word(c, 2);
        errint_t r = nodekeys_set(k, key, value, value ? strlen(value) : 0);
        char quoted[96];

        (void)log_quote(key, strlen(key), quoted, sizeof(quoted));
        if (r == -EINVAL)
                ctl_call_fail(c, CTL_USAGE, "invalid key %s: use up to %u letters, digits, '.', '_' and '-', and do not start with '.'", quoted,
                              NODESTATUS_KEY_MAX);
        else if (r == -EFBIG)
                ctl_call_fail(c, CTL_USAGE, "the value is longer than %u bytes", NODESTATUS_VALUE_MAX);
        else if (r == -ENOSPC)
                ctl_call_fail(c, CTL_FAILED, "limit reached: a node can have %u keys and %u bytes in total", NODESTATUS_KEYS, NODESTATUS_MAX);
        else if (r == -ENOENT)
                ctl_call_fail(c, CTL_FAILED, "no such key: %s", quoted);
        else if (r < 0)
                ctl_call_fail(c, CTL_FAILED, "%s", strerror(-r));
        else
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

static json_t *item_object(const struct nodestatus_item *x) {
        char when[UTC_TEXT], text[4 * NODESTATUS_VALUE_MAX];
        size_t len = 0;
        json_t *o = json_object();

        (void)json_object_set_new(o, "key", json_stringn(x->key, x->key_len));
        json_t *value = json_stringn((const char *)x->value, x->len); /* NULL: no UTF-8 */
        if (!value) {
                (void)text_escape(x->value, x->len, text, sizeof(text), &len); /* fits */
                value = json_stringn(text, len);
        }
        (void)json_object_set_new(o, "value", value);
        (void)json_object_set_new(o, "time", json_string(utc_text(x->time.sec, when)));
        return o;
}

static json_t *member_object(struct nodekeys *k, const struct fs_member *m, const char *key) {
        CLEANUP(enc_done) struct enc e;
        struct nodestatus_item x;
        json_t *o = json_object(), *keys = json_array();

        enc_init(&e, NODESTATUS_MAX);
        if (nodekeys_get(k, m->node, &e) == 0) {
                struct dec dec = nodestatus_begin(e.data, e.len);
                while (nodestatus_next(&dec, &x))
                        if (!key || (strlen(key) == x.key_len && memcmp(key, x.key, x.key_len) == 0))
                                (void)json_array_append_new(keys, item_object(&x));
        }
        (void)json_object_set_new(o, "node", json_integer(m->node));
        (void)json_object_set_new(o, "name", json_string(m->name));
        (void)json_object_set_new(o, "self", json_boolean(m->self));
        (void)json_object_set_new(o, "keys", keys);
        return o;
}

/* node get [NODE [KEY]]: NODE "" or none: all; "self": this one. */
static void get_command(struct nodekeys *k, struct ctl_call *c) {
        struct fs_member list[FS_MEMBERS_MAX];
        const char *node = ctl_call_count(c) > 1 ? ctl_call_word(c, 1) : "", *key = ctl_call_count(c) > 2 ? ctl_call_word(c, 2) : NULL;
        size_t n = nodekeys_members(k, list);
        json_t *root = json_array();

        for (size_t i = 0; i < n; i++) {
                char number[16];
                (void)snprintf(number, sizeof(number), "%u", list[i].node);
                if (!node[0] || strcmp(node, list[i].name) == 0 || strcmp(node, number) == 0 || (list[i].self && strcmp(node, "self") == 0))
                        (void)json_array_append_new(root, member_object(k, &list[i], key));
        }
        if (node[0] && json_array_size(root) == 0) {
                char quoted[96];
                ctl_call_fail(c, CTL_FAILED, "unknown member %s; `coterie members` lists them",
                              log_quote(node, strlen(node), quoted, sizeof(quoted)));
        } else {
                cleanup_free char *body = json_dumps(root, JSON_INDENT(2));
                ctl_call_reply(c, CTL_OK, "", body, strlen(body));
        }
        json_decref(root);
}

void nodekeys_command(struct nodekeys *k, struct ctl_call *c) {
        const char *what = ctl_call_word(c, 0);

        if (strcmp(what, "set") == 0 && ctl_call_count(c) == 3)
                set_command(k, c, false);
        else if (strcmp(what, "unset") == 0 && ctl_call_count(c) == 2)
                set_command(k, c, true);
        else if (strcmp(what, "get") == 0)
                get_command(k, c);
        else
                ctl_call_fail(c, CTL_USAGE, "usage: node set KEY VALUE | unset KEY | get [NODE [KEY]]");
}

/* service.c: see service.h. */
#include "service.h"

#include "json.h"
#include "stored.h"

#include <nettle/memops.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>

/* A node that gets a tree keeps it, so the answer holds for the rest of a request. */
static bool lacks_tree(const struct service *s) {
        return s->cluster->engine && !engine_has_tree(s->cluster->engine);
}

errint_t service_versions(struct service *s, struct enc *out) {
        if (lacks_tree(s))
                return -EIO;
        json_number(out, "{\n\"starttime\": ", s->start_time);
        json_number(out, ",\n\"clinfo\": ", members_version(s->members, s->has_quorum(s->ctx)));
        json_raw(out, ",\n\"vmlist\": ");
        (void)shared_state_read(s->state); /* only the lock is needed, here and below */
        enc_decimal(out, guests_version(s->guests));
        json_raw(out, ",\n");
        counters_json(s->counters, out);
        shared_state_done_read(s->state);
        json_raw(out, "\"kvstore\": ");
        status_versions_json(s->status, out);
        json_raw(out, "\n}\n");
        return 0;
}

void service_members(struct service *s, struct enc *out) {
        members_json(s->members, s->has_quorum(s->ctx), out);
}

errint_t service_guests(struct service *s, struct enc *out) {
        if (lacks_tree(s))
                return -EIO;
        (void)shared_state_read(s->state);
        guests_json(s->guests, out);
        shared_state_done_read(s->state);
        return 0;
}

static errint_t get_properties(struct service *s, const struct property_query *query,
                               struct enc *out) {
        if (lacks_tree(s))
                return -EIO;
        (void)shared_state_read(s->state);
        errint_t r = guests_properties(s->guests, query, out);
        shared_state_done_read(s->state);
        return r;
}

static errint_t get_file(struct service *s, bool is_root, const char *path, struct enc *out) {
        struct attr a;

        if (!is_root && stored_is_private(path))
                return -EPERM;
        if (lacks_tree(s))
                return -EIO;
        const struct tree *t = shared_state_read(s->state)->tree;
        /* Another rule may have made it private. */
        bool denied = !is_root && stored_find(t, path, &a) && !(a.mode & S_IRGRP);
        errint_t r = denied ? -EPERM : stored_read(t, path, out);
        shared_state_done_read(s->state);
        return r;
}

static errint_t verify_token(struct service *s, const char *token) {
        CLEANUP(enc_done) struct enc file;
        size_t len = strlen(token);
        bool found = false;

        enc_init(&file, LIMIT_FILE_SIZE_MAX);
        errint_t r = get_file(s, true, TREE_TOKENS, &file);
        for (size_t at = 0; r == 0 && at < file.len;) {
                const uint8_t *line = file.data + at, *end = memchr(line, '\n', file.len - at);
                size_t n = end ? (size_t)(end - line) : file.len - at;
                found |= n == len && memeql_sec(line, token, len); /* in constant time */
                at += n + 1;
        }
        return found ? 0 : r == -EIO ? r : -ENOENT;
}

static errint_t set_status(struct service *s, const struct pve_request *q) {
        struct status_value v = {
                .key = q->status.key, .data = q->status.value, .len = q->status.len};
        errint_t r = status_set(s->status, s->self, &v);

        peers_flush(s->peers);
        return r;
}

static void write_log(struct service *s, uint32_t pid, const struct pve_request *q) {
        if (q->log.priority > LOG_DEBUG)
                return; /* dropped without an error, as pmxcfs does */
        logbook_write(s->logbook, &(struct log_entry){.time = (uint32_t)time(NULL),
                                                      .pid = pid,
                                                      .priority = q->log.priority,
                                                      .user = q->log.user,
                                                      .tag = q->log.tag,
                                                      .text = q->log.text});
        peers_flush(s->peers);
}

void service_warn(struct service *s, const char *text) {
        logbook_write_own(s->logbook, LOG_WARNING, "coterie", text);
        peers_flush(s->peers);
}

static errint_t dispatch(struct service *s, struct service_client client,
                         const struct pve_request *q, struct enc *out) {
        switch (q->id) {
        case REQUEST_VERSIONS:
                return service_versions(s, out);
        case REQUEST_MEMBERS:
                service_members(s, out);
                return 0;
        case REQUEST_GUESTS:
                return service_guests(s, out);
        case REQUEST_SET_STATUS:
                return client.is_root ? set_status(s, q) : -EPERM;
        case REQUEST_GET_STATUS:
                return status_get(s->status, q->status.node, q->status.key, out);
        case REQUEST_GET_FILE:
                return get_file(s, client.is_root, q->path, out);
        case REQUEST_LOG:
                if (!client.is_root)
                        return -EPERM;
                write_log(s, client.pid, q);
                return 0;
        case REQUEST_GET_LOG:
                logbook_json(s->logbook, q->log.count, q->log.user, out);
                return 0;
        case REQUEST_METRICS:
                if (status_metrics(s->status, out)) /* pmxcfs ends a fresh list in a NUL */
                        enc_u8(out, '\0');
                return 0;
        case REQUEST_PROPERTY:
        case REQUEST_PROPERTIES:
                return get_properties(s, &q->query, out);
        case REQUEST_TOKEN:
                return verify_token(s, q->token);
        }
        UNREACHABLE();
}

errint_t service_answer(struct service *s, struct service_client client, int32_t id,
                        const void *body, size_t len, struct enc *out) {
        struct pve_request q;
        errint_t r = request_parse(id, body, len, &q);

        if (r == 0)
                r = dispatch(s, client, &q, out);
        return r ?: out->err;
}

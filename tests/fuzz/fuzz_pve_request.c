/* fuzz_pve_request.c: requests to the service pve2. Input: u8 id, then the body.
 *
 * Checked: a malformed request gets EINVAL or ECHRNG and has no effect; replies that are JSON are
 * valid JSON; a client that is not root changes nothing and reads no secret; only the right
 * index gets the next piece of a reply. */
#include "profile_rig.h"
#include "pve2/pieces.h"

#include <jansson.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool replies_in_json(int32_t id) {
        return id <= REQUEST_GUESTS || id == REQUEST_GET_LOG || id == REQUEST_PROPERTY ||
               id == REQUEST_PROPERTIES;
}

static void check_json(const struct enc *text) {
        json_t *value = json_loadb((const char *)text->data, text->len, JSON_ALLOW_NUL, NULL);

        POST(json_is_object(value));
        json_decref(value);
}

/* All that a request can change. */
static GBytes *snapshot(struct service *s) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, MIB);
        POST(service_versions(s, &e) == 0);
        check_json(&e);
        size_t versions = e.len;
        logbook_json(s->logbook, 0, "", &e);
        check_json(&(struct enc){.data = e.data + versions, .len = e.len - versions});
        (void)status_metrics(s->status, &e);
        return g_bytes_new(e.data, e.len);
}

static void ask(struct service *s, bool is_root, int32_t id, const uint8_t *body, size_t len) {
        CLEANUP(enc_done) struct enc reply;
        struct pve_request parsed;
        g_autoptr(GBytes) before = snapshot(s);
        errint_t verdict = request_parse(id, body, len, &parsed);

        enc_init(&reply, MIB);
        errint_t r = service_answer(s, (struct service_client){is_root, 1}, id, body, len, &reply);
        g_autoptr(GBytes) after = snapshot(s);
        POST(verdict == 0 || (r == verdict && (r == -EINVAL || r == -ECHRNG)));
        POST((r == 0 && is_root) || g_bytes_equal(before, after));
        POST(is_root || reply.len == 0 ||
             !memmem(reply.data, reply.len, RIG_SECRET, strlen(RIG_SECRET)));
        if (r == 0 && replies_in_json(id))
                check_json(&reply);
}

static void ask_for_piece(const uint8_t *body, size_t len) {
        struct pieces_pool pool = {};
        struct pieces client = {.pool = &pool};
        CLEANUP(enc_done) struct enc reply;
        struct reply_piece piece;

        enc_init(&reply, KIB);
        enc_raw(&reply, "ab", 2);
        POST(pieces_begin(&client, &reply, 1).flags == PIECE_MORE);
        const bool is_right = len == 4 && memcmp(body, (const uint8_t[4]){1}, 4) == 0;
        POST(pieces_next(&client, body, len, 1, &piece) == (is_right ? 0 : -EINVAL));
        pieces_drop(&client);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        struct profile_rig rig;

        if (size == 0)
                return 0;
        profile_rig_init(&rig, data + 1, size - 1); /* the body is also a guest's file */
        ask(&rig.service, false, data[0], data + 1, size - 1);
        ask(&rig.service, true, data[0], data + 1, size - 1);
        ask_for_piece(data + 1, size - 1);
        profile_rig_done(&rig);
        return 0;
}

/* extension_slot.c: see extension_slot.h. */
#include "extension_slot.h"

void extension_create(struct extension_slot *x, const struct extension_host *host) {
        if (!x->ops)
                return;
        x->state = shared_state_read(host->state);
        shared_state_done_read(host->state);
        x->self = x->ops->create(host);
}

struct fs_root_files extension_files(const struct extension_slot *x) {
        if (!x->self)
                return (struct fs_root_files){0};
        return (struct fs_root_files){.list = x->ops->files, .n = x->ops->n_files, .ctx = x->self};
}

errint_t extension_load(const struct extension_slot *x, struct handover *state, bool continues,
                        struct fault *f) {
        if (!x->self || !handover_has(state, SECTION_EXTENSION))
                return 0;
        x->ops->load(x->self, &state->sections[SECTION_EXTENSION], continues);
        return handover_check(state, SECTION_EXTENSION, f);
}

errint_t extension_start(const struct extension_slot *x, struct fault *f) {
        char reason[EXTENSION_REASON] = "";
        errint_t r = x->self ? x->ops->start(x->self, reason) : 0;

        return r < 0 ? fault_set(f, 1, r, "%s", reason) : 0;
}

int extension_tick(const struct extension_slot *x) {
        return x->self ? x->ops->tick(x->self) : -1;
}

void extension_alarm(void *slot, const char *text) {
        const struct extension_slot *x = slot;

        if (x->self)
                x->ops->alarm(x->self, text);
}

void extension_stop(const struct extension_slot *x, bool restarting) {
        if (x->self)
                x->ops->stop(x->self, restarting);
}

void extension_save(const struct extension_slot *x, struct handover_writer *w) {
        if (!x->self)
                return;
        x->ops->save(x->self, &w->body);
        handover_put(w, SECTION_EXTENSION);
}

void extension_free(struct extension_slot *x) {
        if (x->self)
                x->ops->free(steal_pointer(&x->self));
}

void extension_applied(const struct extension_slot *x, const struct engine_operation *o) {
        if (x->self)
                x->ops->applied(x->self, o);
}

void extension_replaced(const struct extension_slot *x) {
        if (x->self)
                x->ops->replaced(x->self, x->state->tree);
}

errint_t extension_writable(const struct extension_slot *x, errint_t verdict) {
        return x->self ? x->ops->writable(x->self, verdict) : verdict;
}

const char *extension_forbids(const struct extension_slot *x, const struct op *op) {
        return x->self ? x->ops->forbids(x->self, op) : nullptr;
}

errint_t extension_admit(const struct extension_slot *x, const struct op *op) {
        if (extension_forbids(x, op))
                return -EACCES;
        return x->self ? x->ops->admit(x->self, op) : 0;
}

void extension_before_rmdir(const struct extension_slot *x, const char *name) {
        if (x->self)
                x->ops->before_rmdir(x->self, name);
}

bool extension_restriction(const struct extension_slot *x, errint_t verdict, char *buf,
                           size_t size) {
        return x->self && x->ops->restriction(x->self, verdict, buf, size);
}

void extension_conf_fault(void *slot, char *buf, size_t size) {
        const struct extension_slot *x = slot;

        if (x->self)
                x->ops->conf_fault(x->self, buf, size);
}

/* extension_slot.h: the daemon's calls into its extension (daemon/extension.h). Without an
 * extension, or before it is created, they do nothing. */
#pragma once

#include "daemon/extension.h"
#include "daemon/fault.h"
#include "restart/handover.h"

struct extension_slot {
        const struct extension *ops; /* NULL: the plain daemon */
        void *self;
        const struct state *state; /* used only in hooks that hold its lock */
};

void extension_create(struct extension_slot *x, const struct extension_host *host);
struct fs_root_files extension_files(const struct extension_slot *x);
errint_t extension_load(const struct extension_slot *x, struct handover *state, bool continues,
                        struct fault *f);
errint_t extension_start(const struct extension_slot *x, struct fault *f);
int extension_tick(const struct extension_slot *x);
void extension_alarm(void *slot, const char *text); /* fits struct conflict_listener */
void extension_stop(const struct extension_slot *x, bool restarting);
void extension_save(const struct extension_slot *x, struct handover_writer *w);
void extension_free(struct extension_slot *x);

void extension_applied(const struct extension_slot *x, const struct engine_operation *o);
void extension_replaced(const struct extension_slot *x);
errint_t extension_writable(const struct extension_slot *x, errint_t verdict);
const char *extension_forbids(const struct extension_slot *x, const struct op *op);
errint_t extension_admit(const struct extension_slot *x, const struct op *op); /* asks that too */
void extension_before_rmdir(const struct extension_slot *x, const char *name);
bool extension_restriction(const struct extension_slot *x, errint_t verdict, char *buf,
                           size_t size);
void extension_conf_fault(void *slot, char *buf, size_t size); /* fits struct report_sources */

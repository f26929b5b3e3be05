/* history_temporary.c: folds the versions of a temporary file into the version of the file that it
 * replaces, so that its name needs no row, and unfolds them when that name is asked for. */
#include "history_record.h"
#include "history_saves.h"

#include "base/scratch.h"
#include "store/timeline.h"

#include <sys/stat.h>

#define TEMP_SECONDS 60
#define TEMP_REST_NS INT64_C(1000000000) /* between the commands of a script that saves a file */
#define TEMP_BYTES   (16 * KIB)          /* of a temporary file's versions */

static bool same_directory(const char *a, const char *b) {
        size_t n = (size_t)(strrchr(a, '/') - a);
        return strncmp(a, b, n + 1) == 0 && !strchr(b + n + 1, '/');
}

/* The index of the version that created the temporary file, if all its versions can be folded.
 * A file that another process has saved over an earlier one is not temporary. Neither is one that
 * has lain still before another process renames it: an undo must bring its name back. */
static bool find_creation(const struct batch *b, const char *path, const struct history_version *v,
                          guint *ret) {
        const struct history_mark now = v->at;
        struct history_version next = {.at = now};
        bool has_rested = false;
        size_t bytes = 0;

        for (guint back = 1; back <= MIN_OF(b->versions->len, TEMP_LOOKBACK); back++) {
                const guint i = b->versions->len - back;
                const struct pending *p = b->versions->pdata[i];
                if (strcmp(p->path, path) != 0)
                        continue;
                bytes += pending_len(p);
                if (p->content || bytes > TEMP_BYTES || p->what & VERSION_REPLACED ||
                    p->at.pos.epoch != now.pos.epoch)
                        return false;
                *ret = i;
                const struct history_version step = pending_version(p);
                has_rested |= next.step_back == 0 &&
                              timeline_ns(next.at.time) - timeline_ns(p->at.time) > TEMP_REST_NS;
                if (p->what & VERSION_CREATED)
                        return p->what == VERSION_CREATED &&
                               p->at.time.sec >= now.time.sec - TEMP_SECONDS &&
                               (history_same_process(&step, v) ||
                                (step.step_back == 0 && !has_rested && step.node == v->node &&
                                 step.caller.facts.login.uid == v->caller.facts.login.uid));
                next = step;
        }
        return false;
}

const struct version_item *temporary_fold(struct history *h, const struct version_list *l,
                                          struct history_version *v) {
        struct batch *b = batch_current(h);
        guint at = b->versions->len;

        if (l->n != 2)
                return NULL;
        bool first_moves = (l->items[0].what & VERSION_MOVED_OUT) != 0;
        const struct version_item *temp = &l->items[!first_moves], *target = &l->items[first_moves];
        /* A lock file that git renames has no versions to fold, and never shows as existing. */
        const bool is_lock =
                g_str_has_prefix(temp->path, target->path) && scratch_matches(temp->path);
        if (!(temp->what & VERSION_MOVED_OUT) ||
            !(target->what & VERSION_REPLACED || v->step_back > 0) || S_ISDIR(temp->was.mode) ||
            !same_directory(temp->path, target->path) ||
            g_str_has_prefix(target->path, temp->path) || /* FILE becomes FILE~ or FILE.bak */
            history_excludes(h->settings.history_exclude, target->path) ||
            scratch_matches(target->path) || !(is_lock || find_creation(b, temp->path, v, &at)))
                return NULL;
        saves_end_vacant(h->saves, temp->path);
        enc_reset(&h->temp_states);
        while (at < b->versions->len) {
                const struct pending *p = b->versions->pdata[at];
                if (strcmp(p->path, temp->path) != 0) {
                        at++;
                        continue;
                }
                const struct history_version step = pending_version(p);
                history_temp_states_add(v, step.at.pos.seq, &step.was, &h->temp_states);
                b->memory -= pending_memory(p);
                g_ptr_array_remove_index(b->versions, at);
        }
        history_temp_states_add(v, v->at.pos.seq, is_lock ? &(struct path_state){0} : &temp->was,
                                &h->temp_states);
        POST(h->temp_states.err == 0);
        v->temp_states = h->temp_states.data;
        v->temp_states_len = h->temp_states.len;
        return target;
}

bool temporary_unfold(const char *temporary, const char *path, const struct history_version *v,
                      GPtrArray *ret) {
        g_autofree char *folded = v->temp_states_len > 0 ? history_temporary_path(v, path) : NULL;
        struct history_version step = *v;
        CLEANUP(enc_done) struct enc buffer;
        struct dec d;

        enc_init(&buffer, HISTORY_VALUE_MAX);
        if (g_strcmp0(folded, temporary) != 0 ||
            history_temporary_before(v).seq + 1 == v->at.pos.seq)
                return false;
        step.step_back = step.temp_states_len = step.other_len = 0;
        dec_init(&d, v->temp_states, v->temp_states_len);
        step.was = history_temp_states_next(v, &d, &step.at.pos);
        while (d.err == 0 && dec_left(&d) > 0) {
                struct position pos;
                const struct path_state next = history_temp_states_next(v, &d, &pos);
                step.what = version_what(&step.was, &next);
                g_ptr_array_add(ret, pending_new(temporary, &step, &buffer));
                step.step_back = pos.seq - step.at.pos.seq;
                step.at.pos = pos;
                step.was = next;
        }
        step.what = VERSION_DELETED | VERSION_MOVED_OUT;
        step.step_back = 0;
        step.other = path;
        step.other_len = strlen(path);
        g_ptr_array_add(ret, pending_new(temporary, &step, &buffer));
        return true;
}

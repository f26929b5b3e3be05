/* herald_replay.c: one change: whom it interests, and the calls that raise its events. */
#include "herald_internal.h"

#include "base/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define ANSWER_MS  5000u
#define TRIES      8u /* of a name that others look at */
#define BUSY_TRIES 3u
#define PARK_TRIES 64u /* while a lock that moving a directory takes is not free; about a second */
#define PATH_TRIES 64u /* while local renames change the path */
#define PATIENT    4u /* tries from which on a name that is looked at all the time counts as unused */
#define PAUSE_NS   500000L

/* --- places --- */

static bool is_known(const struct herald *h, uint64_t ino) {
        return ino == INO_ROOT || (ino != 0 && fuse_edge_knows(h->config.edge, ino));
}

errint_t herald_place_of(struct herald *h, uint64_t ino, struct herald_place *ret) {
        const struct state *s = shared_state_read(h->config.state);
        errint_t error = tree_name(s->tree, ino, &ret->dir, ret->name);
        shared_state_done_read(h->config.state);
        return error;
}

static struct herald_name name_at(const struct herald_place *place) {
        struct herald_name name = {.dir = place->dir, .len = (uint16_t)strlen(place->name)};
        memcpy(name.text, place->name, name.len + 1u);
        return name;
}

/* The path by which the kernel finds a directory. It leads through the old names of directories whose moves are still to be replayed. */
static errint_t path_of(struct herald *h, uint64_t dir, char path[LIMIT_PATH]) {
        size_t at = LIMIT_PATH - 1;
        struct herald_place place;

        path[at] = '\0';
        for (uint64_t ino = dir; ino != INO_ROOT; ino = place.dir) {
                errint_t error = herald_place_of(h, ino, &place);
                bool waits = is_known(h, ino) && fuse_replay_old_name(h->config.edge, ino, &place.dir, place.name);
                if (!waits && error < 0)
                        return error;
                if (waits)
                        herald_parking_place(h->parking, ino, &place);
                size_t len = strlen(place.name);
                if (len + 1 > at)
                        return -ENAMETOOLONG;
                at -= len + 1;
                path[at] = '/';
                memcpy(path + at + 1, place.name, len);
        }
        if (dir == INO_ROOT)
                path[--at] = '/';
        memmove(path, path + at, LIMIT_PATH - at);
        return 0;
}

static bool is_there(struct herald *h, const struct herald_name *name) {
        uint64_t ino;
        const struct state *s = shared_state_read(h->config.state);
        bool there = tree_lookup(s->tree, name->dir, name->text, name->len, &ino) == 0;
        shared_state_done_read(h->config.state);
        return there;
}

/* It lives on without a name, for somebody uses or watches it here. */
static bool is_orphan(struct herald *h, uint64_t ino) {
        const struct state *s = shared_state_read(h->config.state);
        bool orphan = tree_is_orphan(s->tree, ino);
        shared_state_done_read(h->config.state);
        return orphan;
}

/* --- interest --- */

enum herald_interest herald_interest(struct herald *h, const struct herald_entry *e) {
        uint64_t inos[4] = {e->ino, e->from.dir, e->to.dir, e->replaced};
        struct herald_place place;
        bool known = false;

        /* Whoever renames it under its new name would be the first to look it up there, and while it renames the kernel cannot take a
         * directory from where it was: ESTALE. The replay takes it there. */
        if (e->kind == HERALD_MOVE && e->is_dir && (is_known(h, e->ino) || (e->replaced_is_dir && is_known(h, e->replaced))))
                return INTEREST_SURE;
        if (e->kind == HERALD_CREATE)
                inos[0] = 0; /* nobody watched it before it was there */
        if (e->kind == HERALD_TOUCH && e->from.dir == 0 && !(e->bits & HERALD_SELF) && herald_place_of(h, e->ino, &place) == 0)
                inos[1] = place.dir;
        for (size_t i = 0; i < ARRAY_LEN(inos); i++) {
                if (herald_is_watched(h, inos[i]))
                        return INTEREST_SURE;
                known |= is_known(h, inos[i]);
        }
        return known && e->queued_ms >= h->scanned_ms ? INTEREST_UNSURE : INTEREST_NONE;
}

bool herald_is_program(struct herald *h, uint64_t ino) {
        struct attr attr;
        errint_t error = tree_getattr(shared_state_read(h->config.state)->tree, ino, &attr);

        shared_state_done_read(h->config.state);
        return error == 0 && S_ISREG(attr.mode) && (attr.mode & 0111);
}

bool herald_note_heartbeat(struct herald *h, const struct herald_entry *e) {
        struct herald_name name = e->kind == HERALD_MOVE ? e->to : e->from;
        bool is_program = herald_is_program(h, e->ino);

        const struct tree *t = shared_state_read(h->config.state)->tree;
        bool named = name.dir != 0 || tree_name(t, e->ino, &name.dir, name.text) == 0;
        shared_state_done_read(h->config.state);
        if (is_program && e->kind == HERALD_MOVE) /* it may have been written under the old name before it became executable */
                (void)heartbeats_note(h->heartbeats, e->from.dir, e->from.text, true, e->queued_ms);
        return named && heartbeats_note(h->heartbeats, name.dir, name.text, is_program, e->queued_ms);
}

/* --- calls --- */

static struct replay_name shown(const struct herald_name *name, enum replay_face face, uint64_t ino) {
        return (struct replay_name){.dir = name->dir, .name = name->text, .len = name->len, .face = face, .ino = ino};
}

static errint_t try_once(struct herald *h, const struct replay_name *names, size_t n, bool patient, size_t *ret_busy) {
        h->command.device = fuse_edge_device(h->config.edge);
        if (n > 0) {
                errint_t error = fuse_replay_begin(h->config.edge, names, n, patient, ret_busy);
                if (error < 0)
                        return error;
        }
        errint_t asked = herald_ask(h, &h->command, &h->answer, ANSWER_MS); /* if it failed, nothing of the process is left */
        errint_t seen = n > 0 ? fuse_replay_end(h->config.edge) : 0;
        if (asked < 0)
                return -EPIPE;
        return seen == -EAGAIN ? seen : h->answer.error < 0 ? h->answer.error : seen;
}

/* The paths are chosen anew for each call: a local rename of a directory above can come between. */
static errint_t try_by_path(struct herald *h, const struct replay_name *names, size_t n, bool patient, size_t *ret_busy) {
        struct herald_command *m = &h->command;

        for (unsigned i = 0;; i++) {
                uint64_t version = fuse_replay_path_version(h->config.edge);
                errint_t error = path_of(h, m->dir, m->path);
                if (error == 0 && n == 2)
                        error = path_of(h, m->to_dir, m->to_path);
                if (error == 0)
                        error = try_once(h, names, n, patient, ret_busy);
                if ((error != -ENOENT && error != -ESTALE) || version == fuse_replay_path_version(h->config.edge) || i == PATH_TRIES)
                        return error;
        }
}

static void pause_briefly(unsigned tries) {
        long ns = PAUSE_NS << MIN_OF(tries, 5u);
        (void)nanosleep(&(struct timespec){.tv_nsec = ns}, NULL);
}

/* -EBUSY: *ret_busy is in use. */
static errint_t insist(struct herald *h, const struct replay_name *names, size_t n, size_t *ret_busy) {
        errint_t error = -EBUSY;

        *ret_busy = 0;
        for (unsigned i = 0; i < TRIES && !atomic_load(&h->stop); i++) {
                if (i > 0)
                        pause_briefly(i - 1);
                error = try_by_path(h, names, n, i >= PATIENT, ret_busy);
                if (error == -EBUSY && i + 1 >= BUSY_TRIES)
                        break;
                /* EEXIST, ENOENT: the kernel knew better; what it knew has been expired meanwhile, or will be. */
                if (error != -EAGAIN && error != -EBUSY && error != -EEXIST && !(error == -ENOENT && n > 0) &&
                    !(error == -ESTALE && n == 2 && (h->command.bits & CALL_FROM_DIRECTORY))) /* a lock that moving a directory takes was not free */
                        break;
        }
        if (error == -EAGAIN) {
                *ret_busy = n - 1;
                error = -EBUSY;
        }
        return error;
}

static errint_t prepare(struct herald *h, enum herald_call call, const struct herald_name *from, const struct herald_name *to) {
        struct herald_command *m = &h->command;
        errint_t error = path_of(h, from->dir, m->path);

        m->call = call;
        m->bits = 0;
        m->dir = from->dir;
        memcpy(m->name, from->text, from->len + 1u);
        if (!to || error < 0)
                return error;
        m->to_dir = to->dir;
        memcpy(m->to_name, to->text, to->len + 1u);
        return path_of(h, to->dir, m->to_path);
}

static errint_t touch_name(struct herald *h, const struct herald_name *name, unsigned bits) {
        size_t busy;
        errint_t error = prepare(h, CALL_TOUCH, name, NULL);
        if (error < 0)
                return error;
        h->command.bits = bits;
        if (is_there(h, name)) {
                error = try_once(h, NULL, 0, false, &busy);
                if (error != -ENOENT) /* else it has just been moved away */
                        return error;
        }
        const struct replay_name decoy = shown(name, REPLAY_FILE, 0);
        error = insist(h, &decoy, 1, &busy);
        return error == -EBUSY ? try_once(h, NULL, 0, false, &busy) : error; /* the kernel still has the directory under this name */
}

/* Makes a call on an inode under a name that nobody else sees. */
static errint_t call_without_name(struct herald *h, enum herald_call call, uint64_t ino, bool is_dir) {
        struct herald_name name = {.dir = INO_ROOT};
        size_t busy;

        name.len = (uint16_t)snprintf(name.text, sizeof(name.text), ".coterie-removed-%" PRIu64, ino);
        const struct replay_name gone = shown(&name, is_dir ? REPLAY_REMOVED_DIR : REPLAY_REMOVED_FILE, ino);
        errint_t error = is_there(h, &name) ? -EEXIST : prepare(h, call, &name, NULL);
        if (error < 0)
                return error;
        h->command.ino = ino;
        error = insist(h, &gone, 1, &busy);
        h->command.call = CALL_TOUCH;
        (void)try_once(h, NULL, 0, false, &busy); /* finds that there is no such name, which drops it */
        return error;
}

/* IN_DELETE_SELF without the old name, whose directory may be gone too: the kernel raises it when it drops any name of an inode that
 * has no links. */
static errint_t tell_gone(struct herald *h, uint64_t ino, bool is_dir) {
        struct herald_place place;

        if (!herald_is_watched(h, ino) || !is_known(h, ino) || herald_place_of(h, ino, &place) == 0)
                return -ENOENT;
        return call_without_name(h, CALL_FETCH, ino, is_dir);
}

static errint_t break_leases_by_name(struct herald *h, uint64_t ino) {
        struct herald_place place;
        size_t busy;

        errint_t error = herald_place_of(h, ino, &place);
        if (error < 0)
                return error;
        const struct herald_name name = name_at(&place);
        error = prepare(h, CALL_BREAK_LEASES, &name, NULL);
        if (error < 0)
                return error;
        h->command.ino = ino;
        return try_once(h, NULL, 0, false, &busy);
}

errint_t herald_break_leases(struct herald *h, uint64_t ino) {
        fuse_replay_breaking(h->config.edge, ino);
        errint_t error = break_leases_by_name(h, ino);
        if (error < 0 && error != -EPIPE) /* it has no name, has just got another, or its path is closed to the process */
                error = call_without_name(h, CALL_BREAK_LEASES, ino, false);
        fuse_replay_breaking(h->config.edge, 0);
        return error;
}

static errint_t touch(struct herald *h, const struct herald_entry *e) {
        struct herald_place place;
        size_t busy;

        if ((e->bits & HERALD_SELF) && !herald_is_watched(h, e->ino))
                return 0;
        if (e->bits & HERALD_GONE_ITSELF)
                return tell_gone(h, e->ino, e->is_dir);
        if (e->from.dir != 0)
                return touch_name(h, &e->from, e->bits);
        errint_t error = herald_place_of(h, e->ino, &place);
        struct herald_name lost;
        if (herald_lost_name(h, e->ino, &lost))
                return touch_name(h, &lost, e->bits & ~(unsigned)HERALD_KEEP_OPEN);
        if (error < 0)
                return error;
        struct herald_command *m = &h->command;
        m->call = CALL_TOUCH;
        m->bits = e->bits;
        m->dir = place.dir;
        memcpy(m->name, place.name, sizeof(m->name));
        error = path_of(h, place.dir, m->path);
        if (error == 0)
                error = try_once(h, NULL, 0, false, &busy);
        if (error != -ENOENT || place.name[0] == '\0')
                return error;
        const struct herald_name was = name_at(&place); /* it has just been moved away from there */
        return touch_name(h, &was, e->bits);
}

/* A name that is in use here cannot be made to appear: somebody has found it already. The others hear of it by another event. */
static errint_t tell_instead(struct herald *h, const struct herald_name *name, unsigned bits) {
        metric_add(h->config.metrics, METRIC_NOTIFY_INSTEAD, 1);
        return touch_name(h, name, bits);
}

static errint_t create(struct herald *h, const struct herald_name *name, bool is_dir) {
        const struct replay_name missing = shown(name, REPLAY_MISSING, 0);
        size_t busy;
        errint_t error = prepare(h, is_dir ? CALL_MKDIR : CALL_CREATE, name, NULL);
        if (error == 0)
                error = insist(h, &missing, 1, &busy);
        return error == -EBUSY ? tell_instead(h, name, HERALD_ATTRIB) : error;
}

static errint_t delete (struct herald *h, const struct herald_entry *e) {
        bool itself = herald_is_watched(h, e->ino) && is_orphan(h, e->ino);
        const struct replay_name gone = shown(&e->from, itself ? REPLAY_INODE : e->is_dir ? REPLAY_DIR : REPLAY_FILE, e->ino);
        size_t busy;
        errint_t error = prepare(h, e->is_dir ? CALL_RMDIR : CALL_UNLINK, &e->from, NULL);
        return error < 0 ? error : insist(h, &gone, 1, &busy);
}

errint_t herald_park(struct herald *h, uint64_t ino, const struct herald_place *place) {
        const struct herald_name name = name_at(place);
        const struct replay_name parked = shown(&name, REPLAY_PARKED, ino);
        size_t busy;
        errint_t error = prepare(h, CALL_FETCH, &name, NULL);
        if (error < 0)
                return error;
        for (unsigned i = 0;; i++) {
                error = try_by_path(h, &parked, 1, true, &busy);
                if (error != -ESTALE || i == PARK_TRIES || atomic_load(&h->stop))
                        return error;
                pause_briefly(i);
        }
}

errint_t herald_visit(struct herald *h, uint64_t ino, const struct herald_place *place) {
        struct herald_command *m = &h->command;
        size_t busy;
        errint_t error = prepare(h, CALL_TOUCH, &(struct herald_name){.dir = place->dir}, NULL);
        if (error < 0)
                return error;
        m->dir = ino;
        if (place->dir != INO_ROOT)
                (void)g_strlcat(m->path, "/", sizeof(m->path));
        if (g_strlcat(m->path, place->name, sizeof(m->path)) >= sizeof(m->path))
                return -ENAMETOOLONG;
        return try_once(h, NULL, 0, false, &busy);
}

static errint_t move(struct herald *h, const struct herald_entry *e) {
        /* A directory that the kernel knows is where it was before, or nowhere. A replaced file that is watched hears that it has gone. */
        bool itself = e->is_dir ? is_known(h, e->ino) : herald_is_watched(h, e->ino) && !is_orphan(h, e->ino);
        bool replaced = herald_is_watched(h, e->replaced) && is_orphan(h, e->replaced);
        struct replay_name names[2] = {shown(&e->from,
                                             itself      ? REPLAY_INODE
                                             : e->is_dir ? REPLAY_DIR
                                                         : REPLAY_FILE,
                                             e->ino),
                                       shown(&e->to, replaced ? REPLAY_INODE : REPLAY_MISSING, e->replaced)};
        size_t busy = 0;
        errint_t error = prepare(h, CALL_RENAME, &e->from, &e->to);
        if (itself && e->is_dir) {
                names[0].seq = names[1].seq = e->seq;
                h->command.bits = CALL_FROM_DIRECTORY;
        }
        if (error == 0)
                error = insist(h, names, 2, &busy);
        if (error == 0)
                herald_parking_remove(h->parking, e->ino);
        if (error == 0 || error == -EPIPE || error == -ESHUTDOWN)
                return error;
        if (names[0].seq != 0)
                herald_parking_add(h->parking, e);
        if (error == -EBUSY && busy == 0) /* the old name is another's by now */
                return create(h, &e->to, e->is_dir);
        struct herald_entry gone = {.kind = HERALD_DELETE, .is_dir = e->is_dir, .from = e->from};
        errint_t first = delete (h, &gone);
        errint_t second =
                error == -EBUSY ? tell_instead(h, &e->to, e->is_dir ? HERALD_ATTRIB : HERALD_MODIFY) : create(h, &e->to, e->is_dir);
        return first < 0 && second < 0 ? second : 0;
}

/* The kernel swaps both with their mounts. If it cannot, watchers hear of two moves. */
static errint_t exchange(struct herald *h, const struct herald_entry *e) {
        struct replay_name names[2] = {shown(&e->from, REPLAY_INODE, e->ino), shown(&e->to, REPLAY_INODE, e->replaced)};
        size_t busy = 0;
        errint_t error = prepare(h, CALL_EXCHANGE, &e->from, &e->to);
        names[0].seq = names[1].seq = e->seq;
        h->command.bits = CALL_FROM_DIRECTORY | (e->replaced_is_dir ? CALL_TO_DIRECTORY : 0);
        if (error == 0)
                error = insist(h, names, 2, &busy);
        if (error == 0) {
                herald_parking_remove(h->parking, e->ino);
                herald_parking_remove(h->parking, e->replaced);
        }
        if (error == 0 || error == -EPIPE || error == -ESHUTDOWN)
                return error;
        const struct herald_entry there = {.ino = e->ino, .is_dir = true, .seq = e->seq, .from = e->from, .to = e->to};
        const struct herald_entry back = {.ino = e->replaced, .is_dir = e->replaced_is_dir, .seq = e->seq, .from = e->to, .to = e->from};
        error = move(h, &there);
        errint_t second = move(h, &back);
        return error < 0 ? error : second;
}

/* A file that a transaction has replaced: who watches the file itself hears that it has gone, as after a rename over it. */
static errint_t create_over(struct herald *h, const struct herald_entry *e) {
        const struct herald_entry gone = {.kind = HERALD_DELETE, .ino = e->replaced, .from = e->from};
        if (herald_is_watched(h, e->replaced) && is_orphan(h, e->replaced))
                (void)delete (h, &gone); /* the new file is reported either way */
        return create(h, &e->from, e->is_dir);
}

void herald_replay(struct herald *h, const struct herald_entry *e) {
        errint_t error = 0;

        switch (e->kind) {
        case HERALD_CREATE:
                error = create_over(h, e);
                break;
        case HERALD_DELETE:
                error = delete (h, e);
                break;
        case HERALD_MOVE:
                error = e->exchange ? exchange(h, e) : move(h, e);
                herald_parking_finish(h->parking, e);
                break;
        case HERALD_TOUCH:
                error = touch(h, e);
                break;
        }
        if (error < 0 && e->kind != HERALD_TOUCH) /* the failure is counted below */
                (void)tell_gone(h, e->kind == HERALD_DELETE ? e->ino : e->replaced, e->is_dir);
        /* The permissions of somebody else's directory may bind the process: its capabilities are the daemon's. */
        if ((error == -EACCES || error == -EPERM) && e->kind != HERALD_TOUCH) {
                const struct herald_entry whole = {.kind = HERALD_TOUCH, .bits = HERALD_ATTRIB, .ino = e->from.dir};
                metric_add(h->config.metrics, METRIC_NOTIFY_INSTEAD, 1);
                error = touch(h, &whole);
        }
        if (error == 0) {
                metric_add(h->config.metrics, METRIC_NOTIFY_EVENTS, 1);
                return;
        }
        if (error == -ENOENT || error == -ESTALE || error == -ESHUTDOWN) /* the directory has gone, and who watched it knows */
                return;
        metric_add(h->config.metrics, METRIC_NOTIFY_DROPPED, 1);
        log_debug("a remote change in %s was not reported to inotify watchers: %s", h->command.path, strerror(-error));
}

/* world_disk.c: carries out real plans on a modelled disk, and checks what they do to it. */
#include "world.h"

#include <string.h>
#include <sys/stat.h>

static bool merges(const struct machine *m) {
        return m->world->definition.targets[0].merges;
}

static GTree *listing(const struct machine *m, const struct files *files) {
        GTree *all = target_files_new();

        for (int i = -1; i < FILES; i++) {
                char path[] = {'/', 't', i < 0 ? '\0' : '/', (char)('a' + i), '\0'};
                struct target_file f = {.path = path,
                                        .merges = merges(m) && m->world->variant != MERGES_NOTHING};
                f.source_mode = f.node.mode = i < 0 ? S_IFDIR | 0755 : S_IFREG | 0644;
                if (i >= 0)
                        memcpy(f.digest.bytes, &files->content[i], sizeof(int));
                if (i < 0 || files->content[i])
                        (void)target_files_put(all, &f);
        }
        return all;
}

static int file_of(const struct target_step *step) {
        return step->path[strlen("/t/")] - 'a';
}

static int content_of(const struct target_file *f) {
        int content = 0;

        if (f)
                memcpy(&content, f->digest.bytes, sizeof(content));
        return content;
}

static struct target_plan plan_for(const struct machine *m, GTree *from, GTree *to) {
        g_autoptr(GTree) local = listing(m, &m->disk.now);

        return target_plan_make(from, to, local);
}

static struct target_plan plan_installation(const struct machine *m) {
        g_autoptr(GTree) installed = listing(m, &m->disk.installed);
        g_autoptr(GTree) wanted = listing(m, &m->staged);

        return plan_for(m, installed, wanted);
}

struct files disk_preview(struct machine *m) {
        struct files files = m->disk.now;
        TARGET_PLAN(plan);

        plan = plan_installation(m);
        FOR_STEPS (step, &plan)
                files.content[file_of(step)] = content_of(step->after);
        return files;
}

static void carry_out(struct machine *m, const struct target_step *step) {
        struct world *w = m->world;
        int *content = &m->disk.now.content[file_of(step)];

        w->is_saved[*content] |= step->saves && w->variant != SAVES_NOTHING;
        world_require(w, !w->is_local[*content] || w->is_saved[*content], "a local file was lost");
        *content = content_of(step->after);
}

static void check_step(struct machine *m, const struct target_step *step) {
        const int i = file_of(step), was = m->disk.installed.content[i];
        const int local = m->disk.now.content[i], wanted = m->staged.content[i];

        world_require(m->world, !merges(m) || was != wanted,
                      "a file was touched that the tree has not changed");
        world_require(m->world, was == wanted || step->conflict == (local != was),
                      "a conflict was not reported as such");
}

/* The runner can be killed between any two files. */
bool disk_install(struct machine *m) {
        struct disk *d = &m->disk;
        TARGET_PLAN(plan);

        disk_go_back(m, false);
        if (m->disk_full || m->is_killed)
                return false;
        plan = plan_installation(m);
        d->pending = g_tree_ref(plan.wanted);
        d->found = target_plan_found(&plan);
        d->wanted = m->staged;
        d->back = d->now;
        m->is_installing = true;
        FOR_STEPS (step, &plan) {
                if (!machine_wait(m, 200))
                        break;
                check_step(m, step);
                carry_out(m, step);
        }
        m->is_installing = false;
        for (int i = 0; !m->is_killed && i < FILES; i++) {
                const int wanted = d->wanted.content[i], was = d->installed.content[i];
                const bool follows = wanted != was || (wanted && !merges(m));
                world_require(m->world,
                              d->now.content[i] == (follows ? wanted : d->back.content[i]),
                              "the installation left a wrong file");
        }
        return !m->is_killed;
}

void disk_done(struct disk *d) {
        g_clear_pointer(&d->pending, g_tree_unref);
        g_clear_pointer(&d->found, g_tree_unref);
}

void disk_keep(struct machine *m) {
        if (m->disk.pending)
                m->disk.installed = m->disk.wanted;
        disk_done(&m->disk);
}

void disk_go_back(struct machine *m, bool at_once) {
        struct disk *d = &m->disk;
        g_autoptr(GTree) from = NULL, to = NULL;
        TARGET_PLAN(plan);

        if (!d->pending)
                return;
        target_plan_reverse(d->found, d->pending, &from, &to);
        plan = plan_for(m, from, to);
        m->is_installing = true;
        FOR_STEPS (step, &plan)
                if (at_once || machine_wait(m, 200))
                        carry_out(m, step);
        m->is_installing = false;
        if (!at_once && m->is_killed)
                return;
        if (m->world->variant == RESTORES_LAST_GOOD)
                d->now = d->installed;
        world_require(m->world, memcmp(&d->now, &d->back, sizeof(d->now)) == 0,
                      "a failed turn did not leave the node as it found it");
        disk_done(d);
}

/* An edit during a turn outlasts the turn's failure, unless the turn has replaced that file. */
void disk_edit(struct machine *m, int file, int content) {
        struct disk *d = &m->disk;
        const char path[] = {'/', 't', '/', (char)('a' + file), '\0'};

        d->now.content[file] = content;
        if (d->pending && !g_tree_lookup(d->found, path))
                d->back.content[file] = content;
}

/* local_mode.c: see local_mode.h. */
#include "local_mode.h"

#include "base/io.h"
#include "base/user_dirs.h"
#include "core/cluster_id.h"
#include "engine/note.h"
#include "local_record.h"
#include "repl/vouch.h"
#include "site.h"
#include "store/files.h"

#include <glib.h>
#include <unistd.h>

#define RECORD SITE_DATABASE LOCAL_SUFFIX

static struct local_record membership_of(const struct store_loaded *loaded) {
        uint64_t id[2];

        memcpy(id, loaded->cluster_id, sizeof(id));
        return (struct local_record){{GUINT64_FROM_BE(id[0]), GUINT64_FROM_BE(id[1])},
                                     loaded->adopted};
}

/* -ENOENT: there is none, or it is another database's. */
static errint_t read_record(const struct store_loaded *loaded, struct local_record *ret) {
        cleanup_free char *text = NULL;
        struct local_record m = {0};
        size_t len = 0;

        if (cluster_id_is_none(loaded->cluster_id))
                return -ENOENT;
        errint_t r = io_read_file(AT_FDCWD, RECORD, LOCAL_RECORD_MAX, &text, &len);
        if (r == 0)
                r = local_record_parse(text, len, &m);
        if (r < 0)
                return r == -EFBIG || r == -EBADMSG ? LOCAL_MODE_DAMAGED : r;
        /* Each standalone start adds one to the first half of the id, and at least one epoch. */
        if (m.adopted > loaded->adopted || membership_of(loaded).id[0] - m.id[0] > UINT32_MAX)
                return -ENOENT;
        *ret = m;
        return 0;
}

errint_t local_mode_enter(const struct store_loaded *loaded) {
        struct local_record now = membership_of(loaded), before = {0};
        errint_t r = read_record(loaded, &before);

        if (r == LOCAL_MODE_DAMAGED) /* it stays: a new one would name the standalone id */
                return 0;
        if (r < 0 && r != -ENOENT)
                return r;
        if (cluster_id_is_none(loaded->cluster_id) || (r == 0 && before.id[0] != now.id[0]))
                return 0;
        char text[LOCAL_RECORD_MAX];
        size_t len = local_record_format(&now, text);
        return io_replace(AT_FDCWD, RECORD, text, len, (struct io_options){.mode = 0600});
}

/* The id comes last: after an interruption, the next start does all of it again. */
static errint_t restore(const struct local_record *m) {
        const uint64_t id[2] = {GUINT64_TO_BE(m->id[0]), GUINT64_TO_BE(m->id[1])};
        g_autofree char *boot_id = NULL;
        CLEANUP(state_done) struct state state;
        struct store_loaded loaded = {0};
        struct store *s = NULL;

        (void)g_file_get_contents("/proc/sys/kernel/random/boot_id", &boot_id, NULL, NULL);
        struct store_config config = {.path = SITE_DATABASE,
                                      .run_dir = RUN_DIR_SYSTEM,
                                      .level = LEVEL_FILESYSTEM,
                                      .history = true,
                                      .boot_id = boot_id ? g_strchomp(boot_id) : "",
                                      .disk = disk_system()};
        state_init(&state);
        errint_t r = store_open_sqlite(&config, &state, &loaded, &s);
        free(loaded.damaged);
        if (r < 0)
                return r;
        uint8_t note[REPL_NOTE_SIZE];
        const struct vouch_evidence evidence = {.state = &state,
                                                .cluster_id = (const uint8_t *)id,
                                                .promised = loaded.promised,
                                                .note = note,
                                                .note_copied = note_was_copied(SITE_DATABASE)};
        note_read(SITE_DATABASE, note);
        if (loaded.read_only)
                r = -EBADMSG;
        else
                r = s->ops->replace(s, &state, m->adopted, NULL, NULL);
        if (r == 0 && vouch_for_all(&evidence, note))
                note_write(SITE_DATABASE, note, true);
        if (r == 0)
                r = s->ops->set_cluster_id(s, (const uint8_t *)id);
        if (r == 0)
                r = s->ops->checkpoint_prepare(s, &state, CHECKPOINT_CLEAN_STOP);
        if (r == 0)
                r = s->ops->checkpoint_run(s);
        s->ops->close(s);
        return r;
}

errint_t local_mode_return(const struct store_loaded *loaded) {
        struct local_record before = {0};

        if (loaded->reason[0]) /* damaged: the record stays until it can be used */
                return 0;
        errint_t r = read_record(loaded, &before);
        if (r == 0 && before.id[0] != membership_of(loaded).id[0])
                r = restore(&before);
        return r < 0 && r != -ENOENT ? r : local_mode_forget();
}

errint_t local_mode_forget(void) {
        if (access(RECORD, F_OK) < 0 && errno == ENOENT) /* unlink would report a read-only disk */
                return 0;
        return unlink(RECORD) < 0 ? -errno : 0;
}

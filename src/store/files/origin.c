/* origin.c: see origin.h. */
#include "origin.h"

#include "store/files.h"
#include "store_private.h"

struct log_end {
        uint64_t seq;       /* of the last operation; 0: none */
        uint32_t refreshed; /* the last OPLOG_REFRESHED */
        bool has_refresh;
};

static errint_t note_record(void *ctx, const struct oplog_record *r) {
        struct log_end *end = ctx;

        if (r->kind == OPLOG_OP || r->kind == OPLOG_OP_EXTENTS)
                end->seq = r->pos.seq;
        if (r->kind == OPLOG_REFRESHED) {
                end->refreshed = (uint32_t)r->pos.epoch;
                end->has_refresh = true;
        }
        return 0;
}

static struct log_end read_log(struct sqlite_store *s) {
        const unsigned halves[] = {s->meta.half, 1 - s->meta.half};
        struct log_end end = {0};
        char torn[1];

        for (size_t i = 0; !s->meta.clean && i < ARRAY_LEN(halves); i++)
                (void)oplog_replay(s->log, halves[i], s->meta.salt[halves[i]], note_record, &end,
                                   &(uint64_t){0}, &(uint32_t){0}, torn,
                                   sizeof(torn)); /* the opening reports what cannot be read */
        return end;
}

/* The file may be torn then, since it is read without its journal. */
static bool commit_was_interrupted(const struct sqlite_store *s) {
        cleanup_free char *path = home_path_with(s->path, JOURNAL_SUFFIX);
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint8_t first = 0;

        if (disk_open(s->disk, path, DISK_READ_ONLY, &f) == 0)
                (void)disk_pread(f, &first, 1, 0, &(size_t){0}); /* the opening reports an error */
        return first != 0;
}

static bool differs(uint64_t recorded, uint64_t found) {
        return recorded != 0 && found != 0 && recorded != found;
}

enum origin_verdict origin_judge(struct sqlite_store *s, uint64_t database, uint64_t changed_us) {
        const struct identities recorded = oplog_read_identities(s->log);

        if (differs(recorded.log, oplog_identity(s->log)))
                return ORIGIN_OWN_IF_SOUND;
        const struct log_end end = read_log(s);
        uint64_t seq = s->meta.pos.seq;
        const bool known =
                tail_position(s->home, &s->meta, &seq) == 0 && !commit_was_interrupted(s);
        if (known && end.has_refresh && (int32_t)(end.refreshed - (uint32_t)seq) > 0)
                return ORIGIN_PLACED;
        if (known && tally_was_overwritten(s, &(struct tally_findings){seq, end.seq, changed_us}))
                return ORIGIN_PLACED;
        if (!differs(recorded.database, database))
                return ORIGIN_OWN;
        return end.seq > seq ? ORIGIN_PLACED : ORIGIN_OWN_IF_SOUND;
}

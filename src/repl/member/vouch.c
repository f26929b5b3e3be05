/* vouch.c: see repl/vouch.h. */
#include "repl/vouch.h"

#include "core/cluster_id.h"
#include "election_info.h"

#define TRUNCATED       "its log was truncated"
#define OLDER_THAN_NOTE "its database is older than its note"

/* A note that version 0.2.0 has written does not name the cluster. */
bool vouch_note_is_foreign(const uint8_t data[REPL_NOTE_SIZE], const uint8_t *cluster_id) {
        struct epoch_note note;

        return epoch_note_decode(data, &note) == 0 && !cluster_id_is_none(note.cluster_id) &&
               memcmp(note.cluster_id, cluster_id, sizeof(note.cluster_id)) != 0;
}

bool vouch_note_has_peer(const uint8_t data[REPL_NOTE_SIZE], uint32_t node) {
        struct epoch_note note;

        return epoch_note_decode(data, &note) == 0 && peers_has(&note.peers, node);
}

static bool read_note(const struct vouch_evidence *e, struct epoch_note *ret) {
        return epoch_note_decode(e->note, ret) == 0 &&
               !vouch_note_is_foreign(e->note, e->cluster_id);
}

static bool lacks_acked(const struct vouch_evidence *e, const struct epoch_note *note) {
        return note->acked.seq > e->state->pos.seq ||
               lineage_lookup(&e->state->lineage, &note->acked) == LINEAGE_LACKS;
}

/* The note can reach the disk before an unflushed log, so only what was flushed counts then. A
 * promise always is. A note from before the last promise may belong to a discarded history. */
static bool lacks_flushed(const struct vouch_evidence *e, const struct epoch_note *note) {
        if (note->promised < e->promised)
                return false;
        if (!e->log_unflushed)
                return lacks_acked(e, note);
        return note->flushed > e->state->pos.seq || note->acked.epoch > e->promised;
}

const char *vouch_flushed_loss(const struct vouch_evidence *e) {
        const struct watermark *w = e->watermark;
        struct epoch_note note;
        const bool has_note = read_note(e, &note);

        if (e->log_cut && !e->log_unflushed)
                return TRUNCATED;
        if (!has_note && e->promised > 0) /* the first note is written with the first promise */
                return "its note is missing or damaged";
        if (has_note && lacks_flushed(e, &note))
                return OLDER_THAN_NOTE;
        if (w && (w->promised > e->promised || w->seq > e->state->pos.seq))
                return "its database ends before what it has written since this boot";
        if (!w && e->note_copied && e->promised > 0)
                return "its files were copied or restored, or got another owner or mode";
        return NULL;
}

/* What a power cut, or a crash just before a promise, explains. */
static const char *unflushed_loss(const struct vouch_evidence *e) {
        struct epoch_note note;

        if (e->log_cut)
                return TRUNCATED;
        if (read_note(e, &note) && (note.promised > e->promised || lacks_acked(e, &note)))
                return OLDER_THAN_NOTE;
        if (!e->watermark && e->log_unflushed)
                return "nothing confirms that its log is complete";
        return NULL;
}

const char *vouch_doubt(const struct vouch_evidence *e) {
        const char *loss = vouch_flushed_loss(e);

        return loss ? loss : unflushed_loss(e);
}

bool vouch_for_all(const struct vouch_evidence *e, uint8_t ret[REPL_NOTE_SIZE]) {
        struct epoch_note note;

        if (vouch_doubt(e) || epoch_note_decode(e->note, &note) < 0)
                return false;
        note.acked = lineage_head(&e->state->lineage);
        epoch_note_encode(&note, ret);
        return true;
}

void vouch_first_note(uint64_t promised, uint8_t ret[REPL_NOTE_SIZE]) {
        epoch_note_encode(&(struct epoch_note){.promised = promised, .peers.known = true}, ret);
}

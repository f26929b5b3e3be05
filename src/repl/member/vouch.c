/* vouch.c: see repl/vouch.h. */
#include "repl/vouch.h"

#include "core/cluster_id.h"
#include "election_info.h"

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

static const char *note_doubt(const struct vouch_evidence *e) {
        struct epoch_note note;
        const bool valid = epoch_note_decode(e->note, &note) == 0 &&
                           !vouch_note_is_foreign(e->note, e->cluster_id);

        if (!valid) /* the first note is written with the first promise */
                return e->promised > 0 ? "its note is missing or damaged" : NULL;
        if (note.promised > e->promised || note.acked.seq > e->state->pos.seq ||
            lineage_lookup(&e->state->lineage, &note.acked) == LINEAGE_LACKS)
                return "its database is older than its note";
        return NULL;
}

static const char *watermark_doubt(const struct vouch_evidence *e) {
        const struct watermark *w = e->watermark;

        if (w && (w->promised > e->promised || w->seq > e->state->pos.seq))
                return "its database ends before what it has written since this boot";
        if (!w && e->log_unflushed)
                return "nothing confirms that its log is complete";
        if (!w && e->note_copied && e->promised > 0)
                return "its files were copied or restored";
        return NULL;
}

const char *vouch_doubt(const struct vouch_evidence *e) {
        if (e->log_cut)
                return "its log was truncated";
        const char *doubt = note_doubt(e);
        return doubt ? doubt : watermark_doubt(e);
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

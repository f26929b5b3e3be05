/* round.c: see round.h. */
#include "round.h"

static bool is_present(const struct member *members, size_t n, const struct choice *c,
                       uint32_t node) {
        for (size_t i = 0; i < n; i++)
                if (members[i].id.node == node && members[i].in_round && !c->aside[i])
                        return true;
        return false;
}

/* For members that hold no majority by themselves. They are up to date if one of them never
 * stopped, or if everybody is here who was in the newest epoch that they know of. */
static bool may_be_stale(const struct member *members, size_t n, struct choice *c) {
        uint64_t newest = 0;
        if (c->beginning || repl_variant(VARIANT_STALE_WRITES))
                return false;
        for (size_t i = 0; i < n; i++) {
                const struct election_info *info = info_of(members, i, c);
                if (info && info->survivor)
                        return false;
                if (info)
                        newest = MAX_OF(newest, members[i].state.promised);
        }
        for (size_t i = 0; i < n; i++) {
                const struct election_info *info = info_of(members, i, c);
                if (!info || members[i].state.promised < newest)
                        continue;
                c->awaited.known |= info->peers.known;
                for (size_t k = 0; k < info->peers.n && c->awaited.n < REPL_MEMBERS_MAX; k++) {
                        uint32_t node = info->peers.nodes[k];
                        if (!is_present(members, n, c, node) && !peers_has(&c->awaited, node))
                                c->awaited.nodes[c->awaited.n++] = node;
                }
        }
        return !c->awaited.known || c->awaited.n > 0;
}

bool round_all_know(const struct member *members, size_t n, const struct choice *c, uint8_t flag) {
        for (size_t i = 0; i < n; i++)
                if (members[i].in_round && !c->aside[i] && !(members[i].state.flags & flag))
                        return false;
        return true;
}

void round_minority(struct choice *c, enum repl_obstacle obstacle, const char *why) {
        c->kind = CHOICE_MINORITY;
        c->obstacle = obstacle;
        c->why = why;
}

/* The founder before its first epoch: nobody else joins, and so has the cluster's id, before the
 * founder's promise is on its medium (join.c). Where it has promised nothing, nobody has ever
 * acknowledged anything that could have been forgotten. */
static bool is_beginning(const struct member *members, size_t n, const struct choice *c) {
        for (size_t i = 0; i < n; i++) {
                const struct wire_state *s = &members[i].state;
                if (members[i].in_round && !c->aside[i] && !cluster_id_is_none(s->cluster_id) &&
                    (s->promised > 0 || (s->flags & STATE_FORGETFUL)))
                        return false;
        }
        return true;
}

/* A survivor's tree is up to date, and so is its count of the witnesses. Forced figures are an
 * administrator's order. */
static bool has_valid_count(const struct member *members, size_t i, const struct choice *c) {
        const struct election_info *info = info_of(members, i, c);
        return info && (info->survivor || members[i].state.flags & STATE_FORCED);
}

/* Whether some of the members have a quorum by themselves, by a valid count. Others that join them
 * must not take it away by naming fewer extra votes. */
static bool have_own_quorum(const struct member *members, size_t n, const struct choice *c,
                            uint64_t needed, uint64_t *ret_extra) {
        if (!round_all_know(members, n, c, STATE_WEIGHS_SIDES) ||
            repl_variant(VARIANT_FEWEST_EXTRA_VOTES))
                return false;
        for (size_t i = 0; i < n; i++) {
                const uint64_t extra = members[i].state.extra;
                uint64_t votes = 0;
                for (size_t k = 0; k < n; k++)
                        if (has_valid_count(members, k, c) && members[k].state.extra >= extra)
                                votes += members[k].state.votes;
                if (has_valid_count(members, i, c) && votes + extra >= needed) {
                        *ret_extra = extra;
                        return true;
                }
        }
        return false;
}

bool round_has_quorum(const struct member *members, size_t n, bool forgive, struct choice *c) {
        uint64_t votes = 0, has_flushed = 0, remember = 0, expected = 0, extra = UINT32_MAX,
                 needed = 1;
        bool forced = false;
        for (size_t i = 0; i < n; i++) {
                const struct wire_state *s = &members[i].state;
                if (!members[i].in_round || c->aside[i])
                        continue;
                if (!(s->flags & STATE_QUORATE)) {
                        round_minority(c, OBSTACLE_NO_QUORUM, "no quorum");
                        return false;
                }
                votes += s->votes;
                if (member_has_flushed(&members[i]))
                        has_flushed += s->votes;
                /* an empty node remembers nothing either */
                bool forgetful = (s->flags & STATE_FORGETFUL) || cluster_id_is_none(s->cluster_id);
                if (!forgetful || repl_variant(VARIANT_FORGETFUL_VOTES))
                        remember += s->votes;
                expected = MAX_OF(expected, (uint64_t)s->expected);
                needed = MAX_OF(needed, (uint64_t)s->needed);
                extra = MIN_OF(extra, (uint64_t)s->extra);
                c->weak = c->weak || (s->flags & STATE_WEAK);
                forced = forced || (s->flags & STATE_FORCED);
        }
        if (remember + extra < needed)
                (void)have_own_quorum(members, n, c, needed, &extra); /* else the fewest count */
        c->needed = (uint32_t)needed;
        c->extra = (uint32_t)extra;
        c->complete = !forced && votes + extra >= expected;
        if (votes + extra < needed) {
                round_minority(c, OBSTACLE_FEW_VOTES,
                               "the online members do not have enough votes for a quorum");
                return false;
        }
        c->beginning = is_beginning(members, n, c);
        /* A device remembers nothing: a majority may share only a forgetful member with the last
         * epoch. */
        bool unsure = c->weak && 2 * remember <= expected && may_be_stale(members, n, c);
        c->stale = unsure && 2 * votes <= expected;
        if (c->stale && !forgive) {
                c->kind = CHOICE_HOLD;
                return false;
        }
        if ((remember + extra >= needed && (!unsure || c->stale)) || c->beginning)
                return true;
        c->forgiven = true;
        if (votes + extra >= expected || forgive)
                return true;
        c->kind = CHOICE_HOLD;
        c->risks_flushed = has_flushed + extra < needed || (unsure && 2 * has_flushed <= expected);
        c->obstacle = OBSTACLE_FORGETFUL;
        c->why = "too many members may have lost acknowledged writes: waiting for the other nodes";
        return false;
}

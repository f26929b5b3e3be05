/* slow.c: see admin/slow.h. docs/internals/protocol.md has the format of the key. */
#include "admin/slow.h"

#include "base/disk_wait.h"
#include "base/env.h"
#include "base/log.h"
#include "common/report_text.h"

#include <glib.h>
#include <stdatomic.h>
#include <unistd.h>

#define KEY       "coteried.slow.1"
#define HUNG_MS   5000u   /* in one call to the disk */
#define SAMPLE_MS 200     /* while others find this node slow */
#define IDLE_MS   5000    /* a node status or a change of role ends the wait */
#define RECENT_MS 90000u  /* for which a long call to the disk explains this node's slowness */
#define CAUSE_MS  4000u   /* for a late member to report its disk, before it is logged */
#define REPEAT_MS 300000u /* without findings, after which the same ones are logged again */

static const char *const symptoms[] = {[SLOW_DROPOUTS] = "dropouts",
                                       [SLOW_LATE] = "late",
                                       [SLOW_EXPELLED] = "expelled",
                                       [SLOW_FLAPPING] = "flapping",
                                       [SLOW_HUNG] = "hung"};

struct slow_findings {
        struct repl_slow items[REPL_MEMBERS_MAX];
        size_t n;
};

struct slow {
        const struct cluster *cluster;
        struct nodekeys *nodekeys;
        struct messages *messages;
        _Atomic uint64_t disk_slow_until_ms;
        /* The main thread's: */
        uint64_t sampled_ms, found_ms,
                began_ms;                       /* began: the present findings; 0: there are none */
        struct slow_findings logged, announced; /* in the daemon's log; in the cluster log */
};

struct slow *slow_new(const struct cluster *cluster, struct nodekeys *nodekeys,
                      struct messages *messages) {
        struct slow *s = NEW(struct slow);

        s->cluster = cluster;
        s->nodekeys = nodekeys;
        s->messages = messages;
        return s;
}

static struct repl_slow *find(struct slow_findings *list, uint32_t node) {
        for (size_t i = 0; i < list->n; i++)
                if (list->items[i].node == node)
                        return &list->items[i];
        return NULL;
}

/* Returns whether the list has learned something. */
static bool merge(struct slow_findings *list, struct repl_slow f) {
        struct repl_slow *known = find(list, f.node);

        if (!known && list->n == ARRAY_LEN(list->items))
                return false;
        if (!known) {
                list->items[list->n++] = f;
                return true;
        }
        bool news = f.symptom > known->symptom || (f.disk && !known->disk);
        if (f.symptom > known->symptom)
                known->symptom = f.symptom;
        known->delay_ms = MAX_OF(known->delay_ms, f.delay_ms);
        known->disk = known->disk || f.disk;
        return news;
}

static void merge_published(struct slow *s, uint32_t from, struct slow_findings *list) {
        g_autofree char *text = nodekeys_value(s->nodekeys, from, KEY);
        json_auto_t *entries = json_loads(text, 0, NULL);
        json_int_t node;
        int symptom, disk, seconds;

        for (size_t i = 0; i < json_array_size(entries); i++)
                if (json_unpack(json_array_get(entries, i), "[Iibi]", &node, &symptom, &disk,
                                &seconds) == 0 &&
                    node > 0 && symptom >= SLOW_DROPOUTS && symptom <= SLOW_HUNG && seconds >= 0)
                        (void)merge(list,
                                    (struct repl_slow){(uint32_t)node, (enum repl_symptom)symptom,
                                                       disk, (uint64_t)seconds * 1000, false});
}

static void publish(struct slow *s, const struct slow_findings *own) {
        g_autofree char *old = nodekeys_value(s->nodekeys, nodekeys_self(s->nodekeys), KEY);
        json_auto_t *entries = json_array();

        for (const struct repl_slow *f = own->items; f < own->items + own->n; f++)
                (void)json_array_append_new(entries,
                                            json_pack("[Iibi]", (json_int_t)f->node, f->symptom,
                                                      f->disk, (int)(f->delay_ms / 1000)));
        cleanup_free char *text = own->n > 0 ? json_dumps(entries, JSON_COMPACT) : NULL;
        if (strcmp(text ? text : "", old) != 0) /* after a failure, the next tick retries */
                (void)nodekeys_set(s->nodekeys, KEY, text, text ? strlen(text) : 0);
}

/* A node without a daemon holds up nobody, except by dropping out of the ring again. */
static void drop_absent(struct slow_findings *list, const struct repl_status *r) {
        size_t n = 0;

        for (const struct repl_slow *f = list->items; f < list->items + list->n; f++) {
                bool stays = f->symptom == SLOW_DROPOUTS || f->stepped_out;
                for (size_t i = 0; i < r->n_members; i++)
                        stays = stays || r->members[i].node == f->node;
                if (stays)
                        list->items[n++] = *f;
        }
        list->n = n;
}

static void collect(struct slow *s, const struct repl_status *r, struct slow_findings *own,
                    struct slow_findings *all) {
        struct repl_slow me = {.node = nodekeys_self(s->nodekeys), .disk = true};

        own->n = r->n_slow;
        memcpy(own->items, r->slow, sizeof(own->items));
        *all = *own;
        for (size_t i = 0; i < r->n_members; i++)
                if (r->members[i].node != me.node)
                        merge_published(s, r->members[i].node, all);
        drop_absent(all, r);
        const struct repl_slow *seen = find(all, me.node);
        if (disk_wait_oldest_ms() >= HUNG_MS)
                me.symptom = SLOW_HUNG;
        else if (seen && seen->symptom != SLOW_DROPOUTS && env_now_ms() < s->disk_slow_until_ms)
                me.symptom = seen->symptom;
        else
                return;
        (void)merge(own, me);
        (void)merge(all, me);
}

/* --- in words */

static char *describe(const struct slow *s, const struct repl_slow *f) {
        char buf[CLUSTER_LABEL_SIZE];
        const char *node = s->cluster->standalone || f->node == 0
                                   ? "this node"
                                   : cluster_label(s->cluster, f->node, buf);
        const char *cause = f->disk ? "its disk is slow" : "its daemon is slow to answer";

        switch (f->symptom) {
        case SLOW_DROPOUTS:
                return g_strdup_printf("%s keeps dropping out of corosync's ring", node);
        case SLOW_LATE:
                return g_strdup_printf("%s delayed writes by about %.1f s in the last minute: %s",
                                       node, (double)MAX_OF(f->delay_ms, REPL_LATE_MS) / 1000,
                                       cause);
        case SLOW_EXPELLED:
                return g_strdup_printf("%s is no longer waited for: %s", node,
                                       f->disk ? cause : "its daemon did not answer");
        case SLOW_FLAPPING:
                return g_strdup_printf("%s is expelled again and again: %s", node, cause);
        default:
                return g_strdup_printf("%s cannot save changes: its disk hangs or is frozen", node);
        }
}

static const char *remedy(const struct repl_slow *f) {
        if (f->symptom == SLOW_DROPOUTS)
                return "check that node's network and load; each dropout blocks all writes";
        if (f->symptom == SLOW_HUNG)
                return "check the disk of its database and dmesg, or end the freeze with "
                       "fsfreeze -u; the node then resumes by itself";
        if (f->disk && f->symptom == SLOW_EXPELLED)
                return "check the disk of its database; the node rejoins once that keeps up";
        if (f->disk)
                return "check the disk of its database; if the others have a quorum without it, "
                       "stop coterie there meanwhile";
        if (f->symptom == SLOW_EXPELLED)
                return "run `coterie doctor` there: its disk may be frozen, or its daemon stopped";
        return "check its load, memory and swapping, and run `coterie doctor` there; if the others "
               "have a quorum without it, stop coterie there meanwhile";
}

json_t *slow_status(struct slow *s) {
        struct engine_status status;
        struct slow_findings own, all;
        json_t *list = json_array();

        engine_status(s->cluster->engine, &status);
        collect(s, &status.repl, &own, &all);
        for (const struct repl_slow *f = all.items; f < all.items + all.n; f++) {
                g_autofree char *text = describe(s, f);
                (void)json_array_append_new(
                        list, json_pack("{sIsssbsIsoss}", "node", (json_int_t)f->node, "symptom",
                                        symptoms[f->symptom], "disk", f->disk, "delay_ms",
                                        (json_int_t)f->delay_ms, "finding", report_text(text),
                                        "remedy", remedy(f)));
        }
        return list;
}

/* --- the main thread */

static void ignore(void *ctx, const struct op_result *result) {
        (void)ctx;
        (void)result; /* the log of each daemon has the line too */
}

static void tell(struct slow *s, const struct repl_status *r, struct slow_findings *all) {
        const struct op_caller self = {.pid = (int32_t)getpid(), .program = "coteried"};
        uint32_t speaker = 0; /* the first healthy member writes to the cluster log */

        for (size_t i = r->n_members; i-- > 0;)
                if (r->members[i].synced && !find(all, r->members[i].node))
                        speaker = r->members[i].node;
        for (const struct repl_slow *f = all->items; f < all->items + all->n; f++) {
                if (f->symptom == SLOW_LATE && !f->disk && s->found_ms - s->began_ms < CAUSE_MS)
                        continue;
                g_autofree char *finding = describe(s, f);
                g_autofree char *line = g_strconcat(finding, "; ", remedy(f), NULL);
                if (merge(&s->logged, *f))
                        log_warning("slow member: %s", line);
                if (r->primary && speaker == nodekeys_self(s->nodekeys) && merge(&s->announced, *f))
                        (void)messages_say(s->messages, &self, LOG_LEVEL_WARNING, NULL, line,
                                           strlen(line), ignore, NULL);
        }
}

/* A call also takes long if the whole daemon does not run. The disk is to blame only if this thread
 * ran on time meanwhile. */
static void sample_disk(struct slow *s, uint64_t now_ms) {
        uint64_t elapsed_ms = now_ms - s->sampled_ms;

        if (elapsed_ms < SAMPLE_MS)
                return;
        if (elapsed_ms < SAMPLE_MS * UINT64_C(2) &&
            disk_wait_oldest_ms() >= SAMPLE_MS * UINT64_C(2))
                s->disk_slow_until_ms = now_ms + RECENT_MS;
        s->sampled_ms = now_ms;
}

int slow_tick(struct slow *s) {
        uint64_t now_ms = env_now_ms();
        struct engine_status status;
        struct slow_findings own, all;

        sample_disk(s, now_ms);
        engine_status(s->cluster->engine, &status);
        collect(s, &status.repl, &own, &all);
        publish(s, &own);
        if (now_ms - s->found_ms > REPEAT_MS)
                s->logged.n = s->announced.n = 0;
        if (all.n > 0)
                s->found_ms = now_ms;
        s->began_ms = all.n > 0 ? s->began_ms ?: now_ms : 0;
        tell(s, &status.repl, &all);
        return find(&all, nodekeys_self(s->nodekeys)) ? SAMPLE_MS : IDLE_MS;
}

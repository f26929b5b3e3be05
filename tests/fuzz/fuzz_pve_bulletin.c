/* fuzz_pve_bulletin.c: what other nodes send to the pmxcfs profile.
 *
 * Checked: what is taken from a bulletin can be saved and loaded again; a metric leads to a file
 * below the RRD directory, and to an update of one word. */
#include "profile_rig.h"
#include "pve2/rrd_schema.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_metric(const struct status_value *v) {
        CLEANUP(rrd_sample_done) struct rrd_sample sample = {0};
        g_autofree char *value = g_strndup(v->len > 0 ? (const char *)v->data : "", v->len);

        if (!g_str_has_prefix(v->key, "rrd/") || !rrd_sample_parse(v->key + 4, value, &sample))
                return;
        g_autofree char *path = g_strconcat("/", sample.file, NULL);
        g_autofree char *canonical = g_canonicalize_filename(path, NULL);
        POST(strcmp(path, canonical) == 0 && !strpbrk(sample.update, " \n@"));
}

static void take_value(void *service, const char *node, const struct status_value *v) {
        (void)status_set(((struct service *)service)->status, node, v); /* it may refuse */
        check_metric(v);
}

static void take_entry(void *service, const struct log_entry *x) {
        logbook_merge(((struct service *)service)->logbook, x);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(enc_done) struct enc saved;
        struct profile_rig rig;
        struct dec d;

        profile_rig_init(&rig, "", 0);
        (void)bulletin_read(data, size,
                            &(struct bulletin_reader){take_value, take_entry, &rig.service});
        enc_init(&saved, GIB);
        status_save(rig.service.status, &saved);
        logbook_save(rig.service.logbook, &saved);
        dec_init(&d, saved.data, saved.len);
        peers_load(rig.service.peers, &d);
        POST(dec_finish(&d) == 0);
        profile_rig_done(&rig);
        return 0;
}

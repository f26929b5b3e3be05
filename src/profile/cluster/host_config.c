/* host_config.c: see host_config.h. */
#include "host_config.h"

#include "base/child.h"
#include "base/hold.h"
#include "base/program.h"
#include "base/waker.h"
#include "config/conf_rollout.h"
#include "config/corosync_check.h"
#include "config/corosync_conf.h"
#include "site.h"
#include "stored.h"

#include <glib.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <unistd.h>

#define RELOAD_DELAY_MS 1000u /* for the other nodes to install their files */
#define POLL_MS         100
#define RETRY_MS        10000u

#define SAVE_AGAIN "correct " SITE_MOUNT "/corosync.conf"
#define RELOAD_OR_RESTART                                                                          \
        "a new address or transport needs a restart of corosync on each node; `coterie doctor` "   \
        "says whether this change does"

/* The last change of the tree's copy. */
struct revision {
        uint64_t number; /* counts them */
        uint64_t seq;    /* 0: found at the start, or taken over with another tree */
        uint32_t origin;
        bool live; /* its origin reloads corosync on all nodes, a moment after this one has it */
};

struct host_config {
        const struct extension_host *host;
        void (*warn)(void *ctx, const char *text);
        void *warn_ctx;
        pthread_mutex_t lock;               /* comes last */
        char *refusal;                      /* of the latest revision, or NULL; protected by lock */
        _Atomic uint64_t installed_version; /* of that revision; 0 if it is not installed */
        /* Protected by the state's lock: */
        struct revision latest;
        struct attr file;
        /* The main thread's: */
        uint64_t handled; /* a revision's number */
        uint64_t retry_at_ms, reload_at_ms;
        uint64_t missed_version; /* of the host's file, if corosync may still run with an older one
                                  */
        pid_t reloader;
        int reloader_output;       /* open while there is one */
        _Atomic uint64_t finished; /* like handled, but after the reload; any thread reads it */
};

struct host_config *host_config_new(const struct extension_host *host,
                                    void (*warn)(void *ctx, const char *text), void *ctx) {
        struct host_config *h = NEW(struct host_config);

        *h = (struct host_config){.host = host, .warn = warn, .warn_ctx = ctx, .latest.number = 1};
        (void)pthread_mutex_init(&h->lock, NULL);
        (void)stored_changed(shared_state_read(host->state)->tree, TREE_COROSYNC, &h->file);
        shared_state_done_read(host->state);
        return h;
}

void host_config_free(struct host_config *h) {
        if (!h)
                return;
        (void)pthread_mutex_destroy(&h->lock);
        g_free(h->refusal);
        free(h);
}

void host_config_applied(struct host_config *h, const struct engine_operation *o, bool live) {
        if (!stored_changed(o->tree, TREE_COROSYNC, &h->file))
                return;
        h->latest = (struct revision){h->latest.number + 1, o->pos.seq, o->changes->origin, live};
        waker_wake(h->host->wake);
}

void host_config_replaced(struct host_config *h) {
        h->latest = (struct revision){.number = h->latest.number + 1};
        waker_wake(h->host->wake);
}

/* 0 if the text has no config_version, or cannot be parsed. */
static uint64_t version_of(const char *text, size_t len) {
        cleanup_free struct conf *conf = NEW(struct conf);
        char reason[256];

        return len > 0 && conf_parse(text, len, conf, reason, sizeof(reason)) == 0 ? conf->version
                                                                                   : 0;
}

enum installation { NOT_INSTALLED, ALREADY_INSTALLED, INSTALLED, INSTALLATION_FAILED };

/* What keeps the text from replacing the host's version, with a remedy; or NULL. g_free it. */
static char *find_fault(const char *text, size_t len, uint64_t present_version) {
        cleanup_free struct conf *conf = NEW(struct conf);
        char reason[256];

        if (conf_parse(text, len, conf, reason, sizeof(reason)) < 0)
                return g_strdup_printf("it is malformed: %s; " SAVE_AGAIN, reason);
        if (conf->version == 0 || conf->version < present_version)
                return g_strdup_printf("its config_version is missing, or lower than the host's, "
                                       "which is %" PRIu64 "; " SAVE_AGAIN,
                                       present_version);
        /* Only the text counts: this host may get its key, or its entry, later. */
        g_autofree char *terminated = g_strndup(text, len);
        g_autofree char *complaint = corosync_check(terminated, NULL, true);
        return complaint ? g_strdup_printf("corosync refuses it: %s; " SAVE_AGAIN, complaint)
                         : NULL;
}

/* Sets *ret_cause if there is a text, and it is not installed. g_free it. */
static enum installation install(const char *text, size_t len, char **ret_cause) {
        g_autofree char *present = NULL;
        g_autofree char *directory = g_path_get_dirname(SITE_COROSYNC);
        gsize present_len = 0;

        (void)g_file_get_contents(SITE_COROSYNC, &present, &present_len, NULL); /* may be absent */
        if (len == 0)
                return NOT_INSTALLED;
        if (present_len == len && memcmp(present, text, len) == 0)
                return ALREADY_INSTALLED;
        *ret_cause = find_fault(text, len, version_of(present, present_len));
        if (*ret_cause)
                return NOT_INSTALLED;
        (void)g_mkdir_with_parents(directory, 0755); /* a failure shows below */
        cleanup_free char *failure = replace_keeping_old(SITE_COROSYNC, text, len, 0644);
        if (failure) {
                *ret_cause = g_strdup_printf("%s; the daemon keeps trying", failure);
                return INSTALLATION_FAILED;
        }
        log_notice("installed version %" PRIu64 " of corosync.conf", version_of(text, len));
        return INSTALLED;
}

/* Either argument may be NULL. A failure that is tried again is logged only once. */
static void set_refusal(struct host_config *h, const char *doubt, const char *cause) {
        char *refusal = NULL;

        if (doubt)
                refusal = g_strdup_printf(
                        "the tree's corosync.conf is not installed, because it is not trusted: %s",
                        doubt);
        else if (cause)
                refusal = g_strdup_printf("the tree's corosync.conf is not installed: %s", cause);
        if (refusal && (h->retry_at_ms == 0 || g_strcmp0(refusal, h->refusal) != 0)) {
                log_warning("%s", refusal);
                h->warn(h->warn_ctx, refusal);
        }
        HOLD(&h->lock);
        g_free(h->refusal);
        h->refusal = refusal;
}

void host_config_fault(struct host_config *h, char *buf, size_t size) {
        const uint64_t installed = h->installed_version;
        struct net_cluster_info info;

        if (cluster_info(h->host->cluster, &info) && info.connected &&
            info.config_version < installed)
                (void)g_snprintf(buf, size,
                                 "version %" PRIu64 " of corosync.conf is installed, but corosync "
                                 "still runs %" PRIu64 "; " RELOAD_OR_RESTART,
                                 installed, (uint64_t)info.config_version);
        HOLD(&h->lock);
        if (h->refusal)
                (void)g_strlcpy(buf, h->refusal, size);
}

/* A change that a partition may still take back must not reach the host. */
static bool is_stable(const struct host_config *h, uint64_t seq) {
        struct engine_status status;

        engine_status(h->host->cluster->engine, &status);
        return status.repl.stable_seq >= seq;
}

/* Returns whether the latest revision has been dealt with. */
static bool follow_tree(struct host_config *h, uint64_t now_ms) {
        struct net *net = h->host->cluster->net;
        CLEANUP(enc_done) struct enc text;

        enc_init(&text, LIMIT_FILE_SIZE_MAX);
        const struct tree *t = shared_state_read(h->host->state)->tree;
        struct revision latest = h->latest;
        const char *doubt = latest.number != h->handled ? stored_corosync_doubt(t) : NULL;
        if (latest.number != h->handled && !doubt)
                (void)stored_read(t, TREE_COROSYNC, &text); /* an absent file is an empty text */
        shared_state_done_read(h->host->state);
        if (latest.number == h->handled)
                return true;
        if (now_ms < h->retry_at_ms || (latest.seq > 0 && !is_stable(h, latest.seq)))
                return false;
        g_autofree char *cause = NULL;
        const enum installation outcome = install((const char *)text.data, text.len, &cause);
        set_refusal(h, doubt, cause);
        h->retry_at_ms = outcome == INSTALLATION_FAILED ? now_ms + RETRY_MS : 0;
        if (outcome == INSTALLATION_FAILED)
                return false;
        h->installed_version =
                outcome == NOT_INSTALLED ? 0 : version_of((const char *)text.data, text.len);
        if (outcome == INSTALLED && latest.live && latest.origin == net->ops->node_id(net))
                h->reload_at_ms = now_ms + RELOAD_DELAY_MS;
        if (outcome != NOT_INSTALLED && !latest.live)
                h->missed_version = h->installed_version;
        h->handled = latest.number;
        return true;
}

/* The others reloaded while this node was away. A corosync that starts later reads the file itself.
 */
static void follow_missed_version(struct host_config *h, uint64_t now_ms) {
        struct net_cluster_info info;

        if (h->missed_version == 0 || !cluster_info(h->host->cluster, &info) || !info.connected)
                return;
        if (info.config_version < h->missed_version)
                h->reload_at_ms = now_ms + RELOAD_DELAY_MS;
        h->missed_version = 0;
}

static void reload_failed(const struct host_config *h, const char *reason) {
        g_autofree char *text = g_strdup_printf(
                "corosync has not reloaded its configuration: %s; " RELOAD_OR_RESTART, reason);

        log_error("%s", text);
        h->warn(h->warn_ctx, text);
}

static void start_reload(struct host_config *h) {
        cleanup_fd int output = memfd_create("reload", MFD_CLOEXEC);
        const struct child c = {.argv = CHILD_ARGV("corosync-cfgtool", "-R"),
                                .fds = {CHILD_NULL, output, output},
                                .isolated = true};
        errint_t r = output < 0 ? -errno : child_start(&c, &h->reloader);

        h->reload_at_ms = 0;
        if (r < 0)
                reload_failed(h, r == -ENOENT ? "corosync-cfgtool is not installed" : strerror(-r));
        else
                h->reloader_output = steal_fd(&output);
}

/* From corosync 3.1.9 on, the tool prints the cause of some failures. */
static void reap_reloader(struct host_config *h) {
        char output[400] = "";
        int status = 0;

        if (h->reloader == 0 || !child_has_ended(h->reloader, &status))
                return;
        h->reloader = 0;
        cleanup_fd int fd = h->reloader_output;
        if (status == 0)
                return;
        const bool has_output = pread(fd, output, sizeof(output) - 1, 0) > 0;
        reload_failed(h, has_output ? program_one_line(output) : "corosync-cfgtool failed");
}

int host_config_tick(struct host_config *h) {
        uint64_t now_ms = env_monotonic_ms(env_system());
        bool current = follow_tree(h, now_ms);

        follow_missed_version(h, now_ms);
        reap_reloader(h);
        if (h->reload_at_ms != 0 && now_ms >= h->reload_at_ms && h->reloader == 0)
                start_reload(h);
        if (!current || h->reload_at_ms != 0 || h->reloader != 0)
                return POLL_MS;
        h->finished = h->handled;
        return -1;
}

void host_config_await(const struct host_config *h) {
        const uint64_t until_ms = env_now_ms() + h->host->options->ack_timeout.number * 3 / 4;

        (void)shared_state_read(h->host->state);
        const uint64_t wanted = h->latest.number;
        shared_state_done_read(h->host->state);
        while (h->finished < wanted && env_now_ms() < until_ms)
                (void)usleep(POLL_MS * 1000); /* an early end only shortens the wait */
}

void host_config_stop(struct host_config *h) {
        /* Long enough for the delay and the reload; a corosync that hangs is not waited for. */
        for (unsigned waited_ms = 0; waited_ms < 2 * RELOAD_DELAY_MS; waited_ms += POLL_MS) {
                if (h->reload_at_ms == 0 && h->reloader == 0)
                        return;
                (void)usleep(POLL_MS * 1000); /* an early end only shortens the wait */
                (void)host_config_tick(h);
        }
}

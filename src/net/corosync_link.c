/* corosync_link.c: see corosync_link.h. CS_OK is 1: every code is compared with it by name. */
#include "base/hold.h"
#include "base/proc.h"
#include "corosync_link.h"
#include "base/env.h"
#include "net/placeholder.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define VACANCY_POLL_MS 2
#define EXITING_MS      200u  /* for a process that has just released the run directory */
#define LEAVING_MS      3000u /* for one that has exited */

#define RELOAD_MS 2000u /* in which all members have recounted */

/* Each of corosync's libraries keeps its handles in one table per process, which libqb changes without a lock. Two threads that connect
 * at once can get the same slot, and one of them is left with a handle that never works. */
pthread_mutex_t link_handles_lock = PTHREAD_MUTEX_INITIALIZER;

errint_t link_error_of(cs_error_t code) {
        switch (code) {
        case CS_OK:
                return 0;
        case CS_ERR_TRY_AGAIN:
        case CS_ERR_QUEUE_FULL:
        case CS_ERR_BUSY:
                return -EAGAIN;
        case CS_ERR_ACCESS:
        case CS_ERR_SECURITY:
                return -EACCES;
        case CS_ERR_NO_MEMORY:
                return -ENOMEM;
        case CS_ERR_TOO_BIG:
                return -EMSGSIZE;
        case CS_ERR_NOT_EXIST:
                return -ENOENT;
        default:
                return -ENOTCONN;
        }
}

/* For the calls that connect. Each connection needs files in /dev/shm. */
static errint_t error_of_connecting(cs_error_t code) {
        if (code == CS_ERR_NO_SPACE)
                return -ENOSPC;
        return link_error_of(code);
}

/* What corosync still delivers after that, the other members may never get. */
static bool has_left(const struct corosync_link *l) {
        return l->leave != LEAVE_NONE && !l->joined;
}

static struct corosync_link *link_of_cpg(cpg_handle_t handle) {
        void *context = NULL;

        if (cpg_context_get(handle, &context) != CS_OK)
                return NULL;
        return context;
}

static int member_cmp(const void *a, const void *b) {
        const struct net_member *x = a, *y = b;

        if (x->node != y->node)
                return x->node < y->node ? -1 : 1;
        return x->pid < y->pid ? -1 : x->pid > y->pid;
}

/* Tells the view that the callbacks have put together, once both halves are known and we are part of it. */
static void tell_view(struct corosync_link *l) {
        if (!l->view_pending || !l->has_ring || !l->has_members || !l->joined || l->twice)
                return;
        l->view_pending = false;
        l->handler->view(l->handler->ctx, l->ring, l->members, l->n_members);
}

static void on_deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid, void *msg, size_t len) {
        struct corosync_link *l = link_of_cpg(handle);

        (void)group; /* we join one only */
        if (!l || has_left(l))
                return;
        tell_view(l);
        l->delivered = true;
        l->handler->deliver(l->handler->ctx, (struct net_member){.node = node, .pid = pid}, msg, len);
}

static void on_confchg(cpg_handle_t handle, const struct cpg_name *group, const struct cpg_address *members, size_t n_members,
                       const struct cpg_address *left, size_t n_left, const struct cpg_address *joined, size_t n_joined) {
        struct corosync_link *l = link_of_cpg(handle);

        (void)group;
        (void)left; /* the list of members says it all; its order differs between nodes */
        (void)n_left;
        (void)joined;
        (void)n_joined;
        if (!l)
                return;
        l->n_members = MIN_OF(n_members, ARRAY_LEN(l->members));
        bool was_in = l->joined;
        l->joined = false;
        for (size_t i = 0; i < l->n_members; i++) {
                bool mine = members[i].nodeid == l->node;
                l->members[i] = (struct net_member){.node = members[i].nodeid, .pid = members[i].pid};
                l->joined |= mine && members[i].pid == (uint32_t)getpid();
                l->twice |= mine && members[i].pid != (uint32_t)getpid() && !placeholder_is_expected(members[i].pid) && !was_in; /* who was there first stays */
        }
        qsort(l->members, l->n_members, sizeof l->members[0], member_cmp);
        l->has_members = true;
        votes_group_changed(&l->votes, l->members, l->n_members);
        l->view_pending = true;
}

static void on_totem(cpg_handle_t handle, struct cpg_ring_id ring, uint32_t n_nodes, const uint32_t *nodes) {
        struct corosync_link *l = link_of_cpg(handle);

        (void)n_nodes; /* nodes without a daemon do not matter here */
        (void)nodes;
        if (!l)
                return;
        l->ring = (struct net_ring){.node = ring.nodeid, .seq = ring.seq};
        l->has_ring = true;
        l->view_pending = true;
}

static void read_text(cmap_handle_t cmap, const char *key, char *buf, size_t size) {
        char *text = NULL;

        if (cmap_get_string(cmap, key, &text) != CS_OK)
                return;
        (void)snprintf(buf, size, "%s", text);
        free(text);
}

/* If the key is nodelist.node.N.nodeid, reads that node. */
static bool read_node(cmap_handle_t cmap, const char *key, struct listed_node *ret) {
        const char *dot = strrchr(key, '.');
        struct listed_node node = {.votes = 1};
        char other[CMAP_KEYNAME_MAXLEN + 16];

        if (!dot || strcmp(dot, ".nodeid") != 0 || cmap_get_uint32(cmap, key, &node.id) != CS_OK)
                return false;
        (void)snprintf(other, sizeof other, "%.*s.name", (int)(dot - key), key);
        read_text(cmap, other, node.name, sizeof node.name);
        (void)snprintf(other, sizeof other, "%.*s.quorum_votes", (int)(dot - key), key);
        (void)cmap_get_uint32(cmap, other, &node.votes); /* optional */
        *ret = node;
        return true;
}

static int node_cmp(const void *a, const void *b) {
        const struct listed_node *x = a, *y = b;

        return x->id < y->id ? -1 : x->id > y->id;
}

static void read_totem(cmap_handle_t cmap, struct net_cluster_info *info) {
        *info = (struct net_cluster_info){0}; /* for the keys that are not there */
        read_text(cmap, "totem.cluster_name", info->cluster_name, sizeof info->cluster_name);
        (void)cmap_get_uint64(cmap, "totem.config_version", &info->config_version);
        (void)cmap_get_uint32(cmap, "runtime.config.totem.token", &info->token_ms);
        (void)cmap_get_uint32(cmap, "runtime.config.totem.consensus", &info->consensus_ms);
}

static errint_t read_config(struct corosync_link *l) {
        struct nodelist *list = &l->nodelist;
        char key[CMAP_KEYNAME_MAXLEN + 1], model[16] = "";
        cmap_iter_handle_t iter;
        cs_error_t code = cmap_iter_init(l->cmap, "nodelist.node.", &iter);

        if (code != CS_OK)
                return link_error_of(code);
        list->n = 0;
        while ((code = cmap_iter_next(l->cmap, iter, key, NULL, NULL)) == CS_OK)
                if (list->n < ARRAY_LEN(list->node) && read_node(l->cmap, key, &list->node[list->n]))
                        list->n++;
        (void)cmap_iter_finalize(l->cmap, iter); /* at worst it is freed with the connection */
        if (code != CS_ERR_NO_SECTIONS)
                return link_error_of(code);
        qsort(list->node, list->n, sizeof list->node[0], node_cmp);
        read_text(l->cmap, "quorum.device.model", model, sizeof model);
        l->votes.device_configured = model[0] != '\0';
        read_totem(l->cmap, &l->config);
        knet_links_configure(&l->knet, l->cmap);
        l->config_stale = false;
        l->info_new = true;
        return 0;
}

static void tell_verdict(struct corosync_link *l) {
        l->info_new = true;
        l->handler->quorum(l->handler->ctx, &l->votes.verdict);
}

static void check_device_votes(struct corosync_link *l) {
        for (size_t i = 0; i < l->nodelist.n; i++)
                l->info_new |= votes_check_device(&l->votes, &l->nodelist.node[i]);
}

static void on_quorum(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring, uint32_t n_nodes, const uint32_t *nodes) {
        const void *context = NULL;
        struct corosync_link *l;

        if (quorum_context_get(handle, &context) != CS_OK || !context)
                return;
        l = (struct corosync_link *)(uintptr_t)context;
        if (votes_notice(&l->votes, (struct repl_ring){.node = ring.nodeid, .seq = ring.seq}, quorate != 0, nodes, n_nodes))
                tell_verdict(l);
        check_device_votes(l); /* a new node's daemon can be synced before the next recount */
}

errint_t link_recount(struct corosync_link *l) {
        int news = votes_recount(&l->votes);

        if (news > 0)
                tell_verdict(l);
        if (news >= 0)
                check_device_votes(l);
        return MIN_OF(news, 0);
}

static errint_t open_cpg(struct corosync_link *l) {
        static const cpg_model_v1_data_t model = {.model = CPG_MODEL_V1,
                                                  .cpg_deliver_fn = on_deliver,
                                                  .cpg_confchg_fn = on_confchg,
                                                  .cpg_totem_confchg_fn = on_totem,
                                                  .flags = CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
        errint_t e = error_of_connecting(cpg_model_initialize(&l->cpg, CPG_MODEL_V1, (cpg_model_data_t *)(uintptr_t)&model /* only read */, l));

        if (e < 0)
                return e;
        l->has_cpg = true;
        if (cpg_fd_get(l->cpg, &l->cpg_fd) != CS_OK)
                return -ENOTCONN;
        return link_error_of(cpg_local_get(l->cpg, &l->node));
}

static errint_t open_quorum(struct corosync_link *l) {
        static const quorum_model_v1_data_t model = {.model = QUORUM_MODEL_V1, .quorum_notify_fn = on_quorum};
        uint32_t type = 0;
        errint_t e;

        e = error_of_connecting(votequorum_initialize(&l->votequorum, NULL));
        if (e < 0)
                return e;
        l->has_votequorum = true;
        l->votes = (struct votes){.handle = l->votequorum, .quorum = {.self = l->node, .nodelist = &l->nodelist}};
        e = error_of_connecting(
                quorum_model_initialize(&l->quorum, QUORUM_MODEL_V1, (quorum_model_data_t *)(uintptr_t)&model /* only read */, &type, l));
        if (e < 0)
                return e;
        l->has_quorum = true;
        if (type != QUORUM_SET)
                return -EPROTONOSUPPORT;
        if (quorum_fd_get(l->quorum, &l->quorum_fd) != CS_OK)
                return -ENOTCONN;
        return link_error_of(quorum_trackstart(l->quorum, CS_TRACK_CHANGES | CS_TRACK_CURRENT));
}

/* Another process of this node in the group: found out before joining, so that the others see nothing of it. Its pid, or 0. */
static pid_t taken_by(struct corosync_link *l, struct cpg_name *group) {
        struct cpg_address members[CPG_MEMBERS_MAX];
        int n = 0;

        if (cpg_membership_get(l->cpg, group, members, &n) != CS_OK) /* then joining will tell */
                return 0;
        for (int i = 0; i < n; i++)
                if (members[i].nodeid == l->node && members[i].pid != (uint32_t)getpid() && !placeholder_is_expected(members[i].pid))
                        return (pid_t)members[i].pid;
        return 0;
}

/* A daemon that has crashed stays in the group until corosync has told the ring. */
static errint_t await_vacancy(struct corosync_link *l, struct cpg_name *group) {
        const uint64_t began_ms = env_now_ms();

        for (pid_t pid; (pid = taken_by(l, group)) != 0; (void)poll(NULL, 0, VACANCY_POLL_MS)) {
                bool exited = proc_has_exited(pid);
                if (env_now_ms() - began_ms >= (exited ? LEAVING_MS : EXITING_MS))
                        return exited ? -EINPROGRESS : -EEXIST;
        }
        return 0;
}

/* Nodes and the quorum device are changed, added and removed while corosync runs. */
static void on_config(cmap_handle_t handle, cmap_track_handle_t track, int32_t event, const char *key, struct cmap_notify_value new_value,
                      struct cmap_notify_value old_value, void *context) {
        struct corosync_link *l = context;

        (void)handle;
        (void)track;
        (void)event;
        (void)key; /* whatever it was, all is read again */
        (void)new_value;
        (void)old_value;
        l->config_stale = true;
        l->reloaded_ms = env_monotonic_ms(env_system());
}

static errint_t open_cmap(struct corosync_link *l) {
        const int32_t changes = CMAP_TRACK_ADD | CMAP_TRACK_DELETE | CMAP_TRACK_MODIFY | CMAP_TRACK_PREFIX;
        cmap_track_handle_t track;
        errint_t e = error_of_connecting(cmap_initialize(&l->cmap));

        if (e < 0)
                return e;
        l->has_cmap = true;
        if (cmap_fd_get(l->cmap, &l->cmap_fd) != CS_OK)
                return -ENOTCONN;
        e = link_error_of(cmap_track_add(l->cmap, "nodelist.", changes, on_config, l, &track));
        if (e == 0)
                e = link_error_of(cmap_track_add(l->cmap, "quorum.", changes, on_config, l, &track));
        if (e == 0)
                e = link_error_of(cmap_track_add(l->cmap, "totem.config_version", changes, on_config, l, &track));
        if (e == 0)
                e = link_error_of(cmap_track_add(l->cmap, "runtime.config.totem.", changes, on_config, l, &track));
        if (e == 0) /* a reload may bring nothing but a new key file */
                e = link_error_of(cmap_track_add(l->cmap, "config.reload_in_progress", changes, on_config, l, &track));
        return e < 0 ? e : read_config(l);
}

static errint_t join_group(struct corosync_link *l, const char *group) {
        struct cpg_name name = {.length = (uint32_t)strlen(group)};

        PRE(name.length > 0 && name.length < CPG_MAX_NAME_LENGTH);
        memcpy(name.value, group, name.length);
        errint_t e = await_vacancy(l, &name);
        return e < 0 ? e : link_error_of(cpg_join(l->cpg, &name));
}

static const char *reason_of(errint_t e) {
        switch ((int)e) {
        case -EACCES:
                if (geteuid() == 0) /* corosync admits root, but only root can give it the files of the connection */
                        return "no permission to open corosync's files in /dev/shm: if corosync runs as another user, add "
                               "CapabilityBoundingSet=CAP_DAC_OVERRIDE under [Service] with `systemctl edit coterie`, and restart "
                               "that unit";
                return "corosync refuses this process: run the daemon as root, or allow its user in /etc/corosync/uidgid.d";
        case -EPROTONOSUPPORT:
                return "corosync has no quorum provider: set `provider: corosync_votequorum` in corosync.conf";
        case -EEXIST:
                return LINK_TWICE;
        case -EINPROGRESS:
                return "corosync has not yet removed the previous daemon from the group";
        case -EAGAIN:
                return "corosync is busy starting or forming a ring";
        case -ENOSPC:
                return "no space is left in /dev/shm for a connection to corosync: remove files there, or enlarge it";
        case -ESHUTDOWN:
                return LINK_SHUTDOWN;
        case -ENOMEM:
                return "no memory for a connection to corosync";
        default:
                return "corosync is not running here: start it (systemctl start corosync)";
        }
}

/* The link also works without the watch, for which /dev/shm may have no room. */
static errint_t watch_shutdown(struct corosync_link *l, int wake) {
        errint_t e = shutdown_watch_start(wake, &l->shutdown);

        return e == -ESHUTDOWN || e == -EAGAIN ? e : 0;
}

errint_t link_open(struct corosync_link *l, const char *group, const struct net_handler *handler, int shutdown_wake, char *ret_reason,
                   size_t reason_size) {
        errint_t e;

        *l = (struct corosync_link){.handler = handler, .cpg_fd = -1, .quorum_fd = -1, .cmap_fd = -1};
        (void)pthread_mutex_lock(&link_handles_lock);
        e = open_cpg(l);
        if (e == 0)
                e = open_quorum(l);
        if (e == 0)
                e = open_cmap(l);
        (void)pthread_mutex_unlock(&link_handles_lock);
        if (e == 0 && shutdown_wake >= 0)
                e = watch_shutdown(l, shutdown_wake);
        if (e == 0)
                e = join_group(l, group);
        if (e < 0) {
                (void)snprintf(ret_reason, reason_size, "%s", reason_of(e));
                link_close(l);
                return -EAGAIN;
        }
        l->open = true;
        return 0;
}

void link_close(struct corosync_link *l) {
        /* Their errors say that the connection is gone already, which is what is wanted. */
        (void)pthread_mutex_lock(&link_handles_lock);
        if (l->has_cpg)
                (void)cpg_finalize(l->cpg);
        if (l->has_quorum)
                (void)quorum_finalize(l->quorum);
        if (l->has_votequorum)
                (void)votequorum_finalize(l->votequorum);
        knet_links_close(&l->knet);
        if (l->has_cmap)
                (void)cmap_finalize(l->cmap);
        (void)pthread_mutex_unlock(&link_handles_lock);
        shutdown_watch_stop(steal_pointer(&l->shutdown)); /* last, because it lets corosync go */
        l->has_cpg = l->has_quorum = l->has_votequorum = l->has_cmap = l->open = false;
        l->cpg_fd = l->quorum_fd = l->cmap_fd = -1;
}

/* One event, which saves asking in vain for a second: the caller's next wait tells. The notices of a view are taken together. */
static errint_t dispatch_cpg(struct corosync_link *l) {
        errint_t e = link_error_of(cpg_dispatch(l->cpg, CS_DISPATCH_ONE_NONBLOCKING));

        return e == 0 && l->view_pending ? link_error_of(cpg_dispatch(l->cpg, CS_DISPATCH_ALL)) : e;
}

errint_t link_dispatch(struct corosync_link *l, unsigned parts) {
        errint_t e;

        l->delivered = false;
        /* The configuration comes first: verdicts depend on it. */
        e = parts & LINK_CMAP ? link_error_of(cmap_dispatch(l->cmap, CS_DISPATCH_ALL)) : 0;
        if ((e < 0 && e != -EAGAIN) || (l->config_stale && read_config(l) < 0))
                return -ENOTCONN;
        e = parts & LINK_QUORUM ? link_error_of(quorum_dispatch(l->quorum, CS_DISPATCH_ALL)) : 0;
        if (e < 0 && e != -EAGAIN)
                return -ENOTCONN;
        /* After a reload, another member may start a round with the new votes. Ours must not be older. */
        if (parts & LINK_CPG && l->reloaded_ms != 0 && env_monotonic_ms(env_system()) < l->reloaded_ms + RELOAD_MS && votes_have_changed(&l->votes) &&
            link_recount(l) < 0)
                return -ENOTCONN;
        e = parts & LINK_CPG ? dispatch_cpg(l) : 0;
        if (e < 0 && e != -EAGAIN)
                return -ENOTCONN;
        if (has_left(l))
                return -ESHUTDOWN;
        if (l->twice)
                return -EEXIST;
        tell_view(l);
        return 0;
}

errint_t link_send(struct corosync_link *l, const struct iovec *iov, unsigned n_iov) {
        if (l->leave != LEAVE_NONE) /* corosync would drop the message, and log an error */
                return -EAGAIN;
        return link_error_of(cpg_mcast_joined(l->cpg, CPG_TYPE_AGREED, iov, n_iov));
}

void link_leave(struct corosync_link *l, const char *group) {
        struct cpg_name name = {.length = (uint32_t)strlen(group)};

        memcpy(name.value, group, name.length);
        (void)cpg_leave(l->cpg, &name); /* the connection is closed next, which leaves as well */
}

errint_t link_begin_leave(struct corosync_link *l, const char *group) {
        struct cpg_name name = {.length = (uint32_t)strlen(group)};

        if (l->leave == LEAVE_SENT)
                return 0;
        l->leave = LEAVE_WANTED;
        memcpy(name.value, group, name.length);
        errint_t e = link_error_of(cpg_leave(l->cpg, &name));
        if (e == 0)
                l->leave = LEAVE_SENT;
        return e;
}

/* corosync 3.1.7 goes on delivering to a process that has only left the group. The library keeps what a running cpg_dispatch needs, and
 * makes that call fail. */
void link_abandon(struct corosync_link *l, const char *group) {
        link_leave(l, group);
        (void)pthread_mutex_lock(&link_handles_lock);
        l->has_cpg = cpg_finalize(l->cpg) != CS_OK;
        (void)pthread_mutex_unlock(&link_handles_lock);
        l->open = false;
}

static bool lacks_quorum(cpg_handle_t cpg, votequorum_handle_t votequorum, const char *group, uint32_t witness_votes) {
        struct cpg_name name = {.length = (uint32_t)strlen(group)};
        struct cpg_address members[CPG_MEMBERS_MAX];
        struct votequorum_info own, info;
        int n = 0;

        memcpy(name.value, group, name.length);
        if (cpg_membership_get(cpg, &name, members, &n) != CS_OK || votequorum_getinfo(votequorum, 0 /* this node */, &own) != CS_OK)
                return false;
        uint64_t votes = own.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE ? own.qdevice_votes : 0;
        for (int i = 0; i < n; i++)
                if (members[i].nodeid != own.node_id && votequorum_getinfo(votequorum, members[i].nodeid, &info) == CS_OK)
                        votes += info.node_votes;
        if (n > 0)
                votes += witness_votes;
        return votes < own.quorum;
}

bool link_group_lacks_quorum(const char *group, uint32_t witness_votes) {
        cleanup_free struct corosync_link *l = NEW(struct corosync_link);

        (void)pthread_mutex_lock(&link_handles_lock);
        l->has_votequorum = open_cpg(l) == 0 && votequorum_initialize(&l->votequorum, NULL) == CS_OK;
        (void)pthread_mutex_unlock(&link_handles_lock);
        bool lacks = l->has_votequorum && lacks_quorum(l->cpg, l->votequorum, group, witness_votes);
        link_close(l);
        return lacks;
}

void link_read_info(const struct corosync_link *l, struct net_cluster_info *info) {
        info->links_down = l->knet.down;
        memcpy(info->cluster_name, l->config.cluster_name, sizeof info->cluster_name);
        info->config_version = l->config.config_version;
        info->token_ms = l->config.token_ms;
        info->consensus_ms = l->config.consensus_ms;
}

errint_t link_open_cfg(corosync_cfg_handle_t *ret) {
        HOLD(&link_handles_lock);
        return link_error_of(corosync_cfg_initialize(ret, &(corosync_cfg_callbacks_t){0}));
}

void link_close_cfg(corosync_cfg_handle_t cfg) {
        HOLD(&link_handles_lock);
        (void)corosync_cfg_finalize(cfg); /* fails only for a wrong handle */
}

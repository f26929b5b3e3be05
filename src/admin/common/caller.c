/* caller.c: see admin/caller.h. */
#include "admin/caller.h"

#include "base/env.h"
#include "base/hold.h"
#include "base/io.h"
#include "base/job.h"
#include "base/proc.h"
#include "base/thread.h"

#include <fcntl.h>
#include <glib.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Opening /proc/PID/comm costs several times as much as reading it, so the last ones stay open.
 * Such a descriptor follows exec(2) and never reads a later process with the same id. A slot holds
 * pid << 32 | fd, or 0; a thread takes an entry out while it uses it. */
static _Atomic uint64_t recent[CALLER_KEPT_MAX];
static _Atomic unsigned next_victim;

static int take_recent(int32_t pid) {
        for (size_t i = 0; i < ARRAY_LEN(recent); i++) {
                uint64_t entry = atomic_load(&recent[i]);
                if (entry >> 32 == (uint64_t)pid &&
                    atomic_compare_exchange_strong(&recent[i], &entry, 0))
                        return (int)(uint32_t)entry;
        }
        return -1;
}

static void keep_recent(int32_t pid, int fd) {
        uint64_t entry = (uint64_t)pid << 32 | (uint32_t)fd;

        for (size_t i = 0; i < ARRAY_LEN(recent); i++) {
                uint64_t empty = 0;
                if (atomic_load(&recent[i]) == 0 &&
                    atomic_compare_exchange_strong(&recent[i], &empty, entry))
                        return;
        }
        size_t victim = atomic_fetch_add(&next_victim, 1) % ARRAY_LEN(recent);
        entry = atomic_exchange(&recent[victim], entry);
        if (entry != 0)
                (void)close((int)(uint32_t)entry); /* only read */
}

/* What was read about a thread outlasts its descriptor. A later thread with the same id has another
 * inode in /proc. */
struct known_thread {
        int32_t id;
        ino_t ino;
        char name[LIMIT_PROGRAM];
        struct op_caller process; /* pid 0: not read yet */
};

static pthread_mutex_t known_lock = PTHREAD_MUTEX_INITIALIZER;
static struct known_thread known[509]; /* protected by known_lock */

static struct known_thread recall(int32_t id) {
        HOLD(&known_lock);
        const struct known_thread *t = &known[(uint32_t)id % ARRAY_LEN(known)];

        return t->id == id ? *t : (struct known_thread){.id = id};
}

static void remember(const struct known_thread *t) {
        HOLD(&known_lock);
        known[(uint32_t)t->id % ARRAY_LEN(known)] = *t;
}

static void forget_predecessor(int32_t id, int name_fd) {
        struct stat st = {0};

        if (fstat(name_fd, &st) < 0 || st.st_ino != recall(id).ino)
                remember(&(struct known_thread){.id = id, .ino = st.st_ino});
}

void caller_program(int32_t pid, char program[LIMIT_PROGRAM]) {
        static_assert(LIMIT_PROGRAM >= PROC_NAME_SIZE, "a process name must fit");

        memset(program, 0, LIMIT_PROGRAM);
        if (pid <= 0)
                return;
        cleanup_fd int fd = take_recent(pid);
        if (fd < 0 || proc_name_read(fd, program) < 0) {
                cleanup_fdp_(&fd);
                fd = proc_name_open(pid);
                if (fd < 0 || proc_name_read(fd, program) < 0)
                        return;
                forget_predecessor(pid, fd);
        }
        keep_recent(pid, steal_fd(&fd));
}

#define JOB_KEPT_MS 1000u /* too short for an id to be used again */

/* The many short processes of a script share one answer. */
static struct proc_job job_of_group(pid_t group, pid_t member) {
        static struct known_job {
                pid_t group;
                struct proc_job job;
                uint64_t until_ms;
        } jobs[61]; /* protected by known_lock */
        struct known_job *slot = &jobs[(uint32_t)group % ARRAY_LEN(jobs)];
        const uint64_t now_ms = env_now_ms();

        (void)pthread_mutex_lock(&known_lock);
        const struct known_job kept = *slot;
        (void)pthread_mutex_unlock(&known_lock);
        if (kept.group == group && now_ms < kept.until_ms)
                return kept.job;
        struct proc_status process = proc_peek(member);
        process.group = group; /* also if the member is gone */
        const struct proc_job job = proc_job_of(&process);
        HOLD(&known_lock);
        *slot = (struct known_job){group, job, now_ms + JOB_KEPT_MS};
        return job;
}

/* Avoids the status file where it can: that costs as much as all the rest. */
static struct op_caller read_process(const struct known_thread *t) {
        const bool is_first_thread = tgkill(t->id, t->id, 0) == 0 || errno == EPERM;
        struct op_caller p = {.pid = is_first_thread ? t->id : proc_peek(t->id).thread_group};
        const pid_t group = getpgid(t->id);

        if (group > 0) {
                const struct proc_job job = job_of_group(group, t->id);
                p.facts = (struct author_facts){
                        .group = group, .job = job.group, .at_prompt = job.at_prompt};
        }
        p.facts.login.known = proc_login_uid(t->id, &p.facts.login.uid) == 0;
        if (p.pid == t->id || proc_name(p.pid, p.program) < 0)
                memcpy(p.program, t->name, LIMIT_PROGRAM);
        return p;
}

void caller_identify(struct op_caller *caller) {
        caller_program(caller->pid, caller->program);
        if (caller->program[0] == '\0')
                return;
        struct known_thread t = recall(caller->pid);
        if (t.process.pid == 0 || memcmp(t.name, caller->program, LIMIT_PROGRAM) != 0) {
                memcpy(t.name, caller->program, LIMIT_PROGRAM);
                t.process = read_process(&t);
                remember(&t);
        }
        t.process.uid = caller->uid;
        t.process.gid = caller->gid;
        if (t.process.pid != 0)
                *caller = t.process;
}

struct op_caller caller_of(const struct ctl_call *c) {
        struct ctl_peer peer = ctl_call_peer(c);
        struct op_caller caller = {.uid = peer.uid, .gid = peer.gid, .pid = peer.pid};
        caller_identify(&caller);
        return caller;
}

/* --- shells */

#define READ_TIMEOUT_US G_USEC_PER_SEC
#define READERS_MAX     16u

/* Shared by the caller and the thread that reads for it. */
struct caller_query {
        int32_t pid;
        GAsyncQueue *answer;
};

static atomic_uint readers;

static bool is_shell_name(const char *name) {
        static const char *const shells[] = {"sh",  "ash",  "bash", "dash", "ksh",
                                             "zsh", "mksh", "yash", "tcsh", NULL};
        return g_strv_contains(shells, name);
}

static void *read_interpreter(void *arg) {
        struct caller_query *q = arg;
        char path[48];
        char command[256] = "";

        (void)snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)q->pid);
        (void)io_read_text(AT_FDCWD, path, command, sizeof(command) - 1); /* else it is empty */
        const char *slash = strrchr(command, '/');
        const char *name = slash ? slash + 1 : command;
        if (strcmp(name, "busybox") == 0) /* the applet is the next argument */
                name += strlen(name) + 1;
        g_async_queue_push(q->answer, g_strdup(name));
        g_async_queue_unref(q->answer);
        free(q);
        (void)atomic_fetch_sub(&readers, 1);
        return NULL;
}

/* A script has its own name in comm, and the shell's in argv[0]. That is read from the memory of
 * the process, which can block for as long as the process likes, so a thread of its own does it. */
static bool interpreter_is_shell(int32_t pid) {
        GAsyncQueue *answer = g_async_queue_new_full(g_free);
        struct caller_query *q = NEW(struct caller_query);

        *q = (struct caller_query){.pid = pid, .answer = g_async_queue_ref(answer)};
        char *name = NULL;
        if (atomic_fetch_add(&readers, 1) < READERS_MAX &&
            thread_start("cmdline", read_interpreter, q, NULL) == 0) {
                name = g_async_queue_timeout_pop(answer, READ_TIMEOUT_US);
        } else {
                (void)atomic_fetch_sub(&readers, 1);
                g_async_queue_unref(answer);
                free(q);
        }
        bool shell = name && is_shell_name(name);
        g_free(name);
        g_async_queue_unref(answer);
        return shell;
}

bool process_is_shell(int32_t pid) {
        char program[LIMIT_PROGRAM + 1] = "";

        caller_program(pid, program);
        return program[0] != '\0' && (is_shell_name(program) || interpreter_is_shell(pid));
}

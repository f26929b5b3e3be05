/* proc.h: reads what /proc/PID says about a process or thread. Any thread may call.
 *
 * -ESRCH means that it is gone. After any other error it may still exist: hidepid, a missing /proc
 * and a lack of descriptors all hide a running process. A zombie can still be read. */
#pragma once

#include "base/base.h"

#include <sys/stat.h>

#define PROC_NAME_SIZE 16u

struct proc_status {
        pid_t thread_group, parent;
        pid_t group, session; /* 0: outside the reader's pid namespace */
        uint64_t ignored_signals;
        unsigned threads;
        uid_t fs_uid;
        char state;            /* 'R', 'S', 'D', 'T', 'Z', ... */
        bool killed;           /* by any fatal signal that writes no core */
        bool dumping;          /* its threads have stopped, and a core is being written */
        uint64_t capabilities; /* the effective set */
        uint64_t memory_bytes; /* anonymous and shared, also if swapped out */
};

errint_t proc_status(pid_t pid, struct proc_status *ret);
/* Also returns the supplementary groups, malloc'ed. */
errint_t proc_status_groups(pid_t pid, struct proc_status *ret, uint32_t **ret_groups,
                            size_t *ret_n);
/* Whether its user namespace has this user, so that its capabilities apply to that user's files.
 * True if that cannot be told. */
bool proc_maps_uid(pid_t pid, uid_t uid);
bool proc_maps_gid(pid_t pid, gid_t gid);
struct proc_status proc_peek(pid_t pid); /* all zeros after an error */
/* In clock ticks since boot. Unlike the others, this waits for a process that is in execve(2). */
errint_t proc_start_time(pid_t pid, uint64_t *ret_ticks);
errint_t proc_login_uid(pid_t pid, uid_t *ret); /* -ENODATA: it is not part of a login */
errint_t proc_name(pid_t pid, char ret[PROC_NAME_SIZE]);
/* Each with its terminating zero; malloc'ed, or NULL. This can wait for the process's memory. */
char *proc_arguments(pid_t pid, size_t *ret_len);
/* The path of its control group for a controller, "" in cgroup v2; malloc'ed, or NULL. */
char *proc_cgroup(pid_t pid, const char *controller);
/* Sets our own name, and overwrites our arguments with as much of `title` as fits. */
void proc_set_title(const char *name, const char *title);
bool proc_ignores(pid_t pid, int signal_number);
bool proc_has_exited(pid_t pid); /* also true for a zombie; false if that cannot be told */
/* The threads of `pid`, or all processes if that is 0; malloc'ed. */
errint_t proc_list(pid_t pid, pid_t **ret, size_t *ret_n);
bool proc_any(pid_t pid, bool (*test)(pid_t id)); /* whether `test` holds for one of those */

struct proc_descriptor {
        uint64_t mount, ino; /* mount: as STATX_MNT_ID */
        int number;
};

/* What the process has open; malloc'ed. Another user's process needs CAP_SYS_PTRACE. */
errint_t proc_descriptors(pid_t pid, struct proc_descriptor **ret, size_t *ret_n);
/* The type and device of one of them, from the kernel's cache. Only for the caller's own user,
 * unless it may override permissions. */
errint_t proc_descriptor_stat(pid_t pid, int descriptor, struct statx *ret);
/* 1 if a socket in its network namespace has this name (@NAME if abstract), else 0 or -errno. */
int proc_has_unix_socket(pid_t pid, const char *name);

/* For frequent reads. These descriptors never show a later process with the same id. The functions
 * that open one return it, or -errno. */
int proc_name_open(pid_t pid);
errint_t proc_name_read(int fd, char ret[PROC_NAME_SIZE]);
int proc_state_open(void);    /* for the calling thread */
char proc_state_read(int fd); /* 0 if it is unknown */

/* host.h: turns this machine into a node: its files and its services. Private to the command.
 *
 * `cluster create` uses it directly, and `cluster add` through ssh. A function that returns a
 * string returns NULL on success, and otherwise the problem with its remedy, which the caller
 * frees. */
#pragma once

#include "conf_files.h"
#include "config/options.h"
#include "database.h"
#include "host_options.h"

#include <glib.h>

struct host {
        const struct cli *cli;
        struct options options;     /* of coterie.service */
        struct conf_file *corosync; /* a real cluster's; NULL: none, or Debian's example */
        json_t *status;             /* of the daemon; NULL: it does not run */
        struct database_facts tree;
};
/* Looks at the machine and changes nothing. Call host_done in any case. */
char *host_inspect(const struct cli *cli, struct host *ret);
/* The same without `tree`, so it also works if the database is damaged. */
char *host_inspect_services(const struct cli *cli, struct host *ret);
void host_done(struct host *h);
/* Asks the daemon of coterie.service anew. NULL: it does not answer. */
json_t *host_status(const struct host *h);
/* Prints a warning if that daemon, which runs on `node`, could not open its direct_port. */
void host_warn_of_port(const struct cli *cli, const json_t *status, const char *node);
/* As direct_port_choose, for the text of a corosync.conf. */
uint16_t host_choose_port(const char *corosync_conf, uint16_t first);
/* The host name up to its first dot. */
char *host_node_name(void);
/* The key file that `c` names. If it names none, or is NULL, corosync's default. */
char *host_key_path(const struct conf *c);
/* The SHA-256 of that file; NULL if it cannot be read. */
char *host_key_digest(const struct conf *c);

#define SYSTEMCTL(...) host_systemctl((const char *const[]){"systemctl", __VA_ARGS__, NULL})
char *host_systemctl(const char *const *argv);

struct host_plan {
        const char *corosync_conf;
        GBytes *key;
        enum { HOST_FOUNDS, HOST_JOINS, HOST_REJOINS /* with the database that it has */ } role;
        bool keeps_corosync; /* its files and its service; corosync_conf and key are not used */
        bool foreign_ring;   /* see ring_users.h */
        struct host_settings settings;
};
/* Has corosync check the plan, and changes nothing. */
char *host_check(const struct host *h, const struct host_plan *plan);
/* Writes the files, and restarts and enables the services. It can be repeated. */
char *host_carry_out(const struct host *h, const struct host_plan *plan);

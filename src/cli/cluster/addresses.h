/* addresses.h: this machine's addresses, for the links of corosync. Private to the command. */
#pragma once

/* The interface that has an address of `host`, or NULL. The caller frees it. */
char *address_interface(const char *host);

/* These return an address in numeric form, or NULL with *ret_problem. The caller frees both. */

/* `wanted` itself, if it is one of this machine's addresses and other machines can reach it. */
char *address_verify(const char *wanted, char **ret_problem);
/* The one in the subnet of `peer` (may be NULL); else the only one; else that of the host name.
 * IPv4 is preferred, unless `peer` is an IPv6 address. */
char *address_choose(const char *peer, char **ret_problem);

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The options of a TCP or UDP socket that CRIU does not restore. */
#ifndef CFS_MIGRATE_INET_OPTIONS_H
#define CFS_MIGRATE_INET_OPTIONS_H

#include "wire/codec.h"

/* The options of new sockets in one network namespace, read when they are first needed. */
struct inet_defaults;

/* NS is as in netns.h, and must stay open. Release the result with free(). NULL: no memory. */
struct inet_defaults *inet_defaults_new(int ns);

/* Appends the options of FD. IS_CONNECTION: a TCP socket with a peer. 0 or -errno. */
int inet_options_save(int fd, bool is_connection, struct inet_defaults *defaults,
		      struct wire_writer *w);
/*
 * Gives the saved OPTIONS to FD. A default of the source that this kernel lacks is left out. 0, or
 * -errno; *RET_NAME then names the option that the program has chosen, if that is the cause.
 */
int inet_options_restore(int fd, const struct wire_blob *options, const char **ret_name);

/* Names an option of FD that no move can keep, as the end of a sentence. NULL: it has none. */
const char *inet_options_obstacle(int fd);

#endif

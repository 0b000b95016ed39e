/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The requests of cfs snapshot to a filesystem's primary, and their error messages. */
#ifndef CFS_CLI_SNAPSHOT_LINK_H
#define CFS_CLI_SNAPSHOT_LINK_H

#include "cli/lib/node.h"
#include "cluster/client/primary_link.h"
#include "fs/snapshot/table.h"
#include "fs/stream/calls.h"
#include "wire/snapshot.h"

struct link {
	struct cli_node *node;
	struct primary_link primary; /* A restore ends with its connection. */
	char name[CONFIG_NAME_MAX];
	/* Reads wait for the next primary. A change fails with -ENOTCONN: it may have been made. */
	struct fs_calls calls;
	struct snapshot_table table; /* as of the last link_control() */
	uint8_t flags; /* of its reply */
	char temporary[SNAPSHOT_NAME_MAX + 1]; /* the temporary snapshot that it has taken */
};

/* Says on stderr why not. */
int link_open(struct cli_node *node, const char *fs_name, struct link **ret_link);
void link_close(struct link **link);
#define LINK_SCOPE(name) __attribute__((cleanup(link_close))) struct link *name = NULL

/* -EHOSTUNREACH: the filesystem has had no primary for a minute. REQ.name may be NULL. */
int link_control(struct link *l, struct msg_snapshot_control_req req);
/* A guid of 0 gets a new one. A temporary snapshot gets its name here. Returns the id. */
int link_create(struct link *l, struct msg_snapshot_control_req req, uint32_t *ret_id);
/* After a failure the primary removes it by itself. link_close() also calls this. */
void link_remove_temporary(struct link *l);

/* The ready snapshot of that name; NULL after a message. */
const struct snapshot *link_find(const struct link *l, const char *name);
/* Prints why an action on the snapshot NAME has failed. Returns the exit status. */
int link_explain(const struct link *l, const char *name, int err);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs cfs at the second site, through a remote shell. */
#ifndef CFS_CLI_BACKUP_SITE_H
#define CFS_CLI_BACKUP_SITE_H

#include <stdio.h>
#include <uv.h>

#include "cli/lib/json.h"

struct site_address {
	const char *host;
	const char *rsh; /* a command of the shell; NULL: ssh */
};

/* A session with cfs backup serve. It starts zeroed but for `address`, and ends with the scope. */
struct site {
	struct site_address address;
	uv_loop_t loop;
	FILE *requests, *replies;
	int status;
};

void site_close(struct site *s);
#define SITE_SCOPE(name, where) \
	__attribute__((cleanup(site_close))) struct site name = { .address = (where) }

/* Takes REQUEST, and returns the reply. NULL after a message; the session has then ended. */
json_t *site_ask(struct site *s, json_t *request);

/* The words after "cfs snapshot". None may need quoting. */
#define SITE_WORDS(...) ((const char *[]){ __VA_ARGS__, NULL })

enum site_direction { SITE_OUTWARD, SITE_HOMEWARD };

/* Pipes cfs snapshot SEND into cfs snapshot RECEIVE. They say themselves why they fail. */
bool site_transfer(const struct site_address *address, enum site_direction direction,
		   const char *const *send, const char *const *receive);

#endif

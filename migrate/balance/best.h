/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Chooses the node that `best` stands for, and tells that node what is coming. */
#ifndef CFS_MIGRATE_BALANCE_BEST_H
#define CFS_MIGRATE_BALANCE_BEST_H

#include <sys/types.h>

#include "migrate/guest/context.h"

struct best_request {
	pid_t root; /* of the tree that is to move; 0 for a new job */
	uint32_t cpid; /* of that tree */
	uint64_t list; /* of a new job: the id of its allowed nodes */
	uint32_t uid; /* of a new job */
	uint32_t node; /* not 0: the user has named this node for a new job */
	uint32_t avoided; /* is chosen only if there is no other node */
	bool is_dry; /* nothing will come */
};

/* ERROR 0 and the node, or -errno and a sentence. */
typedef void (*best_done)(void *ctx, int error, uint32_t node, const char *reason);

/* DONE is called once, perhaps before this returns. */
void best_choose(struct service *svc, const struct best_request *request, best_done done,
		 void *ctx);
/* Registers the handler of job_place. */
void best_handlers(struct service *svc);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a tree needs from other nodes while it is away from home: the lines of
 * /cluster/proc/PID/depends and of cfs migrate --dry-run. The kinds are part of the interface, and
 * man/cfs-proc.5 lists them. Pure.
 */
#ifndef CFS_MIGRATE_DEPENDS_H
#define CFS_MIGRATE_DEPENDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DEPENDS_HOME 0 /* in place of a node's id */
#define DEPENDS_READER UINT32_MAX /* likewise: the node that gets the job's output */
#define DEPENDS_PER_KIND 16 /* further ones are left out */

struct dependency {
	const char *kind;
	uint32_t node;
	char *detail; /* escaped */
	bool has_more; /* others of this kind and node were left out */
};

/* Starts zeroed. */
struct depends {
	struct dependency *v;
	size_t nr;
	int err; /* sticky -ENOMEM */
};

/*
 * KIND is a string constant of one word, such as "socket"; the format gives the object, such as
 * "tcp 10.0.0.1:6379 listening". A repeated line is dropped. Does nothing if D is NULL.
 */
void depends_add(struct depends *d, const char *kind, uint32_t node, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
/* Leaves D empty and usable. NULL is fine. */
void depends_release(struct depends *d);

#endif

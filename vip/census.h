/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Looks at this machine for the reports: its listeners, its connections and its idle time. */
#ifndef CFS_VIP_CENSUS_H
#define CFS_VIP_CENSUS_H

#include "vip/server.h"

struct census_server {
	uint32_t service; /* first, for common/by_id.h */
	struct server *server;
};

struct census {
	uv_loop_t *loop;
	struct census_server *servers; /* the caller keeps this list */
	size_t nr_servers;
	uint8_t idle_tenths; /* of the processors, lately: 1 to 10 */

	uint64_t listeners_ms, count_ms, idle_ms; /* when each is due */
	bool is_counting;
	uint64_t ticks, idle_ticks;
	double idle;
};

void census_init(struct census *c, uv_loop_t *loop);
/* Once in every pass. Sets `listens` and, later, `connections` of the servers. */
void census_step(struct census *c, int diag, uint64_t now_ms);
/* Updates `idle_tenths` from the first LINE of /proc/stat. */
void census_note_ticks(struct census *c, struct text line);

#endif

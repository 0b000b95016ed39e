/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers cfs disk, and passes the disks' news on to the cluster. On the main loop. */
#ifndef CFS_CFSD_DISK_SERVICE_H
#define CFS_CFSD_DISK_SERVICE_H

#include "cfsd/cfsd.h"
#include "cfsd/disks/disk_report.h"
#include "wire/disks.h"

struct disk_service {
	struct cfsd *cfsd;
	uv_timer_t timer;
	struct disks_told told;
	bool is_ordering;

	/* The change that a worker makes. */
	uv_work_t work;
	struct rpc_req *rq; /* NULL: there is none */
	enum disk_action action;
	char dir[PATH_MAX];
	const char *refusal;

	/* A large replica takes long to measure, and must not hold up a change. */
	struct disk_measure {
		uv_work_t work;
		struct rpc_req *rq; /* NULL: there is none */
		char dir[PATH_MAX];
		uint64_t bytes;
		int status;
	} measure;
};

void disk_service_init(struct disk_service *s, struct cfsd *cfsd);
/* The configuration has changed. */
void disk_service_follow(struct disk_service *s);
void disk_service_release(struct disk_service *s);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts a command or a virtual machine as a new job on this node, with its limits and address. */
#ifndef CFS_MIGRATE_START_START_H
#define CFS_MIGRATE_START_START_H

#include "migrate/net/guest/address_acquire.h"

/* What these point to must live until `done` is called. */
struct start_params {
	const char *id;
	struct msg_job_start_req request;
	struct address_wish address; /* `addresses` NULL: the job gets none */
	/* Not NULL: it is a check of that job. It is not recorded, has no events, and cannot move.
	 */
	const struct guest *checked;
	/* The job is still empty. */
	void (*spawned)(void *ctx, struct guest *g);
	/* May be NULL. Completes REQUEST when the job has its addresses. 0 or -errno. */
	int (*complete)(void *ctx, const char *addresses, struct msg_job_start_req *request);
	/*
	 * Called once, perhaps before start_job() returns. ERROR is that of execve(2) if the
	 * command cannot be run. Without an error, TEXT has the addresses.
	 */
	void (*done)(void *ctx, int error, const char *text, uint32_t cpid);
	void *ctx;
};

void start_job(struct service *svc, const struct start_params *params);

#endif

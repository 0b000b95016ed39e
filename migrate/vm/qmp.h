/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A client of QEMU's monitor protocol, on the loop. QEMU belongs to a user, and is not trusted. */
#ifndef CFS_MIGRATE_VM_QMP_H
#define CFS_MIGRATE_VM_QMP_H

#include <jansson.h>
#include <uv.h>

#define QMP_LINE_MAX 16384

struct qmp;

struct qmp_events {
	/* RESULTS has one value for each command. ERROR is QEMU's first complaint, or NULL. */
	void (*answered)(void *ctx, const json_t *results, const char *error);
	void (*changed)(void *ctx, const json_t *event);
	void (*closed)(void *ctx); /* QEMU has ended or broken the protocol; the last callback */
};

/* Takes SOCK, also on failure. 0 or -errno. */
int qmp_new(uv_loop_t *loop, int sock, const struct qmp_events *events, void *ctx,
	    struct qmp **ret_qmp);
/* No callback follows. NULL is fine. */
void qmp_free(struct qmp *qmp);
/*
 * Sends COMMANDS, one batch at a time. Each line holds the members of one command, without braces.
 * FD goes with them unless it is -1. `answered` or `closed` follows later.
 */
void qmp_send(struct qmp *qmp, const char *commands, int fd);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reserves the pids of processes that moved to another node. */
#ifndef CFS_MIGRATE_HOLDS_H
#define CFS_MIGRATE_HOLDS_H

struct service;
struct service_conf;

/* Keeps those that are in use, lets the others go. */
void holds_update(struct service *svc);
/*
 * For a boot, before anybody holds them: makes the kernel continue in the longest run of pids that
 * no absent job has. 0 or -errno.
 */
int holds_avoid(const struct service_conf *conf);

#endif

/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the network namespace of a job with an address the router of its guest. The job's link
 * stays as it is, and moves as that of any job. All state is in the kernel.
 */
#ifndef CFS_MIGRATE_VM_ROUTER_H
#define CFS_MIGRATE_VM_ROUTER_H

#include "migrate/net/job_link.h"

#define ROUTER_TAP "tap0"
#define ROUTER_IP4 "169.254.0.1"

/* Returns the descriptor of the tap, or -errno. The tap ends with its last descriptor. */
int router_create(const struct job_link *link, uint32_t uid);

#endif

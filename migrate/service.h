/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-migrated's service: answers the 0x06xx messages. Created on the loop it runs on.
 */
#ifndef CFS_MIGRATE_SERVICE_H
#define CFS_MIGRATE_SERVICE_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "migrate/guest/context.h"
#include "wire/rpc/rpc.h"

/* Registers its handlers with RPC and takes up what an earlier cfs-migrated left. Strings are borrowed. 0 or -errno. */
int service_new(uv_loop_t *loop, struct rpc *rpc, const struct service_conf *conf, struct service **ret_svc);
/* The watch has a newer configuration. */
void service_follow_config(struct service *svc);

#endif
